/** Decides which traffic is worth heartbeats. Sparser frames are each followed by a probe instead (trunk-rest.ts). */
import type { Instant } from '../base/ids.ts'
import { busyFloodFrames, busyFrames, busyReportMs } from './settings.ts'

/** Counts frames in intervals of `busyReportMs`. */
export class FrameCount {
  #frames = 0
  #intervalEndsAt = -Infinity

  /** Counts a frame, and returns its number within its interval. */
  add(now: Instant): number {
    if (now >= this.#intervalEndsAt) {
      this.#intervalEndsAt = now + busyReportMs
      this.#frames = 0
    }
    return ++this.#frames
  }
}

/** Decides which of the frames that need the vSwitch the election gets as `busy`. */
export class BusyReports {
  readonly #own = new FrameCount()
  readonly #others = new FrameCount()

  /** Returns whether to report a frame. `isOwn`: it comes from a port of this host, or is addressed to one. */
  isDue(isOwn: boolean, now: Instant): boolean {
    return isOwn ? this.#own.add(now) === busyFrames : this.#others.add(now) === busyFloodFrames
  }
}
