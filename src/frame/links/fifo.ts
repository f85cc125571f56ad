/** The contract of queue disciplines, and the plain queue on which they build. */

/** Bytes of a full frame, by which limits in frames and in bytes are compared. */
export const fullFrameBytes = 1_514

/** The value of `segment` for a frame that is stored by itself. */
export const wholeFrame = -1

/** A stored frame that waits for its transmission, with the decisions that were drawn for it. */
export class Waiting {
  slot = -1
  /** Slot of its duplicate, or -1. */
  twin = -1
  bytes = 0
  sinceMs = 0
  /** Deviation from the delay; null: the frame skips the delay. */
  jitterMs: number | null = 0
  /** Its number among the segments of the long frame in `slot`, or {@link wholeFrame}. */
  segment: number = wholeFrame
  /** Bytes of the later segments of that long frame. */
  followingBytes = 0
  /** Whether this segment has an ECN mark. The stored headers belong to all segments. */
  isMarked = false
  next: Waiting | null = null
}

export interface Limit {
  readonly frames: number
  readonly bytes: number
}

/** What a discipline can do with frames. */
export interface QueueActions {
  /** Marks a frame with ECN. Returns false if the link or the frame does not allow that. */
  mark(frame: Waiting): boolean
  drop(frame: Waiting): void
  /** Returns a hash of the frame's addresses and ports. */
  flowOf(frame: Waiting): number
  random(): number
}

/** `signal`: the frame is marked if possible, and otherwise dropped. */
export type Admission = 'accept' | 'signal' | 'drop'

export interface Discipline {
  /** Number and size of the waiting frames. */
  readonly frames: number
  readonly bytes: number
  /** Decides about an arriving frame before it is stored. */
  admit(nowMs: number, bytes: number): Admission
  push(frame: Waiting): void
  /** Removes the frame whose transmission starts now; null: there is none. */
  pop(nowMs: number): Waiting | null
  /** Removes all frames without any decision, oldest first. */
  drain(): Waiting[]
}

export class FrameList {
  frames = 0
  bytes = 0
  #first: Waiting | null = null
  #last: Waiting | null = null

  push(frame: Waiting): void {
    frame.next = null
    if (this.#last === null) this.#first = frame
    else this.#last.next = frame
    this.#last = frame
    this.frames++
    this.bytes += frame.bytes
  }

  shift(): Waiting | null {
    const frame = this.#first
    if (frame === null) return null
    this.#first = frame.next
    if (this.#first === null) this.#last = null
    this.frames--
    this.bytes -= frame.bytes
    return frame
  }

  drain(): Waiting[] {
    return Array.from({ length: this.frames }, () => this.shift() as Waiting)
  }
}

/** A queue that drops arriving frames while it is full. An empty queue accepts a frame of any size. */
export class Fifo extends FrameList implements Discipline {
  readonly #limit: Limit

  constructor(limit: Limit) {
    super()
    this.#limit = limit
  }

  admit(_nowMs: number, bytes: number): Admission {
    const isFull = this.frames >= this.#limit.frames || this.bytes + bytes > this.#limit.bytes
    return isFull && this.frames > 0 ? 'drop' : 'accept'
  }

  pop(_nowMs: number): Waiting | null {
    return this.shift()
  }
}
