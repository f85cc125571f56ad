/**
 * Compares what VIOLIN reads in a Compose file with the output of `docker compose config`. As a program, it does that
 * for each folder in its arguments, with the `docker-compose` on the PATH. `--record` stores that output for the test.
 */
import { execFileSync } from 'node:child_process'
import { realpathSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { type ComposeFile, OpenProject } from '#client/input/compose/open.ts'
import { openComposeFile, readBeside } from '#client/input/topology-file.ts'
import { contentOf } from '#importer/formats/compose/draft.ts'
import { settingKeys } from '#importer/formats/compose/settings.ts'
import { serviceKeys } from '#importer/formats/compose/keys.ts'
import type { Network, Service } from '#importer/formats/compose/project.ts'
import { parseTopology } from '#topology/parse.ts'

/** Stands for the project's folder in a stored output. */
export const folderMark = '/PROJECT'
export const storedName = 'config.json'

/** A part of Compose's output. */
type Json = any

const readKeys =
  `image build entrypoint command user working_dir environment restart healthcheck depends_on links
  profiles deploy scale mem_limit networks network_mode hostname container_name extra_hosts ports volumes tmpfs secrets
  configs read_only ${settingKeys.join(' ')}`.split(/\s+/)

/** Returns the differences from Compose's output, one line each. Throws if VIOLIN refuses the file. */
export function differences(folder: string, output: string): string[] {
  const config = JSON.parse(output.replaceAll('$$', '$'))
  const open = new OpenProject(openComposeFile(folder) as ComposeFile)
  const { content, storage } = open.convert({
    base: folder,
    filesFolder: '.v',
    host: 'a',
    driverOf: () => 'netns'
  })
  const beside = readBeside(folder)
  parseTopology(JSON.stringify(content), {
    ...beside,
    file: 'converted',
    readFile: (path, limit) => storage.files.get(path) ?? beside.readFile(path, limit)
  })
  const found: string[] = []
  const compare = (what: string, ours: unknown, theirs: unknown) => {
    const [one, other] = [ours, theirs].map((value) => JSON.parse(JSON.stringify(value ?? null)))
    if (!isDeepStrictEqual(one, other))
      found.push(`${what}: ${JSON.stringify(one)} is not ${JSON.stringify(other)}`)
  }
  const { services, networks } = open.project
  compare('services', services.map(({ name }) => name).toSorted(), Object.keys(config.services).toSorted())
  for (const service of services.filter(({ name }) => name in config.services)) {
    const expected = expectedOf(config.services[service.name], config)
    const actual = actualOf(service)
    for (const key of Object.keys(expected)) compare(`${service.name}.${key}`, actual[key], expected[key])
    for (const key of Object.keys(config.services[service.name]))
      if (!readKeys.includes(key) && serviceKeys[key] !== null && !open.notes.join().includes(`\`${key}:\``))
        found.push(`${service.name}.${key} is ignored silently`)
  }
  for (const [name, { ipam }] of Object.entries<Json>(config.networks ?? {})) {
    const { subnet, ipv6 } = networks.find((network) => network.name === name) as Network
    compare(
      `${name}.subnets`,
      [subnet ?? [], ipv6 ?? []].flat(),
      ipam?.config?.map((pool: Json) => pool.subnet) ?? []
    )
  }
  return found
}

function actualOf(service: Service): Json {
  const { build, settings } = service
  return {
    ...service,
    build: build && [
      build.context,
      build.dockerfile ?? `${build.context}/Dockerfile`,
      build.target,
      build.args
    ],
    environment: Object.fromEntries(service.environment),
    healthCheck: (contentOf(settings) as Json).healthcheck?.test,
    dependencies: Object.fromEntries(
      service.dependencies.toReversed().map((one) => [one.service, one.condition])
    ),
    attachments: Object.fromEntries(
      service.attachments.map((one) => [one.network, [one.aliases, one.ip, one.ipv6]])
    ),
    ports: sorted(service.ports.map((one) => [one.address, one.published, one.target, one.protocol])),
    mounts: Object.fromEntries(
      service.mounts.map((one: Json) => [
        one.target,
        one.source ?? one.content ?? one.name?.replace(/^bind\..*/, 'new')
      ])
    )
  }
}

function expectedOf(service: Json, config: Json): Json {
  const { build, deploy, healthcheck } = service
  const restart = deploy?.restart_policy?.condition ?? service.restart ?? 'no'
  const memory = deploy?.resources?.limits?.memory ?? service.mem_limit
  const networks = service.network_mode === 'bridge' ? { default: null } : (service.networks ?? {})
  return {
    image: service.image,
    build: build && [
      build.context,
      resolveIn(build.context, build.dockerfile),
      build.target,
      withValues(build.args)
    ],
    entrypoint: service.entrypoint,
    command: service.command,
    user: service.user,
    workdir: service.working_dir,
    hostname: service.hostname,
    containerName: service.container_name,
    environment: withValues(service.environment),
    respawn:
      { no: 'never', none: 'never', 'on-failure': 'on-failure' }[restart.split(':')[0] as string] ?? 'always',
    healthCheck: healthcheck?.disable ? [] : wordsOfCheck(healthcheck?.test ?? []),
    memoryMiB: memory && Math.ceil(memory / 2 ** 20),
    replicas: deploy?.replicas ?? service.scale ?? 1,
    dependencies: mapValues(service.depends_on ?? {}, (one) => one.condition.split('_')[1]),
    attachments: mapValues(networks, (one) => [one?.aliases ?? [], one?.ipv4_address, one?.ipv6_address]),
    ports: sorted(
      (service.ports ?? []).map((one: Json) => [
        one.host_ip,
        parseInt(one.published) || null,
        one.target,
        one.protocol
      ])
    ),
    mounts: expectedMounts(service, config)
  }
}

function expectedMounts(
  { volumes = [], tmpfs = [], secrets = [], configs = [] }: Record<string, Json[]>,
  config: Json
) {
  const sourceOf = ({ type, source, read_only: isReadOnly }: Json) => {
    if (type !== 'bind') return source && config.volumes[source].name.replace(`${config.name}_`, '')
    const files = execFileSync('sh', ['-c', 'ls -A "$0" 2>/dev/null || echo missing', source], {
      encoding: 'utf8'
    })
    return files === 'missing\n' || (/^(?:\.gitkeep\n)?$/.test(files) && !isReadOnly) ? 'new' : source
  }
  const granted = (section: string, folder: string) => (one: Json) => {
    const { file, content, environment } = config[section][one.source]
    return [resolveIn(folder, one.target ?? one.source), file ?? content ?? process.env[environment]]
  }
  return Object.fromEntries([
    ...volumes.map((one) => [one.target.replace(/\/$/, ''), sourceOf(one)]),
    ...tmpfs.map((one) => [one.split(':')[0], undefined]),
    ...secrets.map(granted('secrets', '/run/secrets')),
    ...configs.map(granted('configs', '/'))
  ])
}

const wordsOfCheck = ([kind = '', ...words]: string[]) =>
  ({ NONE: [], CMD: words, 'CMD-SHELL': ['/bin/sh', '-c', ...words] })[kind]
const resolveIn = (folder: string, path = 'Dockerfile') => (path.startsWith('/') ? path : join(folder, path))
const sorted = (rows: unknown[]) => rows.map((row) => JSON.stringify(row)).toSorted()
const mapValues = (map: object, change: (one: Json) => unknown) =>
  Object.fromEntries(Object.entries(map).map(([key, one]) => [key, change(one)]))
const withValues = (map = {}) => Object.fromEntries(Object.entries(map).filter(([, value]) => value !== null))

if (import.meta.main)
  for (const given of process.argv.slice(2).filter((argument) => argument !== '--record')) {
    const folder = realpathSync(given)
    const output = execFileSync('docker-compose', ['config', '--format=json'], {
      cwd: folder,
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore']
    })
    if (process.argv.includes('--record'))
      writeFileSync(join(folder, storedName), output.replaceAll(folder, folderMark))
    try {
      const found = differences(folder, output)
      console.log([`${given}: ${found.length === 0 ? 'equal' : 'differs'}`, ...found].join('\n  '))
    } catch (error: Json) {
      console.log(
        [`${given}: refused`, ...(error.errors ?? [error]).map(({ message }: Error) => message)].join('\n  ')
      )
    }
  }
