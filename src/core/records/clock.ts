/**
 * Checks this host's clock against its neighbours'. Every synchronisation of records includes the peer's time, with an
 * error of at most half the round trip (NTP's offset, RFC 5905 §8). A host whose clock differs too much reports the
 * difference. It starts and deletes nothing until one of the clocks is set.
 */
import type { HostId, Instant, WallTime } from '../base/ids.ts'

/** Difference from the neighbours' median above which the clock is wrong, ms: half of what records tolerate. */
export const maxClockErrorMs: number = 5 * 60_000
/** Remembered neighbours; the oldest times are dropped first. */
const maxNeighbours = 64
/** Time after which a measurement expires, ms: longer than a quiet host waits between two synchronisations. */
const sampleAgeMs: number = 5 * 60_000
/** Longest round trip of a usable measurement, ms. */
const maxRoundTripMs = 10_000
/**
 * A difference this large between wall clock and monotonic clock means that the clock was set, or the machine slept,
 * ms.
 */
const jumpMs = 1_000

interface Sample {
  /** How far this host's clock is ahead of the neighbour's, ms. */
  readonly aheadMs: number
  readonly at: Instant
}

export class ClockMonitor {
  readonly #samples = new Map<HostId, Sample>()
  /** Wall clock minus monotonic clock at the last check. */
  #drift: number | null = null

  /** Notes that a neighbour answered with the time `theirs` to a request sent at `sentAt` of the monotonic clock. */
  addSample(neighbour: HostId, theirs: WallTime, sentAt: Instant, at: Instant, now: WallTime): void {
    this.#updateDrift(at, now)
    const roundTripMs = at - sentAt
    if (roundTripMs < 0 || roundTripMs > maxRoundTripMs) return
    this.#samples.delete(neighbour)
    if (this.#samples.size >= maxNeighbours) {
      this.#samples.delete(this.#samples.keys().next().value as HostId)
    }
    this.#samples.set(neighbour, { aheadMs: now - roundTripMs / 2 - theirs, at })
  }

  /** Returns how far this clock is ahead of the neighbours' median, ms; null: there are no recent measurements. */
  aheadMs(at: Instant, now: WallTime): number | null {
    const samples = this.#recentSamples(at, now)
    return samples.length === 0 ? null : middle(samples)
  }

  /**
   * Returns whether more than half of all hosts, this one included, disagree with this clock. With only two hosts,
   * neither knows which clock is wrong. A single wrong clock must not stop all hosts.
   */
  isWrong(at: Instant, now: WallTime): boolean {
    return Math.abs(middle([...this.#recentSamples(at, now), 0])) > maxClockErrorMs
  }

  #recentSamples(at: Instant, now: WallTime): readonly number[] {
    this.#updateDrift(at, now)
    const samples = [...this.#samples.values()].filter((sample) => at - sample.at < sampleAgeMs)
    return samples.map(({ aheadMs }) => aheadMs)
  }

  /** Measurements from before a jump do not apply to the new time. */
  #updateDrift(at: Instant, now: WallTime): void {
    const drift = now - at
    if (this.#drift !== null && Math.abs(drift - this.#drift) > jumpMs) this.#samples.clear()
    this.#drift = drift
  }
}

/** Returns the median. If two values are in the middle, returns the one nearer to zero. */
function middle(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b)
  const upper = sorted[sorted.length >> 1] as number
  const lower = sorted[(sorted.length - 1) >> 1] as number
  return Math.abs(lower) <= Math.abs(upper) ? lower : upper
}
