/**
 * Packs frames into one byte stream that is cut into datagrams (the plaintext of a data datagram):
 *
 *     0 seq u32 │ 4 first u16 │ 6 zero u16 │ 8 bytes of the stream
 *     frame: 0 kind u8 │ 1 length u24 │ 4 vLAN tag u16 │ 6 Ethernet frame
 *
 * The upper four bits of `kind` are 0, or the number of a forwarding thread plus one: the frame belongs to that thread,
 * and not to the one that receives the datagram. In frames of the kind `offload`, an offload header (offload.ts) precedes the Ethernet frame. `first` is the offset
 * of the first frame header in the stream bytes, 0xffff for none. Frames do not wait for a datagram to fill up:
 * `flush` closes a short datagram at the end of each loop iteration.
 */
import { maxPlaintextBytes } from './datagram.ts'

export const dataHeaderBytes = 8
export const frameHeaderBytes = 6
export const frameKind = { padding: 0, plain: 1, offload: 2 } as const
/** The bits of `kind` that are a {@link frameKind}. */
export const frameKindBits = 0xf
/** Value of `first` in a datagram in which no frame starts. */
export const noFrameStart = 0xffff

/**
 * Provides and sends datagrams: `begin` returns the offset for a new plaintext, and `end` sends the finished plaintext.
 */
export interface DatagramSink {
  begin(): number
  end(at: number, length: number): void
}

export class Packer {
  readonly #memory: Uint8Array
  readonly #view: DataView
  readonly #sink: DatagramSink
  #streamBytes: number
  /** Offset of the open datagram's plaintext, -1 when none is open. */
  #at = -1
  /** Number of stream bytes in the open datagram. */
  #filled = 0
  #first = noFrameStart
  #seq = 0
  /** Header of the current frame. */
  readonly #header = new Uint8Array(frameHeaderBytes)

  /** Frames and datagrams are in one memory. `plaintextBytes`: longest plaintext of a datagram. */
  constructor(
    memory: Uint8Array,
    view: DataView,
    sink: DatagramSink,
    plaintextBytes: number = maxPlaintextBytes
  ) {
    this.#memory = memory
    this.#view = view
    this.#sink = sink
    this.#streamBytes = plaintextBytes - dataHeaderBytes
  }

  /** Sets the longest plaintext of the next datagram. Call it while none is open, or from the sink's `begin`. */
  setLimit(plaintextBytes: number): void {
    this.#streamBytes = plaintextBytes - dataHeaderBytes
  }

  /** Whether a datagram is open. */
  get isOpen(): boolean {
    return this.#at >= 0
  }

  /** Appends the frame of `length` bytes at `at` to the stream, under `tag`. */
  append(tag: number, at: number, length: number, kind: number = frameKind.plain): void {
    const header = this.#header
    header[0] = kind
    header[1] = length >>> 16
    header[2] = (length >>> 8) & 0xff
    header[3] = length & 0xff
    header[4] = tag >>> 8
    header[5] = tag & 0xff
    if (this.#at >= 0 && this.#filled === this.#streamBytes) this.#close()
    if (this.#at < 0) this.#begin()
    if (this.#first === noFrameStart) this.#first = this.#filled
    for (let i = 0; i < frameHeaderBytes; i++) {
      if (this.#filled === this.#streamBytes) this.#next()
      this.#memory[this.#at + dataHeaderBytes + this.#filled++] = header[i] as number
    }
    let from = at
    let remaining = length
    while (remaining > 0) {
      if (this.#filled === this.#streamBytes) this.#next()
      const take = Math.min(remaining, this.#streamBytes - this.#filled)
      this.#memory.copyWithin(this.#at + dataHeaderBytes + this.#filled, from, from + take)
      this.#filled += take
      from += take
      remaining -= take
    }
  }

  /** Closes the open datagram, if any; the next frame starts a new one. */
  flush(): void {
    if (this.#at >= 0) this.#close()
  }

  #next(): void {
    this.#close()
    this.#begin()
  }

  #begin(): void {
    this.#at = this.#sink.begin()
    this.#filled = 0
    this.#first = noFrameStart
  }

  #close(): void {
    const at = this.#at
    this.#view.setUint32(at, this.#seq)
    this.#view.setUint16(at + 4, this.#first)
    this.#view.setUint16(at + 6, 0)
    this.#seq = (this.#seq + 1) >>> 0
    this.#at = -1
    this.#sink.end(at, dataHeaderBytes + this.#filled)
  }
}
