/**
 * Adapts a libp2p stream to a Node stream with backpressure in both directions. A slow reader pauses the stream, so
 * that the receive window fills up. A writer waits while the peer's window is full.
 */
import { Duplex } from 'node:stream'
import { asError } from '#core/base/errors.ts'
import { onFlushed, sendOrBuffer } from './backpressure.ts'
import type { Stream, StreamCloseEvent, StreamMessageEvent } from '@libp2p/interface'

/** Wraps a stream without a reader. The end of either side is a half-close; `destroy` resets the stream. */
export function streamDuplex(stream: Stream): Duplex {
  return new StreamDuplex(stream)
}

class StreamDuplex extends Duplex {
  readonly #stream: Stream
  /** Callback of the write that waits for room in the peer's window; null: no write waits. */
  #resumeWrite: ((error?: Error) => void) | null = null
  /** Set within {@link _read}, while buffered data is delivered and may fill the reader again. */
  #isResuming = false
  #isFull = false

  constructor(stream: Stream) {
    super({ allowHalfOpen: true, readableHighWaterMark: 64 * 1024, writableHighWaterMark: 64 * 1024 })
    this.#stream = stream
    stream.addEventListener('message', this.#onMessage)
    stream.addEventListener('end', this.#onEnd)
    onFlushed(stream, this.#onFlushed)
    stream.addEventListener('close', this.#onClose)
    // A stream that ended before it was wrapped emits no more events.
    if (stream.status === 'reset' || stream.status === 'aborted')
      this.destroy(new Error(`the stream was ${stream.status}`))
    else if (stream.readableEnded) this.push(null)
  }

  /**
   * `resume` first delivers the buffered data and then reopens the window. This would undo a `pause` during the
   * delivery, and the peer would send until the full buffer resets the stream. So pause only after `resume` has
   * returned.
   */
  override _read(): void {
    this.#isFull = false
    if (this.#isResuming || this.#stream.readStatus !== 'paused') return
    this.#isResuming = true
    this.#stream.resume()
    this.#isResuming = false
    if (this.#isFull) this.#pause()
  }

  #pause(): void {
    if (this.#stream.readStatus === 'readable') this.#stream.pause()
  }

  override _write(chunk: Buffer, _encoding: string, callback: (error?: Error | null) => void): void {
    try {
      if (sendOrBuffer(this.#stream, chunk)) callback()
      else this.#resumeWrite = callback
    } catch (error: unknown) {
      callback(asError(error))
    }
  }

  override _final(callback: (error?: Error | null) => void): void {
    void this.#end(callback)
  }

  async #end(callback: (error?: Error | null) => void): Promise<void> {
    const error = await this.#stream.close().then(
      () => null,
      (thrown: unknown) => asError(thrown)
    )
    callback(error)
  }

  override _destroy(error: Error | null, callback: (error?: Error | null) => void): void {
    const stream = this.#stream
    stream.removeEventListener('message', this.#onMessage)
    stream.removeEventListener('end', this.#onEnd)
    stream.removeEventListener('close', this.#onClose)
    const reason = error ?? new Error('the stream was closed by this host')
    stream.abort(reason)
    // Node ends the queued writes only after the current one has ended.
    this.#resumeWrite?.(reason)
    this.#resumeWrite = null
    callback(error)
  }

  readonly #onMessage = ({ data }: StreamMessageEvent): void => {
    let hasRoom = true
    for (const part of data instanceof Uint8Array ? [data] : data) hasRoom = this.push(part)
    if (hasRoom) return
    if (this.#isResuming) this.#isFull = true
    else this.#pause()
  }

  readonly #onEnd = (): void => {
    this.push(null)
  }

  readonly #onFlushed = (): void => {
    const resume = this.#resumeWrite
    this.#resumeWrite = null
    resume?.()
  }

  readonly #onClose = ({ error }: StreamCloseEvent): void => {
    if (error !== undefined) this.destroy(error)
    else if (this.#resumeWrite !== null) this.destroy(new Error('the stream was closed while writing'))
  }
}
