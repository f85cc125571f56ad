/** Delays retries, separately for each key: twice as long after each failure, up to a limit. */

const maxPauseMs = 30_000
/** After this time without a failure, the next one counts as the first. */
const resetAfterMs: number = 5 * 60_000

interface FailureState {
  failures: number
  /** Timer of the next retry; null: none is pending. */
  retryTimer: NodeJS.Timeout | null
  resetTimer: NodeJS.Timeout | undefined
}

export class Backoff<Key> {
  readonly #states = new Map<Key, FailureState>()
  readonly #retry: () => void
  #closed = false

  /** `retry` is called at each retry. */
  constructor(retry: () => void) {
    this.#retry = retry
  }

  isWaiting(key: Key): boolean {
    return this.#states.get(key)?.retryTimer != null
  }

  /** Notes a failure and schedules a retry unless one is pending. */
  failed(key: Key, firstPauseMs = 500): void {
    if (this.#closed) return
    const state = this.#states.get(key) ?? { failures: 0, retryTimer: null, resetTimer: undefined }
    clearTimeout(state.resetTimer)
    if (state.retryTimer !== null) return
    const delayMs = Math.min(maxPauseMs, firstPauseMs * 2 ** state.failures)
    state.failures++
    state.retryTimer = setTimeout(() => {
      state.retryTimer = null
      this.#retry()
    }, delayMs)
    this.#states.set(key, state)
  }

  /** Notes a success; earlier failures are forgotten if no other follows for a while. */
  succeeded(key: Key): void {
    const state = this.#states.get(key)
    if (state === undefined || this.#closed) return
    if (state.retryTimer !== null) clearTimeout(state.retryTimer)
    state.retryTimer = null
    clearTimeout(state.resetTimer)
    state.resetTimer = setTimeout(() => this.#states.delete(key), resetAfterMs)
  }

  close(): void {
    this.#closed = true
    for (const { retryTimer, resetTimer } of this.#states.values()) {
      if (retryTimer !== null) clearTimeout(retryTimer)
      clearTimeout(resetTimer)
    }
  }
}
