/**
 * Defines all errors that users see. Each error states what failed, why, and the remedy. Errors are plain data, so that
 * the same text reaches the user from any process.
 */
import { isObject, parseJson } from './json.ts'
import { printable } from './printable.ts'

/** All error codes with the exit status of the command line (1 refused or failed, 2 wrong usage). */
export const errorCodes = {
  usage: 2,
  'not-running': 1,
  'already-running': 1,
  'not-initialised': 1,
  'already-initialised': 1,
  'needs-root': 1,
  'tool-missing': 1,
  'image-missing': 1,
  'kernel-feature-missing': 1,
  'port-taken': 1,
  'token-malformed': 1,
  'token-expired': 1,
  'token-used-up': 1,
  'token-revoked': 1,
  'token-other-mesh': 1,
  'nobody-reachable': 1,
  'not-a-member': 1,
  revoked: 1,
  'topology-invalid': 1,
  'no-placement': 1,
  'unknown-host': 1,
  'ambiguous-name': 1,
  'name-taken': 1,
  'unknown-violin': 1,
  'unknown-entity': 1,
  'unknown-lan': 1,
  'not-owner': 1,
  'not-running-here': 1,
  'entities-running': 1,
  'boot-failed': 1,
  timeout: 1,
  'store-damaged': 1,
  'disk-full': 1,
  'trash-full': 1,
  'too-large': 1,
  refused: 1,
  internal: 1
} as const

export type ErrorCode = keyof typeof errorCodes

/** A {@link ViolinError} as sent between processes, without its stack. */
export interface ErrorData {
  readonly code: ErrorCode
  /** One line: what failed, where, and why. */
  readonly message: string
  /** One line: what the user can do about it. */
  readonly remedy: string
}

/** The remedy if a folder contains no host. */
export const noHostRemedy = 'begin with `violin up FILE`, `violin init` or `violin join TOKEN`'

/** The remedy for an error whose cause is probably the set-up of the host. */
export const doctorRemedy = 'run `violin doctor`'

/** An expected error. `message` and `remedy` are one line each. */
export class ViolinError extends Error {
  override readonly name = 'ViolinError'
  readonly code: ErrorCode
  readonly remedy: string

  constructor(code: ErrorCode, message: string, remedy: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
    this.remedy = remedy
  }

  toData(): ErrorData {
    return { code: this.code, message: this.message, remedy: this.remedy }
  }
}

/** All mistakes of one file. The command line prints a line for each. */
export class SeveralErrors extends ViolinError {
  readonly errors: readonly ViolinError[]

  constructor(errors: readonly [ViolinError, ...ViolinError[]]) {
    const all = errors.map(({ message, remedy }) => `${message} (${remedy})`)
    super(errors[0].code, all.join('; '), `correct these ${errors.length} problems`)
    this.errors = errors
  }
}

/**
 * Returns whether a request to another host may succeed when it is repeated: it got no answer. An error that the other
 * host sent has no cause, unlike an aborted stream.
 */
export function isTransient(error: unknown): boolean {
  if (!(error instanceof ViolinError)) return false
  const { code, cause } = error
  if (code === 'timeout' || code === 'nobody-reachable') return true
  return cause !== undefined && (code === 'refused' || isTransient(cause))
}

/**
 * Returns why a system call failed, such as `no such file or directory`, without the error code and call that Node
 * adds; for any other error, its message.
 */
export function reasonOf(error: unknown): string {
  const { message } = asError(error)
  return /^(?:\w+ )?E[A-Z0-9]+: (.+?)(?:, \w+(?: '.*)?)?$/s.exec(message)?.[1] ?? message
}

/** Error codes of the kernel (errno(3)) for a full disk or quota. */
const fullDisk: ReadonlySet<unknown> = new Set(['ENOSPC', 'EDQUOT'])

/** Converts anything thrown to data. Unexpected errors except a full disk are defects, with the code `internal`. */
export function errorData(error: unknown): ErrorData {
  if (error instanceof ViolinError) return error.toData()
  const { message } = asError(error)
  if (error instanceof Error && fullDisk.has(Reflect.get(error, 'code')))
    return {
      code: 'disk-full',
      message: reasonOf(error),
      remedy: 'free space on the disk of this host’s folder (df -h), then try again'
    }
  return { code: 'internal', message, remedy: 'run the command again with --debug and report its output' }
}

/** Longest message or remedy from another process, characters. */
const maxLine = 4_000

/** Reverses {@link errorData}. The text comes from another process and is made printable. */
export function errorFrom(data: ErrorData): ViolinError {
  return new ViolinError(
    Object.hasOwn(errorCodes, data.code) ? data.code : 'internal',
    printable(data.message, maxLine),
    printable(data.remedy, maxLine)
  )
}

/** Parses an error that another process wrote as JSON; null: the text is something else. */
export function readError(json: string): ViolinError | null {
  const data = parseJson(json)
  if (!isObject(data)) return null
  const { code, message, remedy } = data
  if (typeof code !== 'string' || typeof message !== 'string' || typeof remedy !== 'string') return null
  return errorFrom({ code: code as ErrorCode, message, remedy })
}

/** Converts a thrown value to an Error. */
export function asError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown))
}

/** Returns the code of an error of the system, such as `ENOENT`. */
export function codeOf(error: unknown): string {
  return String((error as { readonly code?: unknown }).code)
}

/** Returns a handler that turns errors with these codes into null, and throws the others. */
export function nullOn(...codes: readonly string[]): (error: unknown) => null {
  return (error) => {
    if (codes.includes(codeOf(error))) return null
    throw error
  }
}

/** Returns the result of `work`; null: it failed with one of these codes. */
export function ignoring<T>(codes: readonly string[], work: () => T): T | null {
  try {
    return work()
  } catch (error: unknown) {
    return nullOn(...codes)(error)
  }
}
