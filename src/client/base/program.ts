/** Starts the other programs of this package: the daemon, the lab, and the one that copies the shared folders of imported labs. */
import type { ChildProcessByStdio } from 'node:child_process'
import { existsSync } from 'node:fs'
import type { Readable, Writable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import type { Tasks } from '#api/tasks.ts'
import { errorFrom, type ErrorData, ViolinError } from '#core/base/errors.ts'
import { parseJson } from '#core/base/json.ts'
import { compileCacheFlags } from '#process/compile-cache.ts'
import { smallHostFlags } from '#process/small-host.ts'
import { spawn } from '#process/spawn.ts'

/** The folders of their sources. */
const sources = { daemon: 'daemon', lab: 'test-mesh', 'lab-folder': 'client/lab-folder' } as const

type Program = keyof typeof sources

function pathOf(program: Program): string {
  const url = import.meta.url.endsWith('.ts')
    ? new URL(`../../${sources[program]}/main.ts`, import.meta.url)
    : new URL(`./${program}.js`, import.meta.url)
  return fileURLToPath(url)
}

/** A program with its arguments, as `spawn` takes them. */
export interface ProgramCommand {
  readonly program: string
  readonly args: readonly string[]
}

/** Returns the command that runs a program. Without `--`, Node would obey an `--env-file` among its arguments. */
export function programCommand(
  program: Program,
  args: readonly string[],
  flags: readonly string[] = nodeFlags(program)
): ProgramCommand {
  const path = pathOf(program)
  if (!existsSync(path)) {
    throw new ViolinError('tool-missing', `${path} is missing`, 'reinstall violin')
  }
  return { program: process.execPath, args: [...flags, '--', path, ...args] }
}

/**
 * Replaces this process by another program, so that the parent of `violin daemon` (a shell or
 * systemd) controls the daemon directly.
 */
export function replaceProcess(program: 'daemon' | 'lab', args: readonly string[]): never {
  const command = programCommand(program, args)
  if (process.execve === undefined) {
    throw new ViolinError(
      'tool-missing',
      `Node ${process.version} is too old`,
      'run bin/violin, which uses the right version'
    )
  }
  return process.execve(command.program, [command.program, ...command.args], process.env)
}

/** Runs a task of the daemon's program that needs no running daemon. Throws its error. `signal` asks it to end. */
export async function runDaemonTask<T extends keyof Tasks>(
  task: T,
  dir: string,
  options: Tasks[T][0],
  signal?: AbortSignal
): Promise<Tasks[T][1]> {
  const args = [...compileCacheFlags(), '--', pathOf('daemon'), task, '--dir', dir]
  const child = spawn(process.execPath, args, {
    // An import can read this standard input as its descriptor 3.
    stdio: ['pipe', 'pipe', 'inherit', ...(task === 'import' ? [0] : [])],
    // Downloads use the proxies and logins of the user.
    env: process.env
  }) as ChildProcessByStdio<Writable, Readable, null>
  signal?.addEventListener('abort', () => child.kill('SIGTERM'), { once: true })
  child.stdin.on('error', () => {})
  child.stdin.end(JSON.stringify(options))
  const answer = await text(child.stdout)
  const line = (parseJson(answer) ?? {}) as { readonly ok?: unknown; readonly error?: ErrorData }
  if (line.error !== undefined) throw errorFrom(line.error)
  if (!('ok' in line))
    throw new ViolinError('internal', `${task} returned no result`, 'run it again with --debug')
  return line.ok as Tasks[T][1]
}

/**
 * Returns the Node flags of a program. A small young generation saves much of the daemon's memory. With 1 MiB, a busy
 * daemon would spend a quarter of its time on garbage collection. Waking helper threads costs more than they save in so
 * small a heap.
 */
function nodeFlags(program: Program): readonly string[] {
  return program === 'lab' ? [] : ['--max-semi-space-size=4', '--single-threaded-gc', ...smallHostFlags()]
}
