/**
 * Carries byte streams between two daemons inside a trunk of their slices. A trunk keeps its path through NATs when the
 * member that relayed the daemons' connection is off. The mesh encrypts and authenticates each stream, so a slice can
 * only interrupt it.
 */
import { randomInt } from 'node:crypto'
import { Duplex } from 'node:stream'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import {
  decodeSegment,
  encodeSegment,
  opensStream,
  ReliableStream,
  resetOf,
  type Segment,
  segmentKind
} from '#frame/trunk/reliable-stream.ts'
import type { Slice } from '../slices/slice.ts'
import type { Slices } from '../slices/slices.ts'

/** Most streams in one trunk. Both daemons may dial at once, and again before a former stream has ended. */
const maxStreams = 4

export interface TrunkStreamsOptions {
  readonly slices: Slices
  /** Returns whether a host may have a trunk of a VIOLIN with this host. */
  readonly accepts: (violin: ViolinId, host: HostId) => boolean
  /** Takes over a stream that a peer has opened. */
  readonly onStream: (stream: Duplex, from: HostId) => void
}

export class TrunkStreams {
  readonly #options: TrunkStreamsOptions
  /** By VIOLIN and peer, then by id, the oldest first. */
  readonly #streams = new Map<string, Map<number, TrunkStream>>()

  constructor(options: TrunkStreamsOptions) {
    this.#options = options
  }

  /** Returns whether a trunk can carry a stream to a peer. */
  reaches(peer: HostId): boolean {
    return this.#sliceFor(peer) !== undefined
  }

  /** Opens a stream to a peer; null: no trunk can carry it. */
  open(peer: HostId): Duplex | null {
    const slice = this.#sliceFor(peer)
    return slice === undefined ? null : this.#add(slice.violin, peer, randomInt(2 ** 32))
  }

  /** Handles a datagram from a peer's daemon. An empty one comes from the peer's slice, which has no daemon. */
  receive(violin: ViolinId, peer: HostId, datagram: Uint8Array): void {
    const streams = this.#streams.get(`${violin} ${peer}`)
    if (datagram.length === 0) for (const stream of streams?.values() ?? []) stream.destroy()
    const segment = decodeSegment(datagram)
    if (segment === null) return
    const known = streams?.get(segment.stream)
    if (known !== undefined) return known.receive(segment)
    if (opensStream(segment) && this.#options.accepts(violin, peer)) {
      const stream = this.#add(violin, peer, segment.stream)
      this.#options.onStream(stream, peer)
      stream.receive(segment)
    } else if (segment.kind === segmentKind.data) void this.#send(violin, peer, resetOf(segment.stream))
  }

  close(): void {
    for (const streams of this.#streams.values()) for (const stream of streams.values()) stream.destroy()
  }

  #sliceFor(peer: HostId): Slice | undefined {
    const { slices, accepts } = this.#options
    return slices.all().find((one) => one.hasTrunkTo(peer) && accepts(one.violin, peer))
  }

  #add(violin: ViolinId, peer: HostId, id: number): TrunkStream {
    const key = `${violin} ${peer}`
    const streams = this.#streams.get(key) ?? new Map<number, TrunkStream>()
    const stream = new TrunkStream(id, (segment) => this.#send(violin, peer, segment))
    this.#streams.set(key, streams.set(id, stream))
    stream.once('close', () => {
      streams.delete(id)
      if (streams.size === 0) this.#streams.delete(key)
    })
    for (const old of [...streams.values()].slice(0, -maxStreams)) old.destroy()
    return stream
  }

  /** Returns false if the slice has ended. */
  async #send(violin: ViolinId, peer: HostId, segment: Segment): Promise<boolean> {
    const slice = this.#options.slices.get(violin)
    if (slice === null) return false
    return slice.call('sendDatagram', { peer, datagram: encodeSegment(segment) }).then(
      () => true,
      () => false
    )
  }
}

/** A stream without a half-close: `end` closes both directions when the peer has all bytes. */
class TrunkStream extends Duplex {
  readonly #id: number
  readonly #send: (segment: Segment) => Promise<boolean>
  readonly #stream: ReliableStream
  #timer: NodeJS.Timeout | undefined
  #resumeWrite: (() => void) | null = null
  #isEnding = false

  constructor(id: number, send: (segment: Segment) => Promise<boolean>) {
    super()
    this.#id = id
    this.#send = send
    this.#stream = new ReliableStream(id, (segment) => void this.#sendOrClose(segment))
  }

  receive(segment: Segment): void {
    if (segment.kind === segmentKind.reset) return void this.destroy()
    for (const payload of this.#stream.receive(segment, performance.now())) this.push(payload)
    this.#continue()
  }

  /** The multiplexer of the connection reads all the time, and limits the bytes in flight with its own windows. */
  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, callback: () => void): void {
    this.#stream.write(chunk, performance.now())
    this.#resumeWrite = callback
    this.#continue()
  }

  override _final(): void {
    this.#isEnding = true
    this.#continue()
  }

  override _destroy(_error: Error | null, callback: () => void): void {
    clearTimeout(this.#timer)
    void this.#send(resetOf(this.#id))
    callback()
  }

  async #sendOrClose(segment: Segment): Promise<void> {
    if (!(await this.#send(segment))) this.destroy()
  }

  #continue(): void {
    const stream = this.#stream
    clearTimeout(this.#timer)
    if (this.destroyed || stream.hasFailed || (this.#isEnding && stream.isFlushed)) return void this.destroy()
    if (!stream.isFlushed)
      this.#timer = setTimeout(() => this.#expire(), stream.deadlineMs - performance.now())
    const resume = this.#resumeWrite
    if (resume === null || stream.isFull) return
    this.#resumeWrite = null
    resume()
  }

  #expire(): void {
    this.#stream.expire(performance.now())
    this.#continue()
  }
}
