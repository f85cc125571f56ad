/**
 * Compares the roots of machines with those that the OCI's rules give. If a Docker engine answers, its containers must pass
 * the same checks.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { chmodSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { busyboxCommands } from '#images/busybox.ts'
import { systemEnvironment } from '#process/spawn.ts'
import { outcomeOf } from '#test-mesh/host.ts'
import { Random } from '../../../sim/random.ts'
import { dockerArchive, layerOf, withCapabilities, writeChecksum } from '../../images/saved-image.ts'
import { docker, dockerVersion } from '../../support/docker.ts'
import { vmDriver } from '../../support/drivers.ts'
import { asRoot, asUserWithIds } from '../../support/limited-rights.ts'
import { seed } from '../../support/seed.ts'
import { parseTree, type Tree, treeDifferences, treeToolPath } from '../../support/tree-tool.ts'
import { succeeded } from '../../support/world.ts'
import { expectedTree, type Layer } from './like-docker/model.ts'
import type { Probe } from './like-docker/run-services.ts'
import { devicePath, officialStacks, randomStack } from './like-docker/stacks.ts'

const randomStacks = 5
const stacks = Object.entries(officialStacks)
for (let index = 0; index < randomStacks; index++)
  stacks.push([`random${index}`, randomStack(new Random(seed, `stack ${index}`))])

const effects = [
  {
    name: '`sed -i` changes a file below /usr',
    service: 'nginx',
    script: 'cd /usr/share/nginx/html; sed -i s/nginx/VIOLIN/ index.html; stat -c %a index.html; cat *',
    output: '644\nWelcome to VIOLIN\n'
  },
  {
    name: 'a user writes in folders after `chown`',
    service: 'postgres',
    script: `chown -R postgres /usr/lib/postgresql /var/cache
      su postgres -c 'for f in /usr/lib/postgresql/postgres /var/cache/a /var/lib/postgresql/data/a /run/postgresql/a
        do echo >>$f && stat -c %u $f; done; cat /etc/shadow 2>/dev/null || echo denied'`,
    output: '999\n999\n999\n999\ndenied\n'
  },
  {
    name: 'a new command replaces no other',
    service: 'store',
    script: `printf '#!/bin/sh\\necho own' >/usr/bin/wget; chmod +x /usr/bin/wget; /usr/bin/wget; env echo other`,
    output: 'own\nother\n'
  },
  {
    name: 'a volume has the modes of the image',
    service: 'store',
    script: 'stat -c %a /data/seed; chown -R app /data; su app -c "echo b >>/data/seed"; cat /data/seed',
    output: '644\na\nb\n'
  },
  {
    name: 'a user changes its copy of a file of the image',
    service: 'store',
    script: `su nobody -c 'cp /etc/debian_version /tmp/settings && echo more >>/tmp/settings && echo written'`,
    output: 'written\n'
  }
]
const probes: Probe[] = [
  ...stacks.map(([service]) => ({ service, script: `${treeToolPath} list / /dev /proc /sys` })),
  ...effects
]

/** The differences from an image that are intended, as patterns for the sentences of `treeDifferences`. */
const ofBoth = [/^'\/etc\/(hostname|hosts|resolv\.conf)'/, /^'\/(dev|proc|sys)' is missing/]
const ofDocker = [...ofBoth, /^'\/(\.dockerenv|etc\/mtab)' is unexpected/]
const ofMachines = [
  ...ofBoth,
  /^'\/((usr\/)?lib\/(violin|modules)|(run|var\/lib)\/violin)\b.*' is unexpected/,
  new RegExp(`^'/(etc/fstab|${devicePath})' is missing`)
]
const suppliedCommands = ['/bin/sh', ...(await busyboxCommands()).map((name) => `/usr/bin/${name}`)]
const ofVirtualMachines = [...ofMachines, /^'\/(etc\/(fstab|inittab|motd)|run\/utmp|violin(\/.*)?)'/]

const project = mkdtempDisposableSync('/tmp/violin-like-docker-')
after(() => project.remove())
chmodSync(project.path, 0o755)
const referenceOf = (service: string): string => `violin.test/${service}:${process.pid}`
const write = (name: string, content: string | Uint8Array): void => {
  writeFileSync(join(project.path, name), content)
  chmodSync(join(project.path, name), 0o644)
}
for (const [service, layers] of stacks) {
  const saved = { layers: await Promise.all(layers.map(pack)), reference: referenceOf(service) }
  write(`${service}.tar`, await dockerArchive({ ...saved, config: { Cmd: ['sleep', '9999'] } }))
}
const services = stacks.map(
  ([name]) => [name, { image: referenceOf(name), volumes: name === 'store' ? ['store:/data'] : [] }] as const
)
write(
  'compose.yaml',
  JSON.stringify({ name: 'like', services: Object.fromEntries(services), volumes: { store: {} } })
)
write('probes.json', JSON.stringify(probes))

async function pack(layer: Layer): Promise<Uint8Array> {
  const archive = Buffer.from(await layerOf(layer))
  if (layer.some(([name]) => name === devicePath)) {
    // The library writes the device numbers 0:0, which are a whiteout.
    const header = archive.subarray(archive.indexOf(devicePath)).subarray(0, 512)
    header.write('0000001\x000000003\0', 329)
    writeChecksum(header)
  }
  return layer.some(([, , header]) => header?.pax !== undefined) ? withCapabilities(archive) : archive
}

/** Leaves out the root itself, holes, and the times of folders, which change with each mount point. */
function comparable(listing: string): Tree {
  const tree = new Map(parseTree(listing))
  tree.delete('/')
  for (const [path, attributes] of tree) {
    const ignored = attributes.some((one) => /^mode=4\d{4}$/.test(one)) ? /^mtime=/ : /^sparse=/
    tree.set(
      path,
      attributes.filter((one) => !ignored.test(one))
    )
  }
  return tree
}

/** Checks the outputs of all probes. */
function check(outputs: readonly string[], intended: readonly RegExp[], isFlat = false): void {
  const differences = stacks.flatMap(([service, layers], index) => {
    const found = new Map(comparable(outputs[index] ?? ''))
    const expected = expectedTree(layers, isFlat)
    for (const path of suppliedCommands) if (!expected.has(path)) found.delete(path)
    return treeDifferences(expected, found)
      .filter((sentence) => !intended.some((pattern) => pattern.test(sentence)))
      .map((sentence) => `${service}: ${sentence}`)
  })
  const wrongEffects = effects.flatMap(({ name, output }, index) => {
    const found = outputs[stacks.length + index]
    return found === output ? [] : [`${name}: ${found}`]
  })
  assert.equal([...differences, ...wrongEffects].join('\n'), '')
}

async function runInDocker(): Promise<string[]> {
  await using cleanup = new AsyncDisposableStack()
  const removeLater = (...args: string[]): void =>
    cleanup.defer(async () => {
      await docker(...args)
    })
  const containers = new Map<string, string>()
  for (const [service, { image, volumes }] of services) {
    await docker('load', '--input', join(project.path, `${service}.tar`))
    removeLater('rmi', image)
    const mounts = volumes.length > 0 ? ['--volume', '/data'] : []
    const id = (await docker('run', '--detach', '--network', 'none', ...mounts, image)).trim()
    removeLater('rm', '--force', '--volumes', id)
    containers.set(service, id)
  }
  return await Array.fromAsync(probes, ({ service, script }) =>
    docker('exec', containers.get(service) ?? '', 'sh', '-c', script)
  )
}

async function runInMachines(rights: readonly string[], driver: string): Promise<string[]> {
  using home = mkdtempDisposableSync('/tmp/violin-')
  chmodSync(home.path, 0o1777)
  const script = join(import.meta.dirname, 'like-docker/run-services.ts')
  const [program, ...args] = [...rights, process.execPath, script, project.path, driver]
  const env = { ...systemEnvironment, VIOLIN_ACCEL: 'tcg', HOME: home.path, TMPDIR: home.path }
  return JSON.parse(succeeded(await outcomeOf(spawn(program, args, { env }), '')).stdout) as string[]
}

if (dockerVersion() !== null)
  test('the containers of Docker have the roots of the model', async () =>
    check(await runInDocker(), ofDocker))

test('the netns machines of root have the roots of the model', async () =>
  check(await runInMachines(asRoot, 'netns'), ofMachines))

test('the netns machines of an ordinary user have the roots of the model', async () =>
  check(await runInMachines(asUserWithIds, 'netns'), ofMachines))

test(`${vmDriver} machines have the roots of the model`, async () =>
  check(await runInMachines(asRoot, vmDriver), ofVirtualMachines, true))
