/** Compares this host's clock with those of its neighbours, and reports when they disagree. */
import type { HostId, Instant, WallTime } from '#core/base/ids.ts'
import { ClockMonitor, maxClockErrorMs } from '#core/records/clock.ts'
import type { EventLog } from '../events/event-log.ts'

export class NeighbourClocks {
  readonly #monitor = new ClockMonitor()
  readonly #eventLog: Pick<EventLog, 'add'>
  readonly #now: () => WallTime
  /** Whether the last reported event was that the clocks disagree. */
  #isReported = false

  constructor(eventLog: Pick<EventLog, 'add'>, now: () => WallTime) {
    this.#eventLog = eventLog
    this.#now = now
  }

  /** Adds the time in a neighbour's answer to a request that was sent at `sentAt`. */
  addSample(neighbour: HostId, theirs: WallTime, sentAt: Instant, receivedAt: Instant, now: WallTime): void {
    this.#monitor.addSample(neighbour, theirs, sentAt, receivedAt, now)
  }

  /** Returns whether most neighbours disagree with this host's clock. */
  isWrong(): boolean {
    return this.#monitor.isWrong(monotonicNow(), this.#now())
  }

  /** Returns how far this host's clock is ahead of its neighbours' median, ms; null: none answered yet. */
  aheadMs(): number | null {
    return this.#monitor.aheadMs(monotonicNow(), this.#now())
  }

  /** Logs an event if the clock became wrong or right; returns whether it did. */
  report(): boolean {
    const ahead = this.aheadMs() ?? 0
    const isOff = Math.abs(ahead) > maxClockErrorMs
    if (isOff === this.#isReported) return false
    this.#isReported = isOff
    const minutes = `${Math.round(Math.abs(ahead) / 60_000)} minutes ${ahead > 0 ? 'ahead of' : 'behind'}`
    if (!isOff) this.#eventLog.add('clock-right', null, 'the clock agrees with the neighbours again')
    else if (this.isWrong())
      this.#eventLog.add(
        'clock-wrong',
        null,
        `the clock is ${minutes} the neighbours; no machine starts and no record expires until it is set (timedatectl set-ntp true)`
      )
    else
      this.#eventLog.add('clock-wrong', null, `the clock is ${minutes} the only neighbour; check both clocks`)
    return true
  }
}

/** Returns the monotonic time. */
export function monotonicNow(): Instant {
  return performance.now() as Instant
}
