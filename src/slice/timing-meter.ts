/** Sums the timing of a slice over ports and threads that come and go. It works only on request, so an idle slice sleeps. */
import {
  addTiming,
  growth,
  noTiming,
  overloadDrops,
  type Timing,
  timingBetween,
  wakeUpMs
} from '#core/status/timing.ts'
import type { Lateness } from '#frame/links/direction.ts'
import type { ForwarderStatus } from './forwarder-client/merged-status.ts'
import { readThreadTimes, type ThreadTimes } from './machines/thread-times.ts'
import type { SliceCounters } from './status.ts'

/** Least time that `recent` covers. */
const recentMs = 10_000
/** Pause between two readings of the threads. It limits their cost to about 2 % of a core. */
const pauseMsPerThread = 2

type Status = Pick<ForwarderStatus, 'ports' | 'drops'>

export class TimingMeter {
  readonly #readThreads: typeof readThreadTimes
  #total = noTiming
  /** Two former totals. `recent` begins at the older one. */
  #older = noTiming
  #newer = noTiming
  #ports = new Map<string, Lateness | undefined>()
  #drops = 0
  #threads = new Map<number, ThreadTimes>()
  #threadsAtMs = 0

  constructor(readThreads: typeof readThreadTimes = readThreadTimes) {
    this.#readThreads = readThreads
  }

  /** Returns no timing if the forwarder has not answered, or the kernel has no statistics. */
  read(status: Status | null, nowMs: number): Pick<SliceCounters, 'timing'> {
    if (status === null) return {}
    const total = addTiming(this.#total, { ...noTiming, ...this.#ofLinks(status), ...this.#ofThreads(nowMs) })
    this.#total = total
    if (total.elapsedMs - this.#newer.elapsedMs >= recentMs) [this.#older, this.#newer] = [this.#newer, total]
    return this.#threads.size === 0 ? {} : { timing: { total, recent: timingBetween(this.#older, total) } }
  }

  #ofLinks(status: Status): Partial<Timing> {
    let [frames, lateMs, shortestMs] = [0, 0, Infinity]
    for (const { mac, lateness } of status.ports) {
      if (lateness === undefined) continue
      const added = growth(this.#ports.get(mac), lateness, ['frames', 'lateMs', 'delayMs'])
      frames += added.frames
      lateMs += added.lateMs
      if (added.frames > 0) shortestMs = Math.min(shortestMs, added.delayMs / added.frames)
    }
    this.#ports = new Map(status.ports.map(({ mac, lateness }) => [mac, lateness]))
    const before = this.#drops
    this.#drops = status.drops.reduce((sum, one) => sum + (overloadDrops.has(one.reason) ? one.frames : 0), 0)
    return {
      frames,
      lateMs,
      delayMs: frames === 0 ? 0 : frames * shortestMs,
      drops: Math.max(0, this.#drops - before)
    }
  }

  #ofThreads(nowMs: number): Partial<Timing> {
    const [before, elapsedMs] = [this.#threads, nowMs - this.#threadsAtMs]
    if (elapsedMs < before.size * pauseMsPerThread) return {}
    this.#threads = this.#readThreads()
    this.#threadsAtMs = nowMs
    // The first reading contains the boot of the machines.
    if (before.size === 0) return {}
    let [busyMs, waitMs] = [0, 0]
    for (const [id, thread] of this.#threads) {
      const added = growth(before.get(id), thread, ['runMs', 'waitMs', 'turns'])
      if (thread.isWorker) busyMs = Math.max(busyMs, added.runMs + added.waitMs)
      else waitMs = Math.max(waitMs, added.waitMs - added.turns * wakeUpMs)
    }
    return { elapsedMs, busyMs, waitMs }
  }
}
