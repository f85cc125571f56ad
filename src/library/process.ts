/** Runs a program in an entity in the background. */
import { PassThrough, type Readable, Writable } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import { runSession } from '#client/streams/session.ts'
import { checkMethods } from './arguments.ts'
import {
  argvOf,
  type Command,
  describeCommand,
  execIn,
  userFields,
  type Machine,
  quoteErrors
} from './exec.ts'
import { readLine, UnreadOutput } from './output.ts'

export interface WaitOptions {
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
}

/** A program that runs in an entity. Disposal stops it. */
export interface EntityProcess extends AsyncDisposable {
  /** Its id inside the entity. */
  readonly pid: number
  readonly stdin: Writable
  /** Output waits here until it is read. The program pauses while a stream has 16 MiB. */
  readonly stdout: Readable
  readonly stderr: Readable
  /**
   * Reads standard output up to the next line that contains a text or matches a pattern, and returns that line. Throws
   * if the output ends first, or after `timeoutMs` (default: 60 s).
   */
  waitForLine(pattern: string | RegExp, options?: WaitOptions): Promise<string>
  /** Returns the exit status. Throws if the connection to the entity broke. After `stop`, the status is 129. */
  wait(): Promise<number>
  /** Sends a signal to the process, and not to its children (default: SIGTERM). */
  kill(signal?: NodeJS.Signals): Promise<void>
  /** Ends the program and its children with SIGHUP, after 2 s with SIGKILL, and waits. Does nothing after the program's end. */
  stop(): Promise<void>
}

/** The status of a program that SIGHUP has ended. */
const hangupStatus = 129
/** Prints the id of the process that becomes the program. */
const announcePid = ['sh', '-c', 'echo $$; exec "$@"', 'sh']
/** Waits at most 5 s until the process `$1` has ended. A zombie has no executable. */
const awaitExit = 'n=0; while [ -e /proc/$1/exe ] && [ $((n += 1)) -le 100 ]; do sleep 0.05; done'
/** Time for a session that only signals or awaits a process. */
const controlTimeoutMs = 30_000

/** Starts a program, and returns when it has a process. Throws ViolinError. */
export function spawnIn(machine: Machine, command: Command): Promise<EntityProcess> {
  return RunningProcess.start(machine, command)
}

class RunningProcess implements EntityProcess {
  pid = 0
  readonly stdin: Writable
  readonly stdout = new UnreadOutput()
  readonly stderr = new UnreadOutput()
  readonly #machine: Machine
  readonly #what: string
  readonly #hangup = new AbortController()
  readonly #status: Promise<number>
  #hasEnded = false
  #stopping: Promise<void> | undefined

  constructor(machine: Machine, command: Command) {
    const { service, violin, entity } = machine
    const request = { violin, entity, argv: [...announcePid, ...argvOf(command)], ...userFields(undefined) }
    const input = new PassThrough()
    // Input for a program that has ended is discarded.
    this.stdin = input.on('error', () => undefined)
    this.#machine = machine
    this.#what = describeCommand(command, entity)
    const { signal } = this.#hangup
    const streams = { input, output: this.stdout.input, errors: this.stderr.input, signal }
    this.#status = runSession(service, request, streams)
      .catch((error: unknown) => (signal.aborted ? hangupStatus : Promise.reject(error)))
      .finally(() => {
        this.#hasEnded = true
        for (const output of [this.stdout, this.stderr]) output.push(null)
      })
    // `wait` reports the error, if the caller asks.
    this.#status.catch(() => undefined)
  }

  static async start(machine: Machine, command: Command): Promise<EntityProcess> {
    const running = new RunningProcess(machine, command)
    await running.#readPid()
    return running
  }

  async #readPid(): Promise<void> {
    const line = await readLine(this.stdout)
    if (line === null) throw await this.#endedError('did not start')
    this.pid = Number(line)
    if (Number.isInteger(this.pid) && this.pid > 1) return
    this.#hangup.abort()
    throw new ViolinError(
      'refused',
      `${this.#what} did not report its process id`,
      'check `sh` of the machine'
    )
  }

  async waitForLine(pattern: string | RegExp, options: WaitOptions = {}): Promise<string> {
    const { timeoutMs = 60_000 } = options
    const timeout = AbortSignal.timeout(timeoutMs)
    const signal = AbortSignal.any([timeout, ...(options.signal === undefined ? [] : [options.signal])])
    const wanted = `line with ${typeof pattern === 'string' ? JSON.stringify(pattern) : String(pattern)}`
    let last: string | null = null
    for (;;) {
      const line: string | null = await readLine(this.stdout, signal).catch((error: unknown) => {
        if (!timeout.aborted) throw error
        const seen = last === null ? '' : `; its last line${quoteErrors(last)}`
        const problem = `${this.#what} printed no ${wanted} within ${timeoutMs} ms${seen}`
        throw new ViolinError('timeout', problem, 'check that it flushes its output, or raise `timeoutMs`')
      })
      if (line === null) throw await this.#endedError(`printed no ${wanted}`)
      if (typeof pattern === 'string' ? line.includes(pattern) : line.search(pattern) >= 0) return line
      last = line
    }
  }

  wait(): Promise<number> {
    return this.#status
  }

  async kill(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    if (this.#hasEnded) return
    // A process that has ended meanwhile is not an error.
    await this.#control('kill -s "$2" $1 || [ ! -e /proc/$1/exe ]', signal.replace(/^SIG/, ''))
  }

  stop(): Promise<void> {
    return (this.#stopping ??= this.#stop())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  async #stop(): Promise<void> {
    if (this.#hasEnded) return
    this.#hangup.abort()
    await this.#status
    // An entity that has no session left, or is out of reach, ends the program all the same.
    await this.#control(awaitExit).catch(() => undefined)
  }

  async #control(script: string, ...args: readonly string[]): Promise<void> {
    const argv = ['sh', '-c', script, 'sh', String(this.pid), ...args]
    await execIn(this.#machine, argv, { timeoutMs: controlTimeoutMs })
  }

  async #endedError(what: string): Promise<ViolinError> {
    const status = await this.#status
    const errors = quoteErrors(String(this.stderr.read(this.stderr.readableLength) ?? ''))
    return new ViolinError(
      'refused',
      `${this.#what} ${what}, and ended with status ${status}${errors}`,
      'check the command'
    )
  }
}

checkMethods<EntityProcess>(RunningProcess.prototype, {
  waitForLine: ['pattern', { timeoutMs: 'number', signal: 'object' }],
  wait: [],
  kill: ['signal'],
  stop: []
})
