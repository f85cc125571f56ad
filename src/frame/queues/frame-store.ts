/**
 * Stores frames in slots of one memory. A long frame takes several slots. Its first slot identifies it. A frame
 * gets the lowest free slots, so that the end of the memory stays unused while there are few frames.
 */
import { maxFrameBytes } from '../ethernet.ts'
import { offloadHeaderBytes } from '../offload.ts'

export const frameSlotBytes = 2048
/** Longest frame, with its headroom. */
const longestBytes = offloadHeaderBytes + maxFrameBytes

/** Returns the bytes that a store of `slots` slots needs, including the area that assembles a frame of several slots. */
export function frameStoreBytes(slots: number): number {
  return (slots + Math.ceil(longestBytes / frameSlotBytes)) * frameSlotBytes
}

export class FrameStore {
  /** No slot from this one on was in use since {@link resetUsedEnd}. */
  usedEnd = 0
  readonly slots: number
  readonly #memory: Uint8Array
  readonly #base: number
  /** Area in which a frame of several slots is assembled. */
  readonly #whole: number
  /** One bit for each slot, set while the slot is in use. */
  readonly #used: Int32Array
  /** All words of `#used` before this one are full. */
  #firstFreeWord = 0
  #freeCount: number
  /** Next slot of the same frame, -1 for none. */
  readonly #next: Int32Array
  readonly #length: Int32Array
  readonly #target: Int32Array
  readonly #holds: Uint16Array

  /** Uses {@link frameStoreBytes} bytes of `memory` from `base` on. */
  constructor(memory: Uint8Array, base: number, slots: number) {
    this.slots = slots
    this.#memory = memory
    this.#base = base
    this.#whole = base + slots * frameSlotBytes
    this.#used = new Int32Array(Math.ceil(slots / 32))
    this.#freeCount = slots
    this.#next = new Int32Array(slots)
    this.#length = new Int32Array(slots)
    this.#target = new Int32Array(slots)
    this.#holds = new Uint16Array(slots)
  }

  /** Returns whether {@link add} accepts a frame of `length` bytes. */
  hasRoom(length: number): boolean {
    return length <= this.#freeCount * frameSlotBytes && length <= longestBytes
  }

  /**
   * Stores a copy of the `length` bytes at `at`. `target` is a number that the caller can read back. Returns the
   * frame's first slot, or -1 if there is no room.
   */
  add(target: number, at: number, length: number): number {
    if (!this.hasRoom(length)) return -1
    const slot = this.#takeSlot()
    // Slots that follow each other in memory are filled with one copy.
    let runStart = slot
    let last = slot
    let from = at
    for (let end = at + frameSlotBytes; end < at + length; end += frameSlotBytes) {
      const next = this.#takeSlot()
      this.#next[last] = next
      if (next !== last + 1) {
        this.#memory.copyWithin(this.head(runStart), from, end)
        runStart = next
        from = end
      }
      last = next
    }
    this.#memory.copyWithin(this.head(runStart), from, at + length)
    this.#next[last] = -1
    this.#length[slot] = length
    this.#target[slot] = target
    this.#holds[slot] = 1
    return slot
  }

  /** Returns the offset of a frame. Its bytes are valid until the next call, or until {@link release}. */
  offset(slot: number): number {
    let last = slot
    while (this.#next[last] === last + 1) last++
    if ((this.#next[last] as number) < 0) return this.head(slot)
    this.copy(slot, 0, this.length(slot), this.#whole)
    return this.#whole
  }

  /** Copies the bytes [from, to) of a frame to the offset `at`. */
  copy(slot: number, from: number, to: number, at: number): void {
    let part = slot
    for (let start = 0; start < to; part = this.#next[part] as number) {
      // Byte `i` of the frame is at `base + i` while its slots follow each other.
      const base = this.head(part) - start
      let end = start + frameSlotBytes
      for (; end < to && this.#next[part] === part + 1; part++) end += frameSlotBytes
      const first = Math.max(start, from)
      if (first < end) this.#memory.copyWithin(at + first - from, base + first, base + Math.min(end, to))
      start = end
    }
  }

  /** Returns the offset of the first {@link frameSlotBytes} of a frame, which can be changed in place. */
  head(slot: number): number {
    return this.#base + slot * frameSlotBytes
  }

  /** Inverts one bit of a frame. */
  flip(slot: number, bit: number): void {
    let part = slot
    let byte = bit >>> 3
    for (; byte >= frameSlotBytes; byte -= frameSlotBytes) part = this.#next[part] as number
    const at = this.head(part) + byte
    this.#memory[at] = (this.#memory[at] as number) ^ (1 << (bit & 7))
  }

  length(slot: number): number {
    return this.#length[slot] as number
  }

  target(slot: number): number {
    return this.#target[slot] as number
  }

  /** Keeps a frame until one more {@link release}. */
  hold(slot: number): void {
    this.#holds[slot] = (this.#holds[slot] as number) + 1
  }

  /** Frees the slots of a frame, unless it is still held. */
  release(slot: number): void {
    const holds = (this.#holds[slot] as number) - 1
    this.#holds[slot] = holds
    if (holds > 0) return
    for (let part = slot; part >= 0; part = this.#next[part] as number) {
      const word = part >>> 5
      this.#used[word] = (this.#used[word] as number) & ~(1 << (part & 31))
      if (word < this.#firstFreeWord) this.#firstFreeWord = word
      this.#freeCount++
    }
  }

  /** Lowers {@link usedEnd} to the slots that are in use now. */
  resetUsedEnd(): void {
    let words = Math.ceil(this.usedEnd / 32)
    while (words > 0 && this.#used[words - 1] === 0) words--
    this.usedEnd = words === 0 ? 0 : words * 32 - Math.clz32(this.#used[words - 1] as number)
  }

  #takeSlot(): number {
    const used = this.#used
    let word = this.#firstFreeWord
    while (used[word] === -1) word++
    this.#firstFreeWord = word
    const bits = used[word] as number
    const lowestFreeBit = ~bits & (bits + 1)
    used[word] = bits | lowestFreeBit
    this.#freeCount--
    const slot = word * 32 + 31 - Math.clz32(lowestFreeBit)
    if (slot >= this.usedEnd) this.usedEnd = slot + 1
    return slot
  }
}
