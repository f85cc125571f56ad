/** Counts the latest traffic from a peer. A short queue that overflows drops traffic, but hardly any of the small probes. */

const windowMs = 10_000
const minIntervalMs = 900
/** An outage or a stall loses all its datagrams in fewer intervals. */
const minLossyIntervals = 4

/** The counters of a trunk. Those of datagrams start at 0 with each session. */
interface Reading {
  readonly atMs: number
  readonly received: number
  readonly lost: number
  readonly bytes: number
}

export class RecentTraffic {
  #readings: readonly Reading[] = []

  add(reading: Reading): void {
    const last = this.#readings.at(-1)
    if (last === undefined || reading.received < last.received) this.#readings = [reading]
    else if (reading.atMs >= last.atMs + minIntervalMs)
      this.#readings = [...this.#recent(reading.atMs), reading]
  }

  /** Forgets the traffic of a former path. */
  clear(): void {
    this.#readings = []
  }

  /** Returns the share of lost datagrams and the rate of the rest; null: there is no lasting loss. */
  drops(nowMs: number): { share: number; bitsPerSecond: number } | null {
    const readings = this.#recent(nowMs)
    const first = readings[0]
    const last = readings.at(-1)
    const lossy = readings.filter(({ lost }, index) => lost > (readings[index - 1]?.lost ?? lost))
    if (first === undefined || last === undefined || lossy.length < minLossyIntervals) return null
    // A late datagram corrects the count.
    const lost = Math.max(0, last.lost - first.lost)
    return {
      share: lost / Math.max(1, lost + last.received - first.received),
      bitsPerSecond: ((last.bytes - first.bytes) * 8_000) / (last.atMs - first.atMs)
    }
  }

  #recent(nowMs: number): readonly Reading[] {
    return this.#readings.filter(({ atMs }) => atMs >= nowMs - windowMs)
  }
}
