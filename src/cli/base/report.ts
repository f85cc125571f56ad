/** Collects the files of a bug report: state, settings and logs of a host. */
import { open, readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { errorData } from '#core/base/errors.ts'
import { redactSecrets, secretsAmong, type Variable } from '#core/base/secrets.ts'
import { programPath } from '#process/programs.ts'
import { run } from '#process/spawn.ts'
import { logFile } from './log-file.ts'
import { describeBuild } from './build.ts'
import type { Context } from './context.ts'
import { runDaemonTask } from '#client/base/program.ts'
import { isStartedBySystemd } from '#client/base/systemd.ts'
import { version } from '#client/base/version.ts'

/** Bytes from the end of each log. */
const maxLogBytes = 2 ** 20
/** Lines of the system's journal. */
const journalLines = '5000'
/** Identity files that contain no secrets. */
const publicIdentityFiles: ReadonlySet<string> = new Set(['host.json', 'addresses', 'announce', 'membership'])
/** Minimum length of a secret, characters. Shorter words in files with secrets are ordinary words. */
const minSecretLength = 16

type Part = readonly [name: string, read: () => Promise<unknown>]

/** Returns the files of a report by name. If one cannot be read, its content is the error. */
export async function collectReport(context: Context): Promise<ReadonlyMap<string, string>> {
  const { service, dir } = context
  const parts: readonly Part[] = [
    ['version.txt', describeSystem],
    ['doctor.json', () => runDaemonTask('doctor', dir, {})],
    ['settings.json', () => readFile(join(dir, 'settings.json'), 'utf8')],
    ['hosts.json', () => service.hosts({})],
    ['violins.json', () => service.list({})],
    ['events.json', () => Array.fromAsync(context.service.events({ follow: false }))],
    ['images.json', () => service.images({})],
    ['journal.log', () => run(programPath('journalctl'), ['-u', 'violin', '-n', journalLines, '--no-pager'])],
    ...(isStartedBySystemd(dir) ? [] : [['daemon.log', () => logFile(context).then(readEnd)] as const]),
    ...(await violinParts(context)),
    ...(await sliceLogs(dir))
  ]
  const secrets = secretsAmong([...(await secretsOf(dir)), ...(await variablesOf(context))])
  const files = new Map<string, string>()
  for (const [name, read] of parts) files.set(name, redactSecrets(await textOf(read), secrets))
  return files
}

async function textOf(read: () => Promise<unknown>): Promise<string> {
  try {
    const value = await read()
    return typeof value === 'string' ? value : `${JSON.stringify(value, null, 2)}\n`
  } catch (error: unknown) {
    return `not available: ${errorData(error).message}\n`
  }
}

async function describeSystem(): Promise<string> {
  const release = await readFile('/etc/os-release', 'utf8').catch(() => '')
  const kernel = await readFile('/proc/version', 'utf8')
  return `violin ${version}, ${describeBuild()}\nNode ${process.version} ${process.arch}\n${kernel}${release}`
}

async function violinParts({ service }: Context): Promise<readonly Part[]> {
  const rows = await service.list({}).catch(() => [])
  return rows.map(({ id }) => [`violins/${id}.json`, () => service.show({ name: id })])
}

/** Returns `env:` of the VIOLINs that this host may read. A log or an event can quote a program that printed a value. */
async function variablesOf({ service }: Context): Promise<Variable[]> {
  const variables: Variable[] = []
  for (const { id } of await service.list({}).catch(() => [])) {
    const topology = await service.topology({ name: id }).catch(() => null)
    variables.push(...(topology?.entities ?? []).flatMap(({ env }) => Object.entries(env)))
  }
  return variables
}

async function sliceLogs(dir: string): Promise<readonly Part[]> {
  const folder = join(dir, 'slices')
  const names = await readdir(folder).catch(() => [])
  return names.map((name) => [`slices/${name}.log`, () => readEnd(join(folder, name, 'slice.log'))])
}

async function readEnd(path: string): Promise<string> {
  await using file = await open(path)
  const { size } = await file.stat()
  const buffer = Buffer.alloc(Math.min(size, maxLogBytes))
  await file.read(buffer, 0, buffer.length, size - buffer.length)
  return buffer.toString()
}

/** Returns the texts of this host's keys and invites. */
async function secretsOf(dir: string): Promise<readonly Variable[]> {
  const folder = join(dir, 'identity')
  const names = (await readdir(folder).catch(() => [])).filter((name) => !publicIdentityFiles.has(name))
  const texts = await Promise.all(names.map((name) => readFile(join(folder, name), 'latin1')))
  const words = texts.flatMap((text) => text.split(/\s+/)).filter((word) => word.length >= minSecretLength)
  return words.map((word) => ['KEY', word])
}
