/**
 * CoDel (RFC 8289): drops frames of a queue that always contains frames which waited for long. Bursts, which the queue
 * can empty in time, pass.
 */
export const targetMs = 5
export const intervalMs = 100
/** A queue with at most these bytes causes no standing delay, however slow it is: one frame. */
const frameBytes = 1_514
/** Time for which the number of drops is remembered, in intervals. */
const rememberedIntervals = 16

export class Codel {
  readonly #targetMs: number
  readonly #intervalMs: number
  /** Time at which dropping may start; Infinity while frames wait less than the target. */
  #startMs = Infinity
  #isDropping = false
  #nextDropMs = 0
  /** Number of drops in this dropping state, and at the start of it. */
  #count = 0
  #firstCount = 0

  constructor(target: number = targetMs, interval: number = intervalMs) {
    this.#targetMs = target
    this.#intervalMs = interval
  }

  /** Ends the dropping state of a queue that was found empty. */
  rest(): void {
    this.#startMs = Infinity
    this.#isDropping = false
  }

  /**
   * Decides about the first frame of the queue, which waited for `waitedMs`. `queuedBytes` are behind it. Ask again
   * about the next frame if this one is dropped.
   */
  drops(nowMs: number, waitedMs: number, queuedBytes: number): boolean {
    if (!this.#isLate(nowMs, waitedMs, queuedBytes)) {
      this.#isDropping = false
      return false
    }
    if (this.#isDropping) {
      if (nowMs < this.#nextDropMs) return false
      this.#count++
      this.#nextDropMs += this.#intervalMs / Math.sqrt(this.#count)
      return true
    }
    this.#isDropping = true
    // Continue with the former rate of drops if it was needed a short time ago.
    const recent = this.#count - this.#firstCount
    const isRecent = nowMs - this.#nextDropMs < rememberedIntervals * this.#intervalMs
    this.#count = recent > 1 && isRecent ? recent : 1
    this.#firstCount = this.#count
    this.#nextDropMs = nowMs + this.#intervalMs / Math.sqrt(this.#count)
    return true
  }

  /** Returns whether all frames of the last interval waited longer than the target. */
  #isLate(nowMs: number, waitedMs: number, queuedBytes: number): boolean {
    if (waitedMs < this.#targetMs || queuedBytes <= frameBytes) this.#startMs = Infinity
    else if (this.#startMs === Infinity) this.#startMs = nowMs + this.#intervalMs
    return nowMs >= this.#startMs
  }
}
