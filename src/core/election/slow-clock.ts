/** The clock of an election that runs slower. All intervals and time-outs grow alike, and so does the time of a failover. */
import type { Instant } from '../base/ids.ts'

/** Deadlines of a slow clock are multiples of this time, so that the beats of many vLANs share datagrams. */
const stepMs = 10

export class SlowClock {
  #slowdown = 1
  /** The last change of the speed, by the caller's clock and by this one. */
  #realSince = 0
  #slowSince = 0

  get slowdown(): number {
    return this.#slowdown
  }

  /** Changes the speed without a jump. */
  setSlowdown(slowdown: number, now: Instant): void {
    if (slowdown === this.#slowdown) return
    this.#slowSince = this.toSlow(now)
    this.#realSince = now
    this.#slowdown = slowdown
  }

  toSlow(now: Instant): Instant {
    return (this.#slowSince + (now - this.#realSince) / this.#slowdown) as Instant
  }

  /** Returns a time of the caller at which this clock has reached a deadline. */
  toReal(at: Instant): Instant {
    if (this.#slowdown === 1 && this.#realSince === this.#slowSince) return at
    const step = this.#slowdown === 1 ? 1 : stepMs * this.#slowdown
    const exact = this.#realSince + (at - this.#slowSince) * this.#slowdown
    return ((Math.floor(exact / step) + 1) * step) as Instant
  }
}
