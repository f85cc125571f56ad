/** A ring buffer of frames of any length. Each frame is contiguous. */
export class FrameQueue {
  readonly #memory: Uint8Array
  readonly #at: Uint32Array
  readonly #length: Uint32Array
  #first = 0
  #count = 0
  /** Offset after the newest frame. */
  #end = 0

  /** Uses the whole `memory` for at most `frames` frames. */
  constructor(memory: Uint8Array, frames: number) {
    this.#memory = memory
    this.#at = new Uint32Array(frames)
    this.#length = new Uint32Array(frames)
  }

  get count(): number {
    return this.#count
  }

  /** Offset of the oldest frame, and its length; meaningless while the queue is empty. */
  get at(): number {
    return this.#at[this.#first] as number
  }

  get length(): number {
    return this.#length[this.#first] as number
  }

  /** Appends a copy of [from, to) of `bytes`; returns false if there is no room. */
  push(bytes: Uint8Array, from: number, to: number): boolean {
    const length = to - from
    const at = this.#place(length)
    if (at < 0) return false
    this.#memory.set(bytes.subarray(from, to), at)
    const index = (this.#first + this.#count) % this.#at.length
    this.#at[index] = at
    this.#length[index] = length
    this.#count++
    // Align the next frame to 8 bytes, so that header fields of 16 and 32 bits can be read directly.
    this.#end = (at + length + 7) & ~7
    return true
  }

  /** Removes the oldest frame. */
  shift(): void {
    this.#first = (this.#first + 1) % this.#at.length
    this.#count--
  }

  clear(): void {
    this.#first = this.#count = 0
  }

  /** Returns the offset at which a frame of `length` bytes fits, or -1 if there is no room. */
  #place(length: number): number {
    const size = this.#memory.length
    // An empty queue starts at the beginning again, so that short queues touch few pages.
    if (this.#count === 0) return length <= size ? 0 : -1
    if (this.#count === this.#at.length) return -1
    if (this.#end > this.at) {
      if (this.#end + length <= size) return this.#end
      return length <= this.at ? 0 : -1
    }
    return this.#end + length <= this.at ? this.#end : -1
  }
}
