/**
 * Estimates how short of processor time this daemon is, as Lifeguard's local health multiplier does (DSN 2018). The
 * evidence is the delay of its own ticks. Unlike missed answers and accusations, no other host can cause that.
 */
import { healthyLagMs, lagMemoryMs, maxSlowdown, timerJitterMs } from './settings.ts'

export class LocalHealth {
  /** Sum of the recent delays; each fades exponentially. */
  #lagMs = 0

  /** Factor from 1 to {@link maxSlowdown} for time-outs, and for the intervals of pings and dials. */
  get slowdown(): number {
    return Math.max(1, this.#lagMs / healthyLagMs)
  }

  /** Records a tick. One stall alone causes no slowdown, however long it is. */
  tick(elapsedMs: number, lateMs: number): void {
    const addedMs = Math.min(healthyLagMs, Math.max(0, lateMs - timerJitterMs))
    const remainingMs = this.#lagMs * Math.max(0, 1 - elapsedMs / lagMemoryMs)
    this.#lagMs = Math.min(maxSlowdown * healthyLagMs, remainingMs + addedMs)
  }
}
