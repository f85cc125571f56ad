/**
 * RED (Floyd and Jacobson, 1993): drops arriving frames with a probability that rises with the average length of the
 * queue. Its parameters follow from the limit, as tc-red(8) derives them.
 */
import { type Admission, Fifo, fullFrameBytes, type Limit, type QueueActions, type Waiting } from './fifo.ts'

/** The probability at the upper threshold. Above it, every frame is dropped or marked. */
const maxProbability = 0.02

export class Red extends Fifo {
  readonly #actions: QueueActions
  /** Whether the length is counted in bytes. All lengths below are in full frames. */
  readonly #countsBytes: boolean
  readonly #min: number
  readonly #max: number
  readonly #weight: number
  readonly #frameMs: number
  #average = 0
  #idleSinceMs: number | null = null
  /** Frames since the last signal, and the number that decides about the next. */
  #count = -1
  #drawn = 0

  constructor(limit: Limit, rateBps: number, actions: QueueActions) {
    super(limit)
    this.#actions = actions
    this.#countsBytes = limit.bytes < Infinity
    this.#max = Math.min(limit.frames, limit.bytes / fullFrameBytes) / 4
    this.#min = this.#max / 3
    this.#weight = weightFor(this.#min, (2 * this.#min + this.#max) / 3)
    this.#frameMs = (fullFrameBytes * 8_000) / rateBps
  }

  override admit(nowMs: number, bytes: number): Admission {
    const length = this.#countsBytes ? this.bytes / fullFrameBytes : this.frames
    if (this.#idleSinceMs === null) this.#average += this.#weight * (length - this.#average)
    else this.#average *= (1 - this.#weight) ** (Math.max(0, nowMs - this.#idleSinceMs) / this.#frameMs)
    // The queue stays idle if this frame is dropped.
    if (this.#idleSinceMs !== null) this.#idleSinceMs = nowMs
    if (super.admit(nowMs, bytes) === 'drop') return 'drop'
    return this.#signals() ? 'signal' : 'accept'
  }

  override push(frame: Waiting): void {
    this.#idleSinceMs = null
    super.push(frame)
  }

  override pop(nowMs: number): Waiting | null {
    const frame = this.shift()
    if (this.frames === 0) this.#idleSinceMs = nowMs
    return frame
  }

  /** Spaces the signals uniformly, from 1 to 1/probability frames apart. */
  #signals(): boolean {
    if (this.#average < this.#min || this.#average >= this.#max) {
      this.#count = -1
      return this.#average >= this.#max
    }
    const probability = (maxProbability * (this.#average - this.#min)) / (this.#max - this.#min)
    const isDue = ++this.#count > 0 && this.#count * probability >= this.#drawn
    if (isDue) this.#count = 0
    if (this.#count === 0) this.#drawn = this.#actions.random()
    return isDue
  }
}

/** Returns the largest weight 2⁻ⁿ with which a burst into an empty queue keeps the average below `min`. */
function weightFor(min: number, burst: number): number {
  let weight = 0.5
  while (weight > 2 ** -31 && burst + 1 - min > (1 - (1 - weight) ** burst) / weight) weight /= 2
  return weight
}
