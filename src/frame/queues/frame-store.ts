/**
 * Stores frames in slots of one memory. A long frame takes several slots. Its first slot identifies it.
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
  readonly #memory: Uint8Array
  readonly #base: number
  /** Area in which a frame of several slots is assembled. */
  readonly #whole: number
  readonly #free: Int32Array
  #freeCount: number
  /** Next slot of the same frame, -1 for none. */
  readonly #next: Int32Array
  readonly #length: Int32Array
  readonly #target: Int32Array

  /** Uses {@link frameStoreBytes} bytes of `memory` from `base` on. */
  constructor(memory: Uint8Array, base: number, slots: number) {
    this.#memory = memory
    this.#base = base
    this.#whole = base + slots * frameSlotBytes
    this.#free = Int32Array.from({ length: slots }, (_, slot) => slot)
    this.#freeCount = slots
    this.#next = new Int32Array(slots)
    this.#length = new Int32Array(slots)
    this.#target = new Int32Array(slots)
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
    let slot = -1
    for (let end = length; end > 0;) {
      const from = Math.floor((end - 1) / frameSlotBytes) * frameSlotBytes
      const next = slot
      slot = this.#free[--this.#freeCount] as number
      this.#next[slot] = next
      this.#memory.copyWithin(this.#base + slot * frameSlotBytes, at + from, at + end)
      end = from
    }
    this.#length[slot] = length
    this.#target[slot] = target
    return slot
  }

  /** Returns the offset of a frame. Its bytes are valid until the next call, or until {@link release}. */
  offset(slot: number): number {
    if ((this.#next[slot] as number) < 0) return this.#base + slot * frameSlotBytes
    let to = this.#whole
    for (let part = slot; part >= 0; part = this.#next[part] as number) {
      const from = this.#base + part * frameSlotBytes
      this.#memory.copyWithin(to, from, from + frameSlotBytes)
      to += frameSlotBytes
    }
    return this.#whole
  }

  /** Returns the offset of the first {@link frameSlotBytes} of a frame, which can be changed in place. */
  head(slot: number): number {
    return this.#base + slot * frameSlotBytes
  }

  /** Inverts one bit of a frame. */
  flip(slot: number, bit: number): void {
    let [part, byte] = [slot, bit >>> 3]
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

  /** Frees the slots of a frame. */
  release(slot: number): void {
    for (let part = slot; part >= 0; part = this.#next[part] as number) this.#free[this.#freeCount++] = part
  }
}
