/**
 * Returns timestamps that order events across hosts with different clocks: an event gets a later timestamp than the
 * events of other hosts that caused it. A hybrid logical clock (Kulkarni et al., Logical Physical Clocks, 2014) in
 * microseconds.
 */
import type { WallTime } from './ids.ts'

/** Times further ahead of this host's clock are ignored, ms: the same limit as for records. */
const toleranceMs = 10 * 60_000

export class EventClock {
  #lastUs = 0

  /**
   * Returns the timestamp of a current event, µs since 1970. It is higher than every timestamp returned or observed
   * before.
   */
  stamp(now: WallTime): number {
    this.#lastUs = Math.max(Math.floor(now * 1_000), this.#lastUs + 1)
    return this.#lastUs
  }

  /** Notes an event of another host with its time, so that later timestamps are higher. */
  observe(at: WallTime, now: WallTime): void {
    if (at <= now + toleranceMs) this.#lastUs = Math.max(this.#lastUs, at * 1_000)
  }
}
