/**
 * Limits the time that a turn of the loop spends on frames for all ports of a vLAN. Each copy is a system call. Without a
 * limit, a broadcast storm on a large vLAN would delay unicast frames and heartbeats by seconds.
 */
import type { LanKey } from '#core/base/ids.ts'
import { dropReason } from '#frame/drops.ts'
import { isGroup, macHigh, macLow } from '#frame/ethernet.ts'
import { offloadHeaderBytes } from '#frame/offload.ts'
import { FairQueue } from '#frame/queues/fair-queue.ts'
import { type Buffers, floodedFrames } from '../base/buffers.ts'

/** A frame for fewer ports costs about as much as a unicast frame, and needs no limit. */
export const minFloodedPorts = 4
/** Time of a turn after which further frames wait for the next one. */
const budgetMs = 1

/** Sends the frame at `at` to all ports of a vLAN except `source`. */
export type Flood = (lan: LanKey, at: number, length: number, source: number) => void

export class FloodQueue {
  readonly #bytes: Uint8Array
  readonly #now: () => number
  readonly #flood: Flood
  readonly #queue: FairQueue
  /** The source of each waiting frame, by its slot. */
  readonly #sources = new Int32Array(floodedFrames)
  #spentMs = 0

  constructor({ memory, floodedAt, drops }: Buffers, now: () => number, flood: Flood) {
    this.#bytes = memory.bytes
    this.#now = now
    this.#flood = flood
    this.#queue = new FairQueue(memory.bytes, memory.view, floodedAt, floodedFrames, () =>
      drops.add(dropReason['flood-queue'])
    )
  }

  /** -Infinity while frames wait. */
  get deadlineMs(): number {
    return this.#queue.count > 0 ? -Infinity : Infinity
  }

  /**
   * Floods a frame, or queues a copy. Multicast groups take turns, and so do the senders of each. Otherwise an ARP request
   * would wait for the IPv6 announcements of all machines that have just started.
   */
  send(lan: LanKey, at: number, length: number, source: number): void {
    if (this.#queue.count === 0 && this.#spentMs < budgetMs) return this.#sendNow(lan, at, length, source)
    const group = isGroup(macHigh(this.#bytes, at)) ? macLow(this.#bytes, at) : 0
    const sender = macLow(this.#bytes, at + 6)
    const start = at - offloadHeaderBytes
    const slot = this.#queue.push(this.#now(), group, lan, start, length + offloadHeaderBytes, sender)
    if (slot >= 0) this.#sources[slot] = source
  }

  /** Floods waiting frames for the rest of this turn's time. */
  endTurn(): void {
    const { frames } = this.#queue
    while (this.#queue.count > 0 && this.#spentMs < budgetMs) {
      const slot = this.#queue.pop(this.#now())
      if (slot < 0) break
      const lan = (frames.target(slot) >>> 0) as LanKey
      const at = frames.offset(slot) + offloadHeaderBytes
      this.#sendNow(lan, at, frames.length(slot) - offloadHeaderBytes, this.#sources[slot] as number)
      frames.release(slot)
    }
    this.#spentMs = 0
  }

  #sendNow(lan: LanKey, at: number, length: number, source: number): void {
    const beganMs = this.#now()
    this.#flood(lan, at, length, source)
    this.#spentMs += this.#now() - beganMs
  }
}
