/**
 * The program of a container image, with the settings that `docker run` would give it. The manifest stores it, and
 * entities start it when they are up. Pure.
 */
import { type HealthSettings, isPassableName, isSignal } from '#core/spec/service-words.ts'
import type { ContainerSettings } from '#core/spec/words.ts'
import { readExtensibleMap, readInteger, readList, readOpenMap, readText } from '#core/base/cbor.ts'
import type { HealthCheck, ImageConfig } from './format.ts'

export interface ImageProgram {
  readonly env: Readonly<Record<string, string>>
  /** Entry point and command; empty: the image has no program. */
  readonly argv: readonly string[]
  /** Number of words of the entry point. */
  readonly entrypointWords: number
  /** The import has kept the files that an init reads. Those of earlier releases removed /etc/inittab. */
  readonly hasInitFiles: boolean
  /** Its working directory. */
  readonly folder: string
  /** `USER` or `USER:GROUP`, names or numbers; empty: root. */
  readonly user: string
  /** Without `SIG`. */
  readonly stopSignal: string
  /** Folders in which the program keeps data. */
  readonly volumes: readonly string[]
  /** Such as `80/tcp`. */
  readonly ports: readonly string[]
  readonly health: {
    readonly argv: readonly string[]
    /** Time for one check. */
    readonly timeoutSeconds: number
    /** Time until a check must have succeeded. */
    readonly limitSeconds: number
    /** For a service. Release 0.6.0 did not store these. */
    readonly timings?: HealthSettings
  } | null
}

/** Folders that are always added to PATH, because they contain the commands that machines need. */
const commandFolders = ['/usr/sbin', '/usr/bin', '/sbin', '/bin']
/** Longest time for which the start of an entity waits until its health check succeeds. */
const maxHealthMs = 30_000
const maxHealthSeconds: number = maxHealthMs / 1_000
const maxWords = 10_000
const maxTextLength = 64 * 1024

/** Returns the program that the configuration of a container image describes. */
export function programOf({ config }: ImageConfig): ImageProgram {
  const user = config?.User ?? ''
  const folder = config?.WorkingDir ?? ''
  return {
    env: environmentOf(config?.Env ?? []),
    argv: [...(config?.Entrypoint ?? []), ...(config?.Cmd ?? [])],
    entrypointWords: config?.Entrypoint?.length ?? 0,
    hasInitFiles: true,
    folder: folder.startsWith('/') ? folder : `/${folder}`,
    user: userOf(user),
    stopSignal: signalOf(config?.StopSignal ?? ''),
    volumes: Object.keys(config?.Volumes ?? {}),
    ports: Object.keys(config?.ExposedPorts ?? {}),
    health: healthOf(config?.Healthcheck ?? {})
  }
}

/** Returns the program with the settings of an entity, as `docker run` replaces those of the image. */
export function withSettings(
  program: ImageProgram,
  { entrypoint, command, user, workdir = program.folder, service }: ContainerSettings = {}
): ImageProgram {
  const own = program.argv.slice(0, program.entrypointWords)
  const rest = entrypoint === undefined ? program.argv.slice(program.entrypointWords) : []
  return {
    ...program,
    argv: [...(entrypoint ?? own), ...(command ?? rest)],
    entrypointWords: (entrypoint ?? own).length,
    folder: workdir,
    stopSignal: withoutRealTimeName(service?.stopSignal ?? program.stopSignal),
    user: user === undefined ? program.user : userOf(user)
  }
}

/** Paths of systemd, sysvinit, OpenRC, runit, s6 and the init of busybox. */
const initPath = /^(?:\/usr)?(?:\/s?bin|\/lib\/systemd)?\/(?:(?:openrc-|runit-)?init|systemd)$/

/** Returns whether a program is an init, also behind `sh -c`, busybox, or a script that gets its path. */
export function isInit({ argv }: Pick<ImageProgram, 'argv'>): boolean {
  const [first = '', second = '', third = ''] = argv
  if (/(^|\/)(ba|da|a)?sh$/.test(first) && second === '-c')
    return isInit({ argv: third.replace(/^exec /, '').split(' ', 1) })
  const command = /(^|\/)busybox$/.test(first) ? second : first
  const isWrapper = first.includes('entrypoint') && argv.length === 2
  return (
    initPath.test(command.includes('/') ? command : `/${command}`) || (isWrapper && initPath.test(second))
  )
}

/** Returns a user and group; empty: root. */
function userOf(text: string): string {
  return /^(root|0)?(:(root|0)?)?$/.test(text) ? '' : text
}

function environmentOf(rows: readonly string[]): Record<string, string> {
  const env: Record<string, string> = {}
  for (const row of rows) {
    const [name = '', ...values] = row.split('=')
    if (isPassableName(name)) env[name] = values.join('=')
  }
  const folders = env['PATH']?.split(':')
  if (folders !== undefined)
    env['PATH'] = [...folders, ...commandFolders.filter((folder) => !folders.includes(folder))].join(':')
  return env
}

/** Docker counts these signals as glibc does, and busybox as the kernel does. */
function withoutRealTimeName(signal: string): string {
  const [, end, offset = '0'] = /^RT(MIN|MAX)([-+]\d+)?$/.exec(signal) ?? []
  return end === undefined ? signal : String((end === 'MIN' ? 34 : 64) + Number(offset))
}

function signalOf(text: string): string {
  const name = text.toUpperCase().replace(/^SIG/, '')
  return isSignal(name) ? name : 'TERM'
}

/** Docker's defaults are 30 s for the interval and for a check, and 3 attempts. */
function healthOf({
  Test: test,
  Interval: interval = 0,
  Timeout: timeout = 0,
  StartPeriod: startPeriod = 0,
  StartInterval: startInterval = 0,
  Retries: retries = 0
}: HealthCheck): ImageProgram['health'] {
  const [kind, ...words] = test ?? []
  if (words.length === 0 || (kind !== 'CMD' && kind !== 'CMD-SHELL')) return null
  const seconds = (nanoseconds: number): number => (nanoseconds === 0 ? 30 : Math.ceil(nanoseconds / 1e9))
  const inMs = (nanoseconds: number): string => `${Math.ceil(nanoseconds / 1e6)}ms`
  const limit = Math.ceil(startPeriod / 1e9) + seconds(interval) * (retries === 0 ? 3 : retries)
  return {
    argv: kind === 'CMD' ? words : ['/bin/sh', '-c', words.join(' ')],
    timeoutSeconds: Math.min(seconds(timeout), maxHealthSeconds),
    limitSeconds: Math.min(limit, maxHealthSeconds),
    timings: {
      interval: inMs(interval),
      timeout: inMs(timeout),
      startPeriod: inMs(startPeriod),
      startInterval: inMs(startInterval),
      ...(retries > 0 && { retries })
    }
  }
}

/** Decodes the file of a program. Throws SyntaxError, Malformed. */
export function parseProgram(json: string): ImageProgram {
  const fields = ['env', 'argv', 'folder', 'user', 'stopSignal', 'volumes', 'ports', 'health'] as const
  const { fields: file, unknown = {} } = readExtensibleMap(
    JSON.parse(json),
    'the program of an image',
    fields
  )
  const env = Object.entries(readOpenMap(file.env, 'env', maxWords))
  return {
    env: environmentOf(env.map(([name, value]) => `${name}=${readText(value, name, maxTextLength)}`)),
    argv: readTexts(file.argv, 'argv'),
    // Images of earlier versions do not have these fields.
    entrypointWords: readInteger(unknown['entrypointWords'] ?? 0, 'entrypointWords', 0, maxWords),
    hasInitFiles: unknown['hasInitFiles'] === true,
    folder: readText(file.folder, 'folder', maxTextLength),
    user: readText(file.user, 'user', maxTextLength),
    stopSignal: signalOf(readText(file.stopSignal, 'stopSignal', maxTextLength)),
    volumes: readTexts(file.volumes, 'volumes'),
    ports: readTexts(file.ports, 'ports'),
    health: file.health === null ? null : parseHealth(file.health)
  }
}

function parseHealth(value: unknown): ImageProgram['health'] {
  const { fields, unknown = {} } = readExtensibleMap(value, 'health', [
    'argv',
    'timeoutSeconds',
    'limitSeconds'
  ])
  return {
    ...(unknown['timings'] !== undefined && { timings: parseTimings(unknown['timings']) }),
    argv: readTexts(fields.argv, 'argv of health'),
    timeoutSeconds: readInteger(fields.timeoutSeconds, 'timeoutSeconds', 0, maxHealthSeconds),
    limitSeconds: readInteger(fields.limitSeconds, 'limitSeconds', 0, maxHealthSeconds)
  }
}

function parseTimings(value: unknown): HealthSettings {
  const times = ['interval', 'timeout', 'startPeriod', 'startInterval'] as const
  const { fields, unknown: { retries } = {} } = readExtensibleMap(value, 'timings', times)
  return {
    ...Object.fromEntries(times.map((key) => [key, readText(fields[key], key, 32)])),
    ...(retries !== undefined && { retries: readInteger(retries, 'retries', 1, Number.MAX_SAFE_INTEGER) })
  }
}

function readTexts(value: unknown, what: string): string[] {
  return readList(value, what, 0, maxWords).map((text) => readText(text, what, maxTextLength))
}
