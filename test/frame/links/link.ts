/** One direction of a link in virtual time, with real frames. */
import { onesComplement } from '#frame/checksum.ts'
import { DropCounters } from '#frame/drops.ts'
import { BurstStore } from '#frame/links/burst-store.ts'
import { LinkDirection } from '#frame/links/direction.ts'
import { type LinkImpairment, noImpairment } from '#frame/links/settings.ts'
import { FrameSplitter, offloadHeaderBytes, splitAreaBytes } from '#frame/offload.ts'
import { DelayQueue } from '#frame/queues/delay-queue.ts'
import { frameStoreBytes } from '#frame/queues/frame-store.ts'

export interface FrameOptions {
  readonly bytes?: number
  readonly port?: number
  readonly protocol?: number
  /** The ECN field. */
  readonly ecn?: number
}

export interface Arrival {
  /** Number of the frame, in the order of sending. */
  readonly id: number
  readonly sentMs: number
  readonly atMs: number
  readonly bytes: number
  readonly port: number
  readonly isMarked: boolean
}

const slots = 4_200
const splitAt = splitAreaBytes
const burstAt = 2 * splitAreaBytes
const storeAt = 3 * splitAreaBytes
const ip = 14
const idAt = ip + 28
/** All links of a test use the same memory, one after the other. */
const bytes = new Uint8Array(storeAt + frameStoreBytes(slots))
const view = new DataView(bytes.buffer)

export class TestLink {
  readonly drops: DropCounters = new DropCounters()
  readonly arrivals: Arrival[] = []
  readonly direction: LinkDirection
  /** Gets the bytes of each frame that arrives. */
  onFrame: ((frame: Uint8Array) => void) | null = null
  readonly #delayed = new DelayQueue(bytes, storeAt, slots)
  readonly #sentMs: number[] = []

  constructor(settings: Partial<LinkImpairment>, seed = 1) {
    let state = seed
    const random = (): number => (state = (state * 48_271) % 0x7fff_ffff) / 0x7fff_ffff
    const splitter = new FrameSplitter(bytes, view, splitAt)
    const bursts = new BurstStore(view, this.#delayed.frames, splitter, burstAt)
    const environment = { memory: { bytes, view }, delayed: this.#delayed, bursts, splitter, random }
    this.direction = new LinkDirection(environment, 0, (reason) => this.drops.add(reason))
    this.set(settings, 0)
  }

  set(settings: Partial<LinkImpairment>, nowMs: number): void {
    this.direction.set({ ...noImpairment, ...settings }, nowMs)
  }

  /** Sends an IPv4 packet, and returns the frame as it is afterwards. */
  send(
    nowMs: number,
    { bytes: length = 1_000, port = 1, protocol = 17, ecn = 0 }: FrameOptions = {}
  ): Uint8Array {
    this.run(nowMs)
    const frame = offloadHeaderBytes
    bytes.fill(0, 0, frame + length)
    view.setUint16(frame + 12, 0x0800)
    view.setUint16(frame + ip, 0x4500 | ecn)
    view.setUint16(frame + ip + 4, this.#sentMs.length)
    view.setUint8(frame + ip + 9, protocol)
    view.setUint16(frame + ip + 10, onesComplement(bytes, frame + ip, frame + ip + 20))
    view.setUint16(frame + ip + 20, port)
    view.setUint32(frame + idAt, this.#sentMs.push(nowMs) - 1)
    if (this.direction.send(nowMs, 0, frame + length)) this.#arrive(nowMs, 0, frame + length)
    return bytes.subarray(frame, frame + length)
  }

  /** Sends frames at equal intervals from time 0 on, and returns all arrivals. */
  stream(count: number, everyMs: number, options?: FrameOptions): Arrival[] {
    for (let index = 0; index < count; index++) this.send(index * everyMs, options)
    return this.run()
  }

  /** Wakes up at each deadline until a time, as the forwarder does. */
  run(untilMs: number = Number.MAX_VALUE): Arrival[] {
    const { frames } = this.#delayed
    for (;;) {
      const nowMs = Math.min(this.direction.deadlineMs, this.#delayed.nextDueMs)
      if (nowMs > untilMs) return this.arrivals
      this.direction.advance(nowMs)
      for (let slot = this.#delayed.pop(nowMs); slot >= 0; slot = this.#delayed.pop(nowMs)) {
        this.#arrive(nowMs, frames.offset(slot), frames.length(slot))
        frames.release(slot)
      }
    }
  }

  /** Whether all memory for frames is free. */
  get holdsNothing(): boolean {
    const { frames } = this.#delayed
    return Array.from({ length: slots }, () => frames.add(0, 0, 1)).every((slot) => slot >= 0)
  }

  #arrive(atMs: number, at: number, length: number): void {
    const frame = at + offloadHeaderBytes
    const id = view.getUint32(frame + idAt)
    this.onFrame?.(bytes.subarray(frame, at + length))
    this.arrivals.push({
      id,
      sentMs: this.#sentMs[id] ?? NaN,
      atMs,
      bytes: length - offloadHeaderBytes,
      port: view.getUint16(frame + ip + 20),
      isMarked: (view.getUint8(frame + ip + 1) & 3) === 3
    })
  }
}

export function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

export function delayOf({ atMs, sentMs }: Arrival): number {
  return atMs - sentMs
}

export function timesOf(arrivals: readonly Arrival[]): number[] {
  return arrivals.map(({ atMs }) => atMs)
}
