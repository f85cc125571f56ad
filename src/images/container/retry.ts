/** Repeats requests to registries. */
import { setTimeout as pause } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'

/** Attempts while a registry is busy, as in Podman. */
const maxBusyAttempts = 5
/** Longest pause that a registry can ask for. */
const maxRetryAfterMs = 60_000
const defaultFirstPauseMs = 500

/** A registry limits the rate of requests. */
export class BusyError extends ViolinError {
  /** The pause that it asks for; 0: none. */
  readonly waitMs: number

  /** `retryAfter` is the header of its answer: seconds, or a date. */
  constructor(registry: string, retryAfter = '') {
    const ms = /^\d+$/.test(retryAfter) ? Number(retryAfter) * 1_000 : Date.parse(retryAfter) - Date.now()
    const when = ms > maxRetryAfterMs ? `in ${Math.ceil(ms / 60_000)} minutes` : 'later'
    super(
      'nobody-reachable',
      `${registry} permits no more downloads now`,
      `try again ${when}, or log in for a higher limit: docker login ${registry}`
    )
    this.waitMs = ms > 0 ? ms : 0
  }
}

export interface RetryOptions {
  /** Attempts without progress. */
  readonly maxAttempts: number
  /** Pause before the second attempt. It doubles before each further one. */
  readonly firstPauseMs?: number | undefined
  readonly signal: AbortSignal
  readonly report: (text: string) => void
}

/**
 * Repeats a request after failures of the network or the registry. Errors of the image are final: those of ViolinError
 * with another code than `nobody-reachable`.
 */
export async function retry<T>(
  { maxAttempts, firstPauseMs = defaultFirstPauseMs, signal, report }: RetryOptions,
  work: (progressed: () => void) => Promise<T>
): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work(() => (attempt = 1))
    } catch (error: unknown) {
      signal.throwIfAborted()
      const isBusy = error instanceof BusyError
      const pauseMs = Math.max(firstPauseMs * 2 ** (attempt - 1), isBusy ? error.waitMs : 0)
      const isFinal = error instanceof ViolinError && error.code !== 'nobody-reachable'
      if (isFinal || pauseMs > maxRetryAfterMs || attempt >= (isBusy ? maxBusyAttempts : maxAttempts))
        throw error
      if (isBusy) report(`${error.message}; waiting ${Math.ceil(pauseMs / 1_000)} s`)
      await pause(pauseMs, undefined, { signal }).catch(() => signal.throwIfAborted())
    }
  }
}
