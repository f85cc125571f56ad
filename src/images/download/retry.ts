/** Repeats requests to registries and mirrors. */
import { setTimeout as pause } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import type { Download } from './download.ts'

/** Attempts while a server is busy, as in Podman. */
const maxBusyAttempts = 5
/** Longest pause that a server can ask for. */
const maxRetryAfterMs = 60_000
const defaultFirstPauseMs = 500
/** Longest pause of our own choice, as in apt. */
const maxBackoffMs = 30_000

/** Returns whether an answer asks the client to come back later. */
export function isBusyAnswer({ status, headers }: Download): boolean {
  return status === 429 || (status === 503 && headers['retry-after'] !== undefined)
}

/** A server limits the rate of requests. */
export class BusyError extends ViolinError {
  /** The pause that it asks for; 0: none. */
  readonly waitMs: number

  /** `retryAfter` is the header of its answer: seconds, or a date. `otherRemedy` is an alternative to waiting. */
  constructor(server: string, retryAfter = '', otherRemedy = '') {
    const ms = /^\d+$/.test(retryAfter) ? Number(retryAfter) * 1_000 : Date.parse(retryAfter) - Date.now()
    const when = ms > maxRetryAfterMs ? `in ${Math.ceil(ms / 60_000)} minutes` : 'later'
    super(
      'nobody-reachable',
      `${server} permits no more downloads now`,
      otherRemedy === '' ? `try again ${when}` : `try again ${when}, or ${otherRemedy}`
    )
    this.waitMs = ms > 0 ? ms : 0
  }
}

export interface RetryOptions {
  /** Attempts without progress. */
  readonly maxAttempts: number
  /** Pause before the second attempt. It doubles before each further one. */
  readonly firstPauseMs?: number
  /** Returns whether a failure of the network is final. */
  readonly isHopeless?: (error: unknown) => boolean
  readonly signal: AbortSignal
  readonly report: (text: string) => void
}

/**
 * Repeats a request after failures of the network or the server. Errors of the content are final: those of ViolinError
 * with another code than `nobody-reachable`.
 */
export async function retry<T>(
  { maxAttempts, firstPauseMs = defaultFirstPauseMs, isHopeless, signal, report }: RetryOptions,
  work: (progressed: () => void) => Promise<T>
): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work(() => (attempt = 0))
    } catch (error: unknown) {
      signal.throwIfAborted()
      const isBusy = error instanceof BusyError
      const backoffMs = Math.min(firstPauseMs * 2 ** (attempt - 1), maxBackoffMs)
      const pauseMs = Math.max(backoffMs, isBusy ? error.waitMs : 0)
      const isFinal = error instanceof ViolinError && error.code !== 'nobody-reachable'
      if (isFinal || isHopeless?.(error) === true) throw error
      const limit = isBusy ? Math.max(maxBusyAttempts, maxAttempts) : maxAttempts
      if (pauseMs > maxRetryAfterMs || attempt >= limit) throw error
      if (isBusy) report(`${error.message}; waiting ${Math.ceil(pauseMs / 1_000)} s`)
      await pause(pauseMs, undefined, { signal }).catch(() => signal.throwIfAborted())
    }
  }
}
