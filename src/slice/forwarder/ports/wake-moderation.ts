/**
 * Decides when the forwarder pauses before it receives frames, so that more of them share a turn of the loop. Each turn
 * costs as much processor time as some twenty small frames. Network cards moderate their interrupts in the same way.
 */

/** Length of a pause. The kernel may add 50 µs (PR_SET_TIMERSLACK, prctl(2)). */
export const pauseMicroseconds = 100
/** Lowest rate of frames at which the forwarder pauses. */
const minFramesPerMs = 40
/** Highest mean length of such frames. Longer ones need fewer turns, and pauses would slow down TCP. */
const maxMeanBytes = 256
/** Time over which the rate is measured. */
const windowMs = 4

export class WakeModeration {
  #startMs = 0
  #frames = 0
  #bytes = 0
  #isFast = false

  /** Counts frames from and to machines. */
  add(frames: number, bytes: number): void {
    this.#frames += frames
    this.#bytes += bytes
  }

  /** Returns whether many small frames have passed in the last milliseconds. */
  isNeeded(nowMs: number): boolean {
    const elapsedMs = nowMs - this.#startMs
    if (elapsedMs < windowMs) return this.#isFast
    this.#isFast = this.#frames >= minFramesPerMs * elapsedMs && this.#bytes <= maxMeanBytes * this.#frames
    this.#startMs = nowMs
    this.#frames = 0
    this.#bytes = 0
    return this.#isFast
  }
}
