/** Finds and runs the user's docker, podman and buildah. */
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { codeOf } from '#core/base/errors.ts'
import { findProgram } from '#process/programs.ts'
import { spawn } from '#process/spawn.ts'

export interface Builder {
  readonly name: 'docker' | 'podman' | 'buildah'
  readonly path: string
  /** Options of `build`. */
  readonly buildOptions: readonly string[]
  /** Arguments that print the id of the image whose reference follows. */
  readonly inspect: readonly string[]
  /** Returns the arguments that write an image to an archive, without its tags. */
  readonly save: (id: string, archive: string) => readonly string[]
}

/**
 * Without its layer cache, each build has new timestamps, and the new image restarts its machines. The format OCI drops
 * HEALTHCHECK. Some versions and configurations use the host's network by default.
 */
const buildahOptions = ['--layers', '--format=docker', '--network=private']
const inspect = ['image', 'inspect', '--format={{.Id}}']
const save: Builder['save'] = (id, archive) => ['save', `--output=${archive}`, id]

/** In the order of preference. */
const builders: readonly Omit<Builder, 'path'>[] = [
  { name: 'docker', buildOptions: [], inspect, save },
  { name: 'podman', buildOptions: buildahOptions, inspect, save },
  {
    name: 'buildah',
    buildOptions: buildahOptions,
    inspect: ['inspect', '--type=image', '--format={{.FromImageID}}'],
    save: (id, archive) => ['push', id, `docker-archive:${archive}`]
  }
]

/** Time for an answer to a query. The client of a remote engine can wait forever. */
export const queryTimeoutMs = 30_000
const keptLines = 20

/** Returns the builders in the user's PATH. */
export function installedBuilders(): Builder[] {
  const folders = (process.env['PATH'] ?? '').split(':')
  return builders.flatMap((builder) => {
    const path = findProgram(builder.name, folders)
    return path === null ? [] : [{ ...builder, path }]
  })
}

/** Returns the first builder that works, or else the reason why none does. */
export async function findBuilder(): Promise<Builder | string> {
  const reasons: string[] = []
  for (const builder of installedBuilders()) {
    // With this setting, they ignore `--network`.
    if (builder.name !== 'docker' && process.env['BUILDAH_ISOLATION']?.toLowerCase() === 'chroot')
      reasons.push(`${builder.name} would use the host's network with BUILDAH_ISOLATION=chroot`)
    else if ((await runBuilder(builder, ['info'], { timeoutMs: queryTimeoutMs })).succeeded) return builder
    else reasons.push(`\`${builder.name} info\` fails`)
  }
  return reasons.join(', and ') || 'docker, podman and buildah are not installed'
}

interface RunOptions {
  readonly cwd?: string
  readonly timeoutMs?: number
  readonly onLine?: (line: string) => void
}

interface Outcome {
  readonly succeeded: boolean
  /** The end of its standard output and standard error. */
  readonly lastLines: readonly string[]
}

/** Runs a builder with the user's environment, which selects its engine, storage, proxies and logins. */
export async function runBuilder(
  { name, path }: Builder,
  args: readonly string[],
  { cwd, timeoutMs, onLine }: RunOptions = {}
): Promise<Outcome> {
  const lastLines: string[] = []
  const addLine = (line: string): void => {
    if (line.trim() === '') return
    if (lastLines.push(line) > keptLines) lastLines.shift()
    onLine?.(line)
  }
  try {
    const child = spawn(path, args, {
      stdio: ['ignore', 'pipe', 'pipe'],
      cwd,
      // The command `docker` can be a script that runs podman.
      env: { ...process.env, BUILDAH_FORMAT: 'docker' },
      timeout: timeoutMs
    })
    for (const input of [child.stdout, child.stderr]) createInterface({ input }).on('line', addLine)
    const [status] = await once(child, 'close')
    return { succeeded: status === 0, lastLines }
  } catch (error: unknown) {
    // Node's message can quote an argument.
    return {
      succeeded: false,
      lastLines: [`${name} cannot be started with these arguments (${codeOf(error)})`]
    }
  }
}
