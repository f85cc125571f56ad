/** Runs a program in an entity until it ends. */
import { Readable, Writable } from 'node:stream'
import type { Service } from '#api/contract.ts'
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { runSession } from '#client/streams/session.ts'
import type { SessionRequest } from '#core/base/session.ts'
import { isContainerUser } from '#core/spec/words.ts'

/** Output that `exec` returns as text, bytes for each stream. */
export const maxCollectedBytes: number = 64 * 1024 * 1024
/** Characters of standard error that an error quotes. */
const quotedLength = 500

/** A line for `sh -c`, or a program with its arguments. */
export type Command = string | readonly string[]

export interface ExecOptions {
  /** Standard input (default: none). A stream is destroyed when the program ends. */
  readonly input?: string | Uint8Array | Readable | null
  /** Gets the bytes of standard output instead of the result. The stream stays open. */
  readonly stdout?: Writable
  readonly stderr?: Writable
  /** `USER` or `USER:GROUP` (default: root, but in a service of Compose its own user). */
  readonly user?: string | undefined
  /** Throws unless the exit status is 0 (default: true). */
  readonly check?: boolean
  /** Ends the program after this time, and throws `timeout` (default: none). */
  readonly timeoutMs?: number
  /** Ends the program, and throws the reason of the signal. */
  readonly signal?: AbortSignal
}

/** A program that has ended. Its output is read as UTF-8. */
export interface Completed {
  /** 126: not executable; 127: not found; 128 + N: ended by signal N. */
  readonly status: number
  readonly stdout: string
  readonly stderr: string
}

/** An entity of a VIOLIN, and the daemon that reaches it. */
export interface Machine {
  readonly service: Service
  readonly violin: string
  readonly entity: string
}

export async function execIn(machine: Machine, command: Command, options: ExecOptions): Promise<Completed> {
  const { service, violin, entity } = machine
  const { input = null, check = true, timeoutMs } = options
  const stop = new AbortController()
  const signal = AbortSignal.any([stop.signal, ...(options.signal === undefined ? [] : [options.signal])])
  signal.throwIfAborted()
  const what = describeCommand(command, entity)
  const tooLarge = (): void => {
    const problem = `${what} printed more than ${maxCollectedBytes / 2 ** 20} MiB`
    stop.abort(new ViolinError('too-large', problem, 'pass a stream as `stdout` or `stderr`'))
  }
  const timeOut = (): void =>
    stop.abort(new ViolinError('timeout', `${what} did not end within ${timeoutMs} ms`, 'raise `timeoutMs`'))
  const stdout = new Collector(tooLarge)
  const stderr = new Collector(tooLarge)
  const request = { violin, entity, argv: argvOf(command), ...userFields(options.user) }
  const timer = timeoutMs === undefined ? undefined : setTimeout(timeOut, timeoutMs)
  let status: number
  try {
    status = await runSession(service, request, {
      input:
        typeof input === 'string' || input instanceof Uint8Array ? Readable.from(Buffer.from(input)) : input,
      output: options.stdout ?? stdout,
      errors: options.stderr ?? stderr,
      signal
    })
  } catch (error: unknown) {
    signal.throwIfAborted()
    throw error
  } finally {
    clearTimeout(timer)
  }
  // The last chunk of the output can exceed the limit.
  stop.signal.throwIfAborted()
  const completed = { status, stdout: stdout.text, stderr: stderr.text }
  if (!check || status === 0) return completed
  const problem = `${what} ended with status ${status}${quoteErrors(completed.stderr)}`
  throw new ViolinError('refused', problem, 'correct the command, or accept its status with `check: false`')
}

/** Returns the fields of a session for a command of the user. Throws ViolinError `usage`. */
export function userFields(user: string | undefined): Pick<SessionRequest, 'user' | 'asService'> {
  if (user === undefined) return { asService: true }
  if (isContainerUser(user)) return { user }
  throw new ViolinError('usage', `${JSON.stringify(user)} is not a user`, 'write `web` or `1000:1000`')
}

/** Throws ViolinError `usage` for a list without a program, which would open a shell. */
export function argvOf(command: Command): readonly string[] {
  if (typeof command === 'string') return ['sh', '-c', command]
  if (Array.isArray(command) && command.length > 0 && command.every((word) => typeof word === 'string'))
    return command
  throw new ViolinError(
    'usage',
    `${JSON.stringify(command)} is not a command`,
    'pass a line, or a list of strings'
  )
}

export function describeCommand(command: Command, entity: string): string {
  return `\`${printable([command].flat().join(' '), 100)}\` in ${entity}`
}

/** Returns the end of standard error after a colon, in one line; empty: there was none. */
export function quoteErrors(text: string): string {
  const end = text.trim().slice(-quotedLength).replaceAll('\n', ' ')
  return end === '' ? '' : `: ${printable(end, 2 * quotedLength)}`
}

class Collector extends Writable {
  readonly #chunks: Buffer[] = []
  readonly #onTooLarge: () => void
  #bytes = 0

  constructor(onTooLarge: () => void) {
    super()
    this.#onTooLarge = onTooLarge
  }

  get text(): string {
    return Buffer.concat(this.#chunks).toString()
  }

  override _write(chunk: Buffer, _: string, next: () => void): void {
    this.#bytes += chunk.length
    if (this.#bytes > maxCollectedBytes) this.#onTooLarge()
    else this.#chunks.push(chunk)
    next()
  }
}
