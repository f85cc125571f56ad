/**
 * Queues delayed frames, ordered by due time, then by arrival. Frames that arrive in this order are in a ring, which is
 * cheaper than the heap for the others. The queue has no timer: the forwarding loop polls the next due time.
 */
import { FrameStore } from './frame-store.ts'

export class DelayQueue {
  readonly frames: FrameStore
  /** Indexed by a frame's first slot. */
  readonly #due: Float64Array
  readonly #order: Float64Array
  /** First slots of frames, a binary heap. */
  readonly #heap: Int32Array
  #size = 0
  readonly #ring: Int32Array
  #ringStart = 0
  #ringSize = 0
  #ringLastDueMs = 0
  #arrivals = 0

  /** Uses `frameStoreBytes(slots)` bytes of `memory` from `base` on. */
  constructor(memory: Uint8Array, base: number, slots: number) {
    this.frames = new FrameStore(memory, base, slots)
    this.#due = new Float64Array(slots)
    this.#order = new Float64Array(slots)
    this.#heap = new Int32Array(slots)
    this.#ring = new Int32Array(slots)
  }

  /** Due time of the next frame, ms; Infinity if the queue is empty. */
  get nextDueMs(): number {
    const slot = this.#first()
    return slot < 0 ? Infinity : (this.#due[slot] as number)
  }

  dueMs(slot: number): number {
    return this.#due[slot] as number
  }

  /** Queues a frame that is stored in {@link frames}. */
  push(dueMs: number, slot: number): void {
    this.#due[slot] = dueMs
    this.#order[slot] = this.#arrivals++
    if (this.#ringSize > 0 && dueMs < this.#ringLastDueMs) return this.#up(this.#size++, slot)
    this.#ring[(this.#ringStart + this.#ringSize++) % this.#ring.length] = slot
    this.#ringLastDueMs = dueMs
  }

  /** Removes the first frame if it is due by `nowMs`; returns its slot or -1. The caller releases the slot. */
  pop(nowMs: number): number {
    const slot = this.#first()
    if (slot < 0 || (this.#due[slot] as number) > nowMs) return -1
    if (this.#size > 0 && slot === this.#heap[0]) {
      const last = this.#heap[--this.#size] as number
      if (this.#size > 0) this.#down(last)
    } else {
      // An empty ring starts at the beginning again, so that light traffic touches few pages.
      this.#ringStart = --this.#ringSize === 0 ? 0 : (this.#ringStart + 1) % this.#ring.length
    }
    return slot
  }

  /** Returns the slot of the first frame, or -1. */
  #first(): number {
    const ofRing = this.#ringSize === 0 ? -1 : (this.#ring[this.#ringStart] as number)
    if (this.#size === 0) return ofRing
    const ofHeap = this.#heap[0] as number
    return ofRing >= 0 && this.#before(ofRing, ofHeap) ? ofRing : ofHeap
  }

  #before(left: number, right: number): boolean {
    const difference = (this.#due[left] as number) - (this.#due[right] as number)
    return (
      difference < 0 || (difference === 0 && (this.#order[left] as number) < (this.#order[right] as number))
    )
  }

  #up(from: number, slot: number): void {
    let at = from
    while (at > 0) {
      const parent = (at - 1) >> 1
      const other = this.#heap[parent] as number
      if (!this.#before(slot, other)) break
      this.#heap[at] = other
      at = parent
    }
    this.#heap[at] = slot
  }

  #down(slot: number): void {
    let at = 0
    for (;;) {
      let child = 2 * at + 1
      if (child >= this.#size) break
      if (
        child + 1 < this.#size &&
        this.#before(this.#heap[child + 1] as number, this.#heap[child] as number)
      ) {
        child++
      }
      const other = this.#heap[child] as number
      if (!this.#before(other, slot)) break
      this.#heap[at] = other
      at = child
    }
    this.#heap[at] = slot
  }
}
