/** Decides when to send a request: again with back-off until it is answered, and then at the interval of renewals. */
import type { Instant } from '../base/ids.ts'
import { overdueMs, renewMs } from './types.ts'

/** Hosts of release 0.6.0 never answer. The longest pause still keeps a spare trunk open. */
const retryMs = { first: 250, longest: 20_000 } as const

export class RequestTimer {
  #dueAt = -Infinity
  /** When the first unanswered request was sent. */
  #askedAt = Infinity

  get dueAt(): number {
    return this.#dueAt
  }

  isOverdue(now: Instant): boolean {
    return now - this.#askedAt >= overdueMs
  }

  /** Returns whether to send the request now. */
  take(now: Instant): boolean {
    if (now < this.#dueAt) return false
    this.#askedAt = Math.min(this.#askedAt, now)
    this.#dueAt = now + Math.min(Math.max(now - this.#askedAt, retryMs.first), retryMs.longest)
    return true
  }

  /** An answer that nobody has asked for does not delay the renewal. */
  noteAnswer(now: Instant): void {
    if (this.#askedAt !== Infinity) this.#dueAt = now + renewMs
    this.#askedAt = Infinity
  }

  /** Makes a new request due. */
  reset(): void {
    this.#dueAt = -Infinity
    this.#askedAt = Infinity
  }
}
