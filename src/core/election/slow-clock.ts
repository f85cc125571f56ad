/**
 * Slows the elections of a VIOLIN with many vLANs. Each vLAN has its own heartbeats, so those of hundreds would need whole
 * processors. With a slower clock all intervals and time-outs grow alike, and so does the time of a failover.
 */
import type { Instant } from '../base/ids.ts'
import { formerLimits } from '../spec/limits.ts'

/** vLANs of one host whose elections run at full speed. */
export const maxFastLans = 64
/** Hosts before release 0.3.0 run at full speed. A slow vSwitch still answers their probes in time. */
const maxMixedSlowdown = 8
const maxSlowdown = 64
/** Deadlines of a slow clock are multiples of this time, so that the beats of many vLANs share datagrams. */
const stepMs = 10

/** Returns by how much the elections of a VIOLIN are slowed, given the hosts of each vLAN. It is a power of two. */
export function slowdownOf<T>(members: readonly (readonly T[])[]): number {
  const lansByHost = new Map<T, number>()
  for (const host of members.flat()) lansByHost.set(host, (lansByHost.get(host) ?? 0) + 1)
  const most = Math.max(maxFastLans, ...lansByHost.values())
  const limit = members.length > formerLimits.lans ? maxSlowdown : maxMixedSlowdown
  return Math.min(limit, 2 ** Math.ceil(Math.log2(most / maxFastLans)))
}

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
