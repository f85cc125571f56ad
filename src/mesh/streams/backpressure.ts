/**
 * Backpressure for writers of a libp2p stream. Its event `drain` does not provide that: it follows each window update and each
 * `drain` of the connection, however much data the stream still buffers.
 */
import type { Stream } from '@libp2p/interface'

/** Sends data. Returns false if the writer has to wait for {@link onFlushed}. Throws if the stream is closed. */
export function sendOrBuffer(stream: Stream, data: Parameters<Stream['send']>[0]): boolean {
  stream.send(data)
  return stream.writeBufferLength === 0
}

/** Calls `resume` whenever a stream has sent all its buffered data. */
export function onFlushed(stream: Stream, resume: () => void): void {
  const check = (): void => {
    if (stream.writeBufferLength === 0) resume()
  }
  // Data that is written during the event would stay in the buffer.
  stream.addEventListener('idle', () => queueMicrotask(check))
}
