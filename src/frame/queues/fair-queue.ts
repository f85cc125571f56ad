/**
 * A queue that is fair and keeps delays short (FQ-CoDel, RFC 8290). The sources, which are machines and other hosts,
 * take turns, and so do the flows of each source. A source or flow that had no frames goes first, so a ping or a
 * keystroke does not wait for a transfer. CoDel limits the delay of each flow.
 */
import { Codel } from './codel.ts'
import { flowOf } from './flow.ts'
import { FrameStore } from './frame-store.ts'
import { longestOf, type Member, Rotation } from './rotation.ts'
import { offloadHeaderBytes } from '../offload.ts'

export class FairQueue {
  readonly frames: FrameStore
  readonly #view: DataView
  readonly #dropped: () => void
  /** Time at which a frame was queued, by its slot. */
  readonly #sinceMs: Float64Array
  readonly #sources = new Map<number, Source>()
  readonly #rotation = new Rotation<Source>(({ id }) => this.#sources.delete(id))
  /** Number of queued frames. */
  count = 0

  /** Uses `frameStoreBytes(slots)` bytes of `memory` from `base` on. Calls `dropped` for each dropped frame. */
  constructor(memory: Uint8Array, view: DataView, base: number, slots: number, dropped: () => void) {
    this.frames = new FrameStore(memory, base, slots)
    this.#view = view
    this.#sinceMs = new Float64Array(slots)
    this.#dropped = dropped
  }

  /**
   * Queues a copy of the frame whose offload header is at `at`. `target` is a number that the caller can read back. If
   * there is no room, drops frames of the longest flow. Returns the slot of the frame, or -1 if it was dropped.
   */
  push(
    nowMs: number,
    source: number,
    target: number,
    at: number,
    length: number,
    hash: number = flowOf(this.#view, at + offloadHeaderBytes, length - offloadHeaderBytes)
  ): number {
    const from = this.#sourceOf(source)
    const flow = from.flowOf(hash)
    while (!this.frames.hasRoom(length)) {
      const longest = longestOf(this.#sources.values())
      const other = longestOf(longest.flows.values())
      if (other === flow || other.bytes === 0) {
        this.#dropped()
        return -1
      }
      this.#drop(longest, other)
    }
    const slot = this.frames.add(target, at, length)
    this.#sinceMs[slot] = nowMs
    this.count++
    flow.slots.push(slot)
    flow.bytes += length
    from.bytes += length
    return slot
  }

  /** Removes the next frame and returns its slot, or -1 if the queue is empty. The caller releases the slot. */
  pop(nowMs: number): number {
    for (;;) {
      const source = this.#rotation.next()
      if (source === null) return -1
      const flow = source.rotation.next()
      if (flow === null) continue
      const slot = flow.slots[0] as number
      const length = this.frames.length(slot)
      if (flow.codel.drops(nowMs, nowMs - (this.#sinceMs[slot] as number), flow.bytes - length)) {
        this.#drop(source, flow)
        continue
      }
      this.#remove(source, flow)
      source.credit -= length
      flow.credit -= length
      return slot
    }
  }

  #sourceOf(id: number): Source {
    let source = this.#sources.get(id)
    if (source === undefined) {
      source = new Source(id)
      this.#sources.set(id, source)
      this.#rotation.add(source)
    }
    return source
  }

  #drop(source: Source, flow: Flow): void {
    this.frames.release(this.#remove(source, flow))
    this.#dropped()
  }

  #remove(source: Source, flow: Flow): number {
    const slot = flow.slots.shift() as number
    const length = this.frames.length(slot)
    flow.bytes -= length
    source.bytes -= length
    this.count--
    return slot
  }
}

class Flow implements Member {
  readonly hash: number
  credit = 0
  bytes = 0
  /** Its frames, in their order. */
  readonly slots: number[] = []
  readonly codel: Codel = new Codel()

  constructor(hash: number) {
    this.hash = hash
  }
}

class Source implements Member {
  readonly id: number
  credit = 0
  bytes = 0
  readonly flows = new Map<number, Flow>()
  readonly rotation = new Rotation<Flow>(({ hash }) => this.flows.delete(hash))

  constructor(id: number) {
    this.id = id
  }

  flowOf(hash: number): Flow {
    let flow = this.flows.get(hash)
    if (flow === undefined) {
      flow = new Flow(hash)
      this.flows.set(hash, flow)
      this.rotation.add(flow)
    }
    return flow
  }
}
