/** Returns the memory of waiting and delayed frames to the kernel once the links need less of it. */
import { frameSlotBytes, type FrameStore } from '#frame/queues/frame-store.ts'
import { discardPages, type NativeMemory } from '#syscalls/libc.ts'

/** Memory stays for at least this long after its last use, because each new page costs a fault. */
const intervalMs = 1_000
/** Slots that always stay, so that light traffic needs no timer. */
const keptSlots = 256
/** Most slots for one call of the kernel, during which no frame moves. */
const maxReturnedSlots = 8_192

export class LinkMemory {
  /** Time of the next step of {@link trim}; Infinity: there is nothing to return. */
  deadlineMs = Infinity
  readonly #memory: NativeMemory
  readonly #frames: FrameStore
  /** Slots from this one on have no memory. */
  #end = 0

  constructor(memory: NativeMemory, frames: FrameStore) {
    this.#memory = memory
    this.#frames = frames
  }

  /** Call this in each turn of the loop. */
  trim(nowMs: number): void {
    const frames = this.#frames
    if (this.deadlineMs === Infinity && frames.usedEnd > keptSlots) this.deadlineMs = nowMs + intervalMs
    if (nowMs < this.deadlineMs) return
    const end = Math.max(frames.usedEnd, keptSlots, this.#end - maxReturnedSlots)
    if (end < this.#end) discardPages(this.#memory, frames.head(end), (this.#end - end) * frameSlotBytes)
    this.#end = end
    frames.resetUsedEnd()
    this.deadlineMs = end > keptSlots ? nowMs + intervalMs : Infinity
  }
}
