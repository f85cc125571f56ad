/**
 * Queues the frames to other hosts while the uplink is busy. The kernel's queues get only as many datagrams as the
 * uplink sends in a few milliseconds, because only this queue is fair and keeps delays short.
 */
import { dropReason } from '#frame/drops.ts'
import { FairQueue } from '#frame/queues/fair-queue.ts'
import { hasSegments } from '#frame/offload.ts'
import { unsentBytes } from '#syscalls/sockets/udp.ts'
import { type Buffers, waitingFrames } from '../base/buffers.ts'
import { UplinkLimit } from './uplink-limit.ts'

/** Bits of a tag, with those of a forwarding thread above it. The other bits are the number of a trunk. */
const tagBits = 20
/** Maximum share of the limit for one frame. Longer frames are divided, so that no other frame waits for long. */
const maxFrameShare = 1 / 4

export class UplinkQueue {
  nowMs = 0
  readonly #fd: number
  readonly #buffers: Buffers
  readonly #queue: FairQueue
  readonly #limit = new UplinkLimit()
  /** Bytes that the device's queue can still take, null before they are measured. */
  #roomBytes: number | null = null
  /** Time of the last measurement. */
  #measuredMs = 0
  /** Bytes in the device's queue at the end of that turn if it left frames waiting, otherwise null. */
  #remainingBytes: number | null = null

  constructor(fd: number, buffers: Buffers) {
    const { memory, waitingAt, drops } = buffers
    this.#fd = fd
    this.#buffers = buffers
    this.#queue = new FairQueue(memory.bytes, memory.view, waitingAt, waitingFrames, () =>
      drops.add(dropReason['uplink-busy'])
    )
  }

  /** Whether frames wait: call {@link release} again soon. */
  get isWaiting(): boolean {
    return this.#queue.count > 0
  }

  /** Returns whether the device's queue has room for a frame. While others wait, no frame may overtake them. */
  hasRoom(length: number): boolean {
    return !this.isWaiting && length <= this.#room()
  }

  /** Counts bytes that are sent. */
  take(length: number): void {
    this.#roomBytes = this.#room() - length
  }

  /** Queues a copy of the frame whose offload header is at `start`, for {@link release}. */
  push(source: number, trunk: number, tag: number, start: number, length: number): void {
    const target = (trunk << tagBits) | tag
    const { memory, splitter } = this.#buffers
    if (!hasSegments(memory.bytes, start) || length <= maxFrameShare * this.#limit.bytes)
      return void this.#queue.push(this.nowMs, source, target, start, length)
    splitter.start(start, length)
    while (splitter.next()) this.#queue.push(this.nowMs, source, target, splitter.at, splitter.length)
  }

  /** Calls `send` for each frame that need not wait any longer. */
  release(send: (trunk: number, tag: number, start: number, length: number) => void): void {
    const { frames } = this.#queue
    while (this.isWaiting && this.#room() > 0) {
      const slot = this.#queue.pop(this.nowMs)
      if (slot < 0) return
      const target = frames.target(slot)
      send(target >>> tagBits, target & ((1 << tagBits) - 1), frames.offset(slot), frames.length(slot))
      frames.release(slot)
    }
  }

  /** Measures the room again, because datagrams were sent. */
  remeasure(): void {
    this.#roomBytes = null
  }

  /** Ends a turn of the loop. */
  endTurn(): void {
    this.#remainingBytes = this.isWaiting ? unsentBytes(this.#fd) : null
  }

  #room(): number {
    if (this.#roomBytes !== null) return this.#roomBytes
    const unsent = unsentBytes(this.#fd)
    const elapsedMs = this.nowMs - this.#measuredMs
    if (this.#remainingBytes === null) this.#limit.recover(elapsedMs)
    else this.#limit.update(this.#remainingBytes, unsent, elapsedMs)
    this.#remainingBytes = null
    this.#measuredMs = this.nowMs
    this.#roomBytes = this.#limit.bytes - unsent
    return this.#roomBytes
  }
}
