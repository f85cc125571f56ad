/**
 * Unpacks the datagrams of packer.ts, which may arrive late, reordered or never. Whole frames are delivered at once. A
 * part of a frame is kept until the datagram with the rest arrives. If a datagram is lost, only frames with bytes in
 * that datagram are lost. Frames never wait for other frames, so reordered frames stay reordered.
 */
import { type DropCounters, dropReason } from '../drops.ts'
import { ethernetHeaderBytes, maxFrameBytes } from '../ethernet.ts'
import { checkOffload, offloadHeaderBytes } from '../offload.ts'
import { dataHeaderBytes, frameHeaderBytes, frameKind, frameKindBits, noFrameStart } from './packer.ts'

/** Number of the newest datagrams of one trunk from which parts of frames can be kept. */
export const reorderWindow = 128

/** Longest frame in the stream, without its frame header. */
const longestBytes = offloadHeaderBytes + maxFrameBytes

/**
 * Receives whole frames at `at`, each after its offload header. The bits above the tag are those above the frame's kind
 * (packer.ts).
 */
export interface FrameSink {
  frame(tag: number, at: number, length: number): void
}

/** Keeps datagrams with incomplete frames, for all trunks of a worker. A full pool drops the oldest datagram. */
export class FragmentPool {
  readonly slotBytes: number
  readonly #base: number
  readonly #owner: (Unpacker | null)[]
  #next = 0

  /** Uses `slots` slots from `base` on, each for the stream bytes of one datagram. */
  constructor(base: number, slots: number, slotBytes: number) {
    this.#base = base
    this.slotBytes = slotBytes
    this.#owner = Array.from({ length: slots }, () => null)
  }

  at(slot: number): number {
    return this.#base + slot * this.slotBytes
  }

  take(owner: Unpacker): number {
    const slot = this.#next
    this.#next = (slot + 1) % this.#owner.length
    this.#owner[slot]?.evict(slot)
    this.#owner[slot] = owner
    return slot
  }

  release(slot: number): void {
    this.#owner[slot] = null
  }
}

export class Unpacker {
  readonly #memory: Uint8Array
  readonly #view: DataView
  readonly #pool: FragmentPool
  readonly #sink: FrameSink
  readonly #drops: DropCounters
  /** Area in which a frame is assembled: room for the offload header of a plain frame, its header and the frame. */
  readonly #assembly: number
  /**
   * Kept datagrams, indexed by seq modulo the window: slot in the pool (-1: none), seq, bytes that end an earlier frame
   * (`head`), start of an incomplete frame (`tail`, -1: none), and length of the stream bytes.
   */
  readonly #slot = new Int32Array(reorderWindow).fill(-1)
  readonly #seq = new Uint32Array(reorderWindow)
  readonly #head = new Int32Array(reorderWindow)
  readonly #tail = new Int32Array(reorderWindow)
  readonly #length = new Int32Array(reorderWindow)
  /** The seq after the highest that arrived; -1 before the first. */
  #expected = -1
  /**
   * `received` counts the datagrams that arrived, `missing` those with a lower seq than the highest that did not
   * arrive.
   */
  received = 0
  missing = 0
  /**
   * State of a long frame whose datagrams arrive in order: the next seq (-1: no such frame), and the bytes still
   * missing.
   */
  #continuesAt = -1
  #continuesFor = 0

  /** `assembly` is the offset of {@link assemblyBytes} bytes that several trunks may share. */
  constructor(
    memory: Uint8Array,
    view: DataView,
    pool: FragmentPool,
    assembly: number,
    sink: FrameSink,
    drops: DropCounters
  ) {
    this.#drops = drops
    this.#memory = memory
    this.#view = view
    this.#pool = pool
    this.#assembly = assembly
    this.#sink = sink
  }

  /** Unpacks the plaintext of an authentic data datagram; overwrites it and up to 16 bytes before `at`. */
  accept(at: number, length: number): void {
    const stream = at + dataHeaderBytes
    const bytes = length - dataHeaderBytes
    if (bytes <= 0 || bytes > this.#pool.slotBytes) return this.#reject()
    const seq = this.#view.getUint32(at)
    this.received++
    if (seq === this.#expected) this.#expected = (seq + 1) >>> 0
    else this.#countMissing(seq)
    const first = this.#view.getUint16(at + 4)
    if (first !== noFrameStart && first >= bytes) return this.#reject()
    const head = first === noFrameStart ? bytes : first
    const tail = first === noFrameStart ? -1 : this.#tailStart(stream + first, stream + bytes) - stream
    const broken = tail < -1
    const unfinished = tail >= 0 && tail < bytes
    // Keep the parts first: delivering a frame overwrites the bytes before it.
    if (head > 0 || unfinished) this.#keep(seq, stream, bytes, head, unfinished ? tail : -1)
    // Deliver in the order of the stream.
    if (head > 0 && !this.#isContinued(seq, head)) this.#finish(seq)
    if (first !== noFrameStart && !broken) this.#deliver(stream + first, stream + (unfinished ? tail : bytes))
    if (unfinished && !this.#startsLong(seq, stream + tail, bytes - tail)) this.#assemble(seq)
  }

  /**
   * Begins to track a frame that continues in the next datagram; its first `bytes` bytes are at `at`. Returns false if
   * it cannot be tracked: its header is incomplete, or a later datagram has arrived already.
   */
  #startsLong(seq: number, at: number, bytes: number): boolean {
    this.#continuesAt = -1
    if (bytes < frameHeaderBytes || this.#expected !== (seq + 1) >>> 0) return false
    this.#continuesAt = this.#expected
    this.#continuesFor = frameHeaderBytes + (this.#view.getUint32(at) & 0xffffff) - bytes
    return true
  }

  /**
   * Returns whether the frame that continues in datagram `seq` also continues after it, so that the frame is still
   * incomplete. Without this check, every datagram of a long frame would try to assemble the frame.
   */
  #isContinued(seq: number, head: number): boolean {
    const isNext = seq === this.#continuesAt
    this.#continuesAt = -1
    this.#continuesFor -= head
    if (!isNext || this.#continuesFor <= 0) return false
    this.#continuesAt = (seq + 1) >>> 0
    return true
  }

  /** Drops the datagram in a slot, because the pool reuses the slot. */
  evict(slot: number): void {
    const index = this.#slot.indexOf(slot)
    if (index >= 0) this.#slot[index] = -1
  }

  /** Releases all slots of the pool. */
  close(): void {
    for (let index = 0; index < reorderWindow; index++) this.#drop(index)
    this.#expected = -1
    this.received = this.missing = 0
  }

  /**
   * Returns the start of the frame that continues after `end`, or `end` if there is none. Returns a large negative
   * number for an invalid header.
   */
  #tailStart(from: number, end: number): number {
    let at = from
    while (end - at >= frameHeaderBytes) {
      const kind = this.#memory[at] as number
      if (kind === frameKind.padding) return end
      const length = this.#frameLength(at)
      if (length < 0) {
        this.#reject()
        return -0x40000000
      }
      if (end - at - frameHeaderBytes < length) return at
      at += frameHeaderBytes + length
    }
    return at
  }

  /** Returns the frame length in the header at `at`; -1 for an invalid header. */
  #frameLength(at: number): number {
    const word = this.#view.getUint32(at)
    const length = word & 0xffffff
    const kind = (word >>> 24) & frameKindBits
    if (kind !== frameKind.plain && kind !== frameKind.offload) return -1
    const bytes = kind === frameKind.plain ? length : length - offloadHeaderBytes
    return bytes >= ethernetHeaderBytes && bytes <= maxFrameBytes ? length : -1
  }

  /** Delivers the whole frames between `from` and `end`, whose headers are checked already. */
  #deliver(from: number, end: number): void {
    let at = from
    while (end - at >= frameHeaderBytes && this.#memory[at] !== frameKind.padding) {
      const length = this.#view.getUint32(at) & 0xffffff
      this.#deliverFrame(at, length)
      at += frameHeaderBytes + length
    }
  }

  /** Delivers the frame whose header in the stream is at `at`; overwrites up to 6 bytes before. */
  #deliverFrame(at: number, length: number): void {
    const kind = this.#memory[at] as number
    const tag = ((kind >>> 4) << 16) | this.#view.getUint16(at + 4)
    const start = at + frameHeaderBytes
    if ((kind & frameKindBits) === frameKind.plain) {
      this.#memory.fill(0, start - offloadHeaderBytes, start)
      this.#sink.frame(tag, start, length)
    } else if (checkOffload(this.#memory, this.#view, start, length)) {
      this.#sink.frame(tag, start + offloadHeaderBytes, length - offloadHeaderBytes)
    } else this.#reject()
  }

  #keep(seq: number, stream: number, bytes: number, head: number, tail: number): void {
    const index = seq % reorderWindow
    const hasSlot = (this.#slot[index] as number) >= 0
    // A newer datagram occupies this index. So the other parts of this datagram's frames are dropped already.
    if (hasSlot && ((seq - (this.#seq[index] as number)) | 0) < 0) return
    this.#drop(index)
    const slot = this.#pool.take(this)
    this.#memory.copyWithin(this.#pool.at(slot), stream, stream + bytes)
    this.#slot[index] = slot
    this.#seq[index] = seq
    this.#head[index] = head
    this.#tail[index] = tail
    this.#length[index] = bytes
  }

  /** Delivers the frame that started before datagram `seq` and has bytes in it, if all parts have arrived. */
  #finish(seq: number): void {
    const start = this.#startBefore(seq)
    if (start >= 0) this.#assemble(start)
  }

  /**
   * Returns the seq of the datagram in which the frame that continues in `seq` starts; -1 if a datagram between them is
   * missing.
   */
  #startBefore(seq: number): number {
    for (let back = 1; back < reorderWindow; back++) {
      const before = (seq - back) >>> 0
      const index = this.#find(before)
      if (index < 0) return -1
      if ((this.#tail[index] as number) >= 0) return before
      if ((this.#head[index] as number) < (this.#length[index] as number)) return -1
    }
    return -1
  }

  /** Assembles and delivers the frame that starts in datagram `seq`, if all parts have arrived. */
  #assemble(seq: number): void {
    const frame = this.#assembly + offloadHeaderBytes
    let index = this.#find(seq)
    if (index < 0) return
    let filled = this.#append(index, this.#tail[index] as number, this.#length[index] as number, 0)
    let total = -1
    let last = seq
    for (let step = 1; step < reorderWindow; step++) {
      if (total < 0 && filled >= frameHeaderBytes) {
        const length = this.#frameLength(frame)
        if (length < 0) {
          this.#reject()
          return this.#consume(seq, last)
        }
        total = frameHeaderBytes + length
      }
      if (total >= 0 && filled >= total) break
      last = (seq + step) >>> 0
      index = this.#find(last)
      if (index < 0) return
      const head = this.#head[index] as number
      filled = this.#append(index, 0, head, filled)
      if (filled < 0) return this.#consume(seq, last)
      // Another frame starts after the head, so the current frame must end there.
      if (head < (this.#length[index] as number) || (this.#tail[index] as number) >= 0) {
        if (total < 0 && filled >= frameHeaderBytes) total = frameHeaderBytes + this.#frameLength(frame)
        if (filled !== total) {
          this.#reject()
          return this.#consume(seq, last)
        }
      }
    }
    if (total < 0 || filled < total) return
    this.#consume(seq, last)
    this.#deliverFrame(frame, total - frameHeaderBytes)
  }

  /** Appends a part of a kept datagram to the assembled frame; returns its new length, or -1 if it is too long. */
  #append(index: number, from: number, to: number, filled: number): number {
    if (from < 0 || filled + to - from > longestBytes + frameHeaderBytes) return -1
    const source = this.#pool.at(this.#slot[index] as number)
    this.#memory.copyWithin(this.#assembly + offloadHeaderBytes + filled, source + from, source + to)
    return filled + to - from
  }

  /** Marks the parts of a frame as used. Releases datagrams that contain no other unused parts. */
  #consume(from: number, to: number): void {
    const first = this.#find(from)
    if (first >= 0) this.#tail[first] = -1
    for (let seq = from; seq !== to;) {
      seq = (seq + 1) >>> 0
      const index = this.#find(seq)
      if (index >= 0) this.#head[index] = 0
    }
    for (let seq = from; ; seq = (seq + 1) >>> 0) {
      const index = this.#find(seq)
      const used = index >= 0 && (this.#head[index] as number) === 0 && (this.#tail[index] as number) < 0
      if (used) this.#drop(index)
      if (seq === to) break
    }
  }

  #find(seq: number): number {
    const index = seq % reorderWindow
    return (this.#slot[index] as number) >= 0 && this.#seq[index] === seq ? index : -1
  }

  #drop(index: number): void {
    const slot = this.#slot[index] as number
    if (slot < 0) return
    this.#slot[index] = -1
    this.#pool.release(slot)
  }

  /** Counts missing datagrams by the gaps between sequence numbers. A late datagram corrects the earlier count. */
  #countMissing(seq: number): void {
    const ahead = this.#expected < 0 ? 0 : (seq - this.#expected) | 0
    if (ahead >= 0) this.#expected = (seq + 1) >>> 0
    const change = ahead >= 0 ? ahead : this.missing > 0 ? -1 : 0
    this.missing += change
    this.#drops.add(dropReason['lost-in-transit'], change)
  }

  #reject(): void {
    this.#drops.add(dropReason['bad-datagram'])
  }
}

/** Bytes of the area in which a frame is assembled. */
export const assemblyBytes: number = offloadHeaderBytes + frameHeaderBytes + longestBytes
