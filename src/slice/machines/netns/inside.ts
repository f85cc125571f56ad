/**
 * Starts programs in a running jail, with pipes or a terminal as standard streams.
 */
import { closeSync, readSync } from 'node:fs'
import { Socket } from 'node:net'
import { constants } from 'node:os'
import { ignoring, ViolinError } from '#core/base/errors.ts'
import type { Child } from '#process/spawn-without-fork.ts'
import { stallTimer } from '#process/stall.ts'
import { openPipe, pipeBytes } from '#syscalls/files/pipe.ts'
import { enterJail, type JailEntrance } from './enter-jail.ts'
import { launchInside } from './launcher.ts'

/** Time for one step of a machine's configuration. */
export const stepTimeoutMs = 20_000
/** Maximum number of characters kept of a program's output. */
const keptOutputLength = 64 * 1024
/** Maximum number of characters of output in an error. */
const errorOutputLength = 4_000

export interface Jail extends JailEntrance {
  /** Open descriptor of the jail's /dev/pts. It is closed when the jail ends. */
  readonly terminals: number
  /** Folder with busybox's commands, inside the jail. */
  readonly tools: string
  /** Its running processes. Each is outside of the jail, and the parent of a program in it. */
  readonly entered: Set<Child>
  /** Open descriptor of the folder with its upper layer, closed when the jail ends; null: its root is no overlay. */
  readonly staging: number | null
  /** Resolves when all its processes have ended, with the exit status of the first. */
  readonly ended: Promise<number>
  /** Kills all its processes. */
  kill(): void
  /** Whether {@link kill} was called. */
  isKilled(): boolean
}

/** Environment of a program in the jail. */
export interface ProgramContext {
  readonly env: Record<string, string>
  /** Working directory; absent: the root. */
  readonly folder?: string
  /** The standard streams are a terminal, which becomes the controlling one. */
  readonly hasTerminal?: true
}

/** Starts a program in the jail, in its own process group ({@link signalGroup}). The caller must end it. */
export function spawnInside(
  jail: Jail,
  argv: readonly string[],
  { env, folder = '/', hasTerminal }: ProgramContext,
  [input, ...outputs]: readonly [number, number, number]
): Child {
  const launch = launchInside(jail.tools, argv, env)
  const inside = hasTerminal === true ? [`${jail.tools}/setsid`, '-c', ...launch.argv] : launch.argv
  const options = { input, env: launch.env, isDetached: true }
  const child = enterJail(jail, folder, inside, outputs, options)
  jail.entered.add(child)
  void child.ended.then(() => jail.entered.delete(child))
  return child
}

/** A program in the jail, and this side's ends of the pipes to its standard streams. */
export interface PipedProgram {
  readonly child: Child
  readonly stdin: Socket
  readonly stdout: Socket
  readonly stderr: Socket
  /** The descriptors of `stdout` and `stderr`, for {@link readPipe}. */
  readonly outputFds: readonly [number, number]
}

/** Starts a program with pipes. The caller must end it and the streams. */
export function spawnWithPipes(jail: Jail, argv: readonly string[], context: ProgramContext): PipedProgram {
  const input = openPipe()
  const output = openPipe()
  const errors = openPipe()
  const stdin = new Socket({ fd: input.write, readable: false, writable: true })
  const [stdout, stderr] = [output, errors].map(({ read }) => new Socket({ fd: read, writable: false })) as [
    Socket,
    Socket
  ]
  const childEnds = [input.read, output.write, errors.write] as const
  const outputFds = [output.read, errors.read] as const
  try {
    return { child: spawnInside(jail, argv, context, childEnds), stdin, stdout, stderr, outputFds }
  } catch (error: unknown) {
    for (const stream of [stdin, stdout, stderr]) stream.destroy()
    throw error
  } finally {
    for (const fd of childEnds) closeSync(fd)
  }
}

/** Returns the content of a stream's non-blocking pipe or terminal, without waiting for the event loop. */
export function readPipe(stream: Socket, fd: number): Buffer {
  // A destroyed stream has closed its descriptor, whose number may be in use again.
  if (stream.destroyed) return Buffer.alloc(0)
  const data = Buffer.allocUnsafe(pipeBytes)
  return ignoring(['EAGAIN', 'EIO'], () => data.subarray(0, readSync(fd, data))) ?? Buffer.alloc(0)
}

/** Sends a signal to the process group of a program started by {@link spawnInside}. */
export function signalGroup(child: Child, signal: NodeJS.Signals): void {
  if (child.isRunning()) ignoring(['ESRCH'], () => process.kill(-child.pid, signal))
}

/** Without `env`, a program has only the commands of busybox in its path. */
export interface InsideOptions extends Partial<ProgramContext> {
  /** Name of the program in an error; absent: its first two words. */
  readonly name?: string
  readonly input?: Uint8Array
  /** Absent: {@link stepTimeoutMs}. */
  readonly timeoutMs?: number
}

/**
 * Runs a program in the jail and returns the end of its output. Throws ViolinError `boot-failed` with the last lines
 * of output if the program fails or does not end in time.
 */
export async function runInside(
  jail: Jail,
  argv: readonly string[],
  options: InsideOptions = {}
): Promise<string> {
  const { child, stdin, stdout, stderr, outputFds } = spawnWithPipes(jail, argv, {
    env: { PATH: jail.tools },
    ...options
  })
  let output = ''
  const keep = (chunk: Buffer): void => {
    output = (output + chunk.toString()).slice(-keptOutputLength)
  }
  stdout.on('data', keep)
  stderr.on('data', keep)
  stdin.on('error', () => undefined)
  stdin.end(options.input ?? '')
  const { promise, resolve } = Promise.withResolvers<string | null>()
  using _timer = stallTimer(
    options.timeoutMs ?? stepTimeoutMs,
    () => [child.pid],
    (ms) => resolve(`did not end in ${ms} ms`)
  )
  // Do not wait for the end of the output: the program's background processes may keep the pipes open.
  void failureOf(child).then(resolve)
  void jail.ended.then(() => resolve('all its processes ended'))
  try {
    const failure = await promise
    // All ended children are reported at once, also those whose output Node has not polled yet.
    keep(readPipe(stdout, outputFds[0]))
    keep(readPipe(stderr, outputFds[1]))
    if (failure === null) return output
    signalGroup(child, 'SIGKILL')
    const { name = argv.slice(0, 2).join(' ') } = options
    const lastWords = lastLines(output)
    throw new ViolinError(
      'boot-failed',
      `${name} ${failure}${lastWords && `: ${lastWords}`}`,
      'correct the topology file and run `violin up FILE` again'
    )
  } finally {
    for (const stream of [stdin, stdout, stderr]) stream.destroy()
  }
}

/** Runs a script of any length with `sh -e` of busybox. An empty script starts no process. Throws as {@link runInside}. */
export async function runScript(jail: Jail, script: string, options: InsideOptions = {}): Promise<void> {
  if (script !== '')
    await runInside(jail, [`${jail.tools}/sh`, '-e'], { ...options, input: Buffer.from(script) })
}

/** Resolves when a program has ended, with the reason; null: it has succeeded. */
async function failureOf(child: Child): Promise<string | null> {
  const [status, signal] = await Promise.all([child.ended, child.endSignal])
  if (signal === 0) return status === 0 ? null : `ended with status ${status}`
  const name = Object.entries(constants.signals).find(([, number]) => number === signal)?.[0]
  return `ended with ${name ?? `signal ${signal}`}`
}

function lastLines(text: string): string {
  return text.slice(-errorOutputLength).trim().split('\n').slice(-3).join(' | ')
}
