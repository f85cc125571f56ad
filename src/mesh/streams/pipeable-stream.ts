/**
 * Adapts a libp2p stream to the duplex of it-pipe. libp2p's `messageStreamToDuplex` misses the end of the peer's side
 * if this end arrives before the stream is adapted. On a busy host, a short request and its end can both arrive before
 * the handler runs.
 */
import { maxLengthBytes } from '../bounds.ts'
import type { Stream, StreamCloseEvent, StreamMessageEvent } from '@libp2p/interface'
import type { Uint8ArrayList } from 'uint8arraylist'

type Chunk = Uint8Array | Uint8ArrayList

export interface PipeableStream {
  /** Received data until the peer ends its side. Can be read only once. Throws if the stream breaks. */
  readonly source: AsyncIterable<Chunk>
  /** Sends everything and ends this side. */
  readonly sink: (source: Iterable<Chunk> | AsyncIterable<Chunk>) => Promise<void>
}

/**
 * Takes over a stream. Aborts it if more than one message of `maxBytes` arrives: nothing else limits the
 * unread data. Throws if the stream is closed.
 */
export function pipeableStream(stream: Stream, maxBytes: number): PipeableStream {
  if (stream.status !== 'open') throw new Error(`the stream was ${stream.status}`)
  const inbox = new Inbox(stream, maxBytes + maxLengthBytes)
  return {
    source: inbox.read(),
    sink: async (source) => {
      for await (const chunk of source) if (!stream.send(chunk)) await stream.onDrain()
      await stream.close()
    }
  }
}

class Inbox {
  readonly #chunks: Chunk[] = []
  readonly #maxBytes: number
  #received = 0
  /** How the stream ended; undefined: it is open. */
  #ended: { readonly error: Error | null } | undefined
  #wake: () => void = () => undefined

  constructor(stream: Stream, maxBytes: number) {
    this.#maxBytes = maxBytes
    stream.addEventListener('message', ({ data }: StreamMessageEvent) => this.#receive(stream, data))
    // Emitted after the last message, even if the peer ended its side earlier.
    stream.addEventListener('end', () => this.#finish(null))
    stream.addEventListener('close', ({ error }: StreamCloseEvent) => this.#finish(error ?? null))
    if (stream.readableEnded) this.#finish(null)
  }

  async *read(): AsyncGenerator<Chunk> {
    for (;;) {
      const chunk = this.#chunks.shift()
      if (chunk !== undefined) yield chunk
      else if (this.#ended === undefined) await new Promise<void>((resolve) => (this.#wake = resolve))
      else if (this.#ended.error !== null) throw this.#ended.error
      else return
    }
  }

  #receive(stream: Stream, data: Chunk): void {
    this.#received += data.byteLength
    if (this.#received > this.#maxBytes) {
      queueMicrotask(() => stream.abort(new Error(`more than ${this.#maxBytes} bytes`)))
      return
    }
    this.#chunks.push(data)
    this.#wake()
  }

  /** Records the end. An error after a regular end still counts: the data may be truncated. */
  #finish(error: Error | null): void {
    if (this.#ended === undefined || this.#ended.error === null) this.#ended = { error }
    this.#wake()
  }
}
