/**
 * One end of a byte stream over datagrams that may be lost, doubled or reordered. It follows TCP NewReno (RFC 6582), but
 * counts segments instead of bytes. A segment is `kind u8 │ stream u32 │ number u32 │ next u32 │ payload`, big-endian.
 * `next` acknowledges all of the peer's segments before that number.
 */

export const segmentKind = { data: 0, ack: 1, reset: 2 } as const
const headerBytes = 13
/** Fits into a control datagram on every path. */
export const maxSegmentBytes = 1_120
const maxPayloadBytes = maxSegmentBytes - headerBytes
/** Most segments in flight, and most that a receiver keeps behind a gap. */
const maxWindow = 128
const firstWindow = 10
/** Repeated acknowledgements after which a segment counts as lost. */
const duplicatesForLoss = 3
const firstTimeoutMs = 500
const minTimeoutMs = 200
const maxTimeoutMs = 2_000
/** Time-outs in a row after which the stream has failed. */
const maxTimeouts = 15

export interface Segment {
  readonly kind: number
  readonly stream: number
  readonly number: number
  readonly next: number
  readonly payload: Uint8Array
}

export function encodeSegment({ kind, stream, number, next, payload }: Segment): Uint8Array {
  const bytes = new Uint8Array(headerBytes + payload.length)
  const view = new DataView(bytes.buffer)
  view.setUint8(0, kind)
  view.setUint32(1, stream)
  view.setUint32(5, number)
  view.setUint32(9, next)
  bytes.set(payload, headerBytes)
  return bytes
}

/** Returns null for a datagram that is too short or too long. */
export function decodeSegment(bytes: Uint8Array): Segment | null {
  if (bytes.length < headerBytes || bytes.length > maxSegmentBytes) return null
  const view = new DataView(bytes.buffer, bytes.byteOffset)
  return {
    kind: view.getUint8(0),
    stream: view.getUint32(1),
    number: view.getUint32(5),
    next: view.getUint32(9),
    payload: bytes.subarray(headerBytes)
  }
}

/** Returns whether a segment is the first of a stream. The other end has received that one before it sends any. */
export function opensStream({ kind, number, next }: Segment): boolean {
  return kind === segmentKind.data && number === 0 && next === 0
}

/** Returns the segment that ends a stream. */
export function resetOf(stream: number): Segment {
  return { kind: segmentKind.reset, stream, number: 0, next: 0, payload: new Uint8Array() }
}

export class ReliableStream {
  /** When {@link expire} is due. */
  deadlineMs: number = Infinity
  readonly #id: number
  readonly #send: (segment: Segment) => void
  /** Payloads without an acknowledgement. The first has the number `#acknowledged`. */
  readonly #queue: Uint8Array[] = []
  #acknowledged = 0
  /** Number of the first segment that was never sent. */
  #unsent = 0
  #window = firstWindow
  #threshold = maxWindow
  #duplicates = 0
  /** Until this number is acknowledged, each acknowledgement shows a further gap. */
  #recoverUntil = 0
  #timeouts = 0
  #roundTripMs: number | null = null
  /** The segment whose round trip is being measured. */
  #timed: { readonly number: number; readonly sentMs: number } | null = null
  /** Number of the peer's segment that is delivered next, and the later ones that have arrived. */
  #next = 0
  readonly #early = new Map<number, Uint8Array>()

  constructor(id: number, send: (segment: Segment) => void) {
    this.#id = id
    this.#send = send
  }

  /** Whether the peer has acknowledged all bytes. */
  get isFlushed(): boolean {
    return this.#queue.length === 0
  }

  /** Whether the writer should wait. */
  get isFull(): boolean {
    return this.#queue.length > 2 * maxWindow
  }

  get hasFailed(): boolean {
    return this.#timeouts > maxTimeouts
  }

  /** Queues bytes without copying them. */
  write(bytes: Uint8Array, nowMs: number): void {
    for (let at = 0; at < bytes.length; at += maxPayloadBytes)
      this.#queue.push(bytes.subarray(at, at + maxPayloadBytes))
    this.#fillWindow(nowMs)
  }

  /** Handles data or an acknowledgement, and returns the payloads that are now in order. */
  receive(segment: Segment, nowMs: number): Uint8Array[] {
    const payloads = segment.kind === segmentKind.data ? this.#receiveData(segment) : []
    if (segment.next > this.#acknowledged && segment.next <= this.#unsent) this.#advance(segment.next, nowMs)
    else if (segment.kind === segmentKind.ack && segment.next === this.#acknowledged) this.#countDuplicate()
    this.#fillWindow(nowMs)
    return payloads
  }

  /** Repeats the oldest segment if its time-out has passed. */
  expire(nowMs: number): void {
    if (nowMs < this.deadlineMs) return
    this.#timeouts++
    this.#startRecovery()
    this.#window = 1
    this.deadlineMs = nowMs + this.#timeoutMs()
  }

  #receiveData({ number, payload }: Segment): Uint8Array[] {
    if (number >= this.#next && number < this.#next + maxWindow) this.#early.set(number, payload)
    const payloads: Uint8Array[] = []
    for (let one = this.#early.get(this.#next); one !== undefined; one = this.#early.get(this.#next)) {
      payloads.push(one)
      this.#early.delete(this.#next++)
    }
    this.#emit(segmentKind.ack, 0, new Uint8Array())
    return payloads
  }

  #advance(next: number, nowMs: number): void {
    const count = this.#queue.splice(0, next - this.#acknowledged).length
    this.#acknowledged = next
    this.#duplicates = this.#timeouts = 0
    if (this.#timed !== null && next > this.#timed.number) {
      const sampleMs = nowMs - this.#timed.sentMs
      this.#roundTripMs = (7 * (this.#roundTripMs ?? sampleMs) + sampleMs) / 8
      this.#timed = null
    }
    const growth = this.#window < this.#threshold ? 1 : count / this.#window
    this.#window = Math.min(maxWindow, this.#window + growth)
    if (next < this.#recoverUntil) this.#sendData(next)
    this.deadlineMs = Infinity
  }

  #countDuplicate(): void {
    const mayBeLost = this.#acknowledged < this.#unsent && this.#acknowledged >= this.#recoverUntil
    if (mayBeLost && ++this.#duplicates === duplicatesForLoss) this.#startRecovery()
  }

  #startRecovery(): void {
    this.#window = this.#threshold = Math.max(duplicatesForLoss + 1, (this.#unsent - this.#acknowledged) / 2)
    this.#recoverUntil = this.#unsent
    // An acknowledgement could belong to either copy of a segment (Karn's rule).
    this.#timed = null
    this.#sendData(this.#acknowledged)
  }

  #fillWindow(nowMs: number): void {
    const end = this.#acknowledged + Math.min(this.#queue.length, Math.floor(this.#window))
    while (this.#unsent < end) {
      if (this.#acknowledged >= this.#recoverUntil) this.#timed ??= { number: this.#unsent, sentMs: nowMs }
      this.#sendData(this.#unsent++)
    }
    if (this.deadlineMs === Infinity && !this.isFlushed) this.deadlineMs = nowMs + this.#timeoutMs()
  }

  #timeoutMs(): number {
    const baseMs = this.#roundTripMs === null ? firstTimeoutMs : Math.max(minTimeoutMs, 2 * this.#roundTripMs)
    return Math.min(maxTimeoutMs, baseMs * 2 ** this.#timeouts)
  }

  #sendData(number: number): void {
    this.#emit(segmentKind.data, number, this.#queue[number - this.#acknowledged] as Uint8Array)
  }

  #emit(kind: number, number: number, payload: Uint8Array): void {
    this.#send({ kind, stream: this.#id, number, next: this.#next, payload })
  }
}
