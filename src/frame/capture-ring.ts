/**
 * Carries captured frames from the forwarding worker to the slice's main thread: a bounded ring of shared memory with
 * one writer and one reader. The writer never waits: if the ring has no room for a frame, the writer drops and counts
 * the frame.
 *
 *     0 written u32 │ 4 released u32 │ 8 notified u32 │ 12 interfaces u32 │ 64 interfaces │ records
 *     interface   0 MAC, upper 16 bits │ 4 lower 32 │ 8 dropped u32 │ 12 zero
 *     record      0 length u32 │ 4 interface << 2 | direction │ 8 seconds u32 │ 12 nanoseconds u32
 *                 16 frame, padded to a multiple of 8
 */
import type { Timestamp, CaptureDirection } from './pcapng.ts'

/** Maximum number of vNICs in one capture, including removed ones: as many as a worker has ports. */
export const maxInterfaces = 32_768
/** Bytes for records, a power of two. The ring stores the frames of 13 ms at 1 Gbit/s, or of 1.3 s at 10 Mbit/s. */
const recordsBytes = 2 ** 21

const word = { written: 0, released: 1, notified: 2, interfaces: 3 } as const
const tableAt = 64
const entryBytes = 16
const recordsAt: number = tableAt + maxInterfaces * entryBytes
const headerBytes = 16
/** Marker written instead of a record's length: the next record is at the start of the ring. */
const wrapped = 0xffffffff

/** Allocates an empty ring. */
export function captureMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(recordsAt + recordsBytes)
}

/** Layout of the shared memory, which writer and reader have in common. */
class Ring {
  protected readonly words: Uint32Array<SharedArrayBuffer>
  protected readonly bytes: Uint8Array<SharedArrayBuffer>

  constructor(memory: SharedArrayBuffer) {
    this.words = new Uint32Array(memory)
    this.bytes = new Uint8Array(memory)
  }

  protected entryWord(index: number): number {
    return (tableAt + index * entryBytes) / 4
  }
}

export class CaptureWriter extends Ring {
  readonly #indexes = new Map<number, number>()

  /** Returns the interface index of a MAC. Adds a new MAC to the table; returns -1 if the table is full. */
  interfaceIndex(high: number, low: number): number {
    const count = this.words[word.interfaces] as number
    // The table may also have entries of a worker that this one has replaced.
    for (let index = this.#indexes.size; index < count; index++) {
      const at = this.entryWord(index)
      this.#indexes.set((this.words[at] as number) * 2 ** 32 + (this.words[at + 1] as number), index)
    }
    const known = this.#indexes.get(high * 2 ** 32 + low)
    if (known !== undefined) return known
    if (count === maxInterfaces) return -1
    const at = this.entryWord(count)
    this.words[at] = high
    this.words[at + 1] = low
    Atomics.store(this.words, word.interfaces, count + 1)
    return count
  }

  /** Adds the frame at `at` in `memory`, or counts it as dropped. */
  put(
    index: number,
    direction: CaptureDirection,
    stamp: Timestamp,
    memory: Uint8Array,
    at: number,
    length: number
  ): void {
    const written = this.words[word.written] as number
    const used = (written - Atomics.load(this.words, word.released)) >>> 0
    const size = headerBytes + Math.ceil(length / 8) * 8
    const offset = written % recordsBytes
    const tail = recordsBytes - offset
    const neededBytes = size <= tail ? size : tail + size
    if (used + neededBytes > recordsBytes) {
      Atomics.add(this.words, this.entryWord(index) + 2, 1)
      return
    }
    let target = recordsAt + offset
    if (size > tail) {
      this.words[target / 4] = wrapped
      target = recordsAt
    }
    const header = target / 4
    this.words[header] = length
    this.words[header + 1] = (index << 2) | direction
    this.words[header + 2] = stamp.seconds
    this.words[header + 3] = stamp.nanoseconds
    this.bytes.set(memory.subarray(at, at + length), target + headerBytes)
    // This store makes the record visible to the reader.
    Atomics.store(this.words, word.written, (written + neededBytes) >>> 0)
  }

  /** Returns whether the reader must be notified: true once after each {@link CaptureReader.rearm}. */
  shouldNotify(): boolean {
    return Atomics.exchange(this.words, word.notified, 1) === 0
  }
}

/** A record in the ring; its frame is valid until {@link CaptureReader.release}. */
export interface Captured {
  readonly interface: number
  readonly direction: CaptureDirection
  readonly stamp: Timestamp
  readonly frame: Uint8Array
}

export class CaptureReader extends Ring {
  /** Asks for a notification of the next frame. */
  rearm(): void {
    Atomics.store(this.words, word.notified, 0)
  }

  /** Returns the oldest record that is not released, or null. */
  peek(): Captured | null {
    const written = Atomics.load(this.words, word.written)
    const released = this.words[word.released] as number
    if (written === released) return null
    let at = recordsAt + (released % recordsBytes)
    if (this.words[at / 4] === wrapped) at = recordsAt
    const header = at / 4
    const length = this.words[header] as number
    const kind = this.words[header + 1] as number
    return {
      interface: kind >>> 2,
      direction: (kind & 3) as CaptureDirection,
      stamp: {
        seconds: this.words[header + 2] as number,
        nanoseconds: this.words[header + 3] as number
      },
      frame: this.bytes.subarray(at + headerBytes, at + headerBytes + length)
    }
  }

  /** Frees the record that {@link peek} returned: the writer can use its space again. */
  release(): void {
    const released = this.words[word.released] as number
    const index = released % recordsBytes
    const skipped = this.words[(recordsAt + index) / 4] === wrapped ? recordsBytes - index : 0
    const header = skipped > 0 ? recordsAt / 4 : (recordsAt + index) / 4
    const size = headerBytes + Math.ceil((this.words[header] as number) / 8) * 8
    Atomics.store(this.words, word.released, (released + skipped + size) >>> 0)
  }

  /** Number of interfaces. */
  get interfaces(): number {
    return Atomics.load(this.words, word.interfaces)
  }

  macOf(index: number): { readonly high: number; readonly low: number } {
    const at = this.entryWord(index)
    return { high: this.words[at] as number, low: this.words[at + 1] as number }
  }

  droppedOf(index: number): number {
    return Atomics.load(this.words, this.entryWord(index) + 2)
  }
}
