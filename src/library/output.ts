/** The output of a background process until the caller reads it. */
import { once } from 'node:events'
import { Readable, Writable } from 'node:stream'

/** Unread output of one stream at which the program pauses, bytes. */
export const maxUnreadBytes: number = 16 * 1024 * 1024

/** Returns the bytes written to `input`. Unlike in a PassThrough, a writer that gives up leaves nothing pending. */
export class UnreadOutput extends Readable {
  readonly input: Writable
  #resume: (() => void) | null = null

  constructor() {
    super({ highWaterMark: maxUnreadBytes })
    this.input = new Writable({
      write: (chunk: Buffer, _, next) => {
        // A reader that leaves a `for await` loop destroys the stream. The program continues, without its output.
        if (this.destroyed || this.push(chunk)) next()
        else this.#resume = next
      },
      highWaterMark: 1
    })
  }

  override _read(): void {
    const resume = this.#resume
    this.#resume = null
    resume?.()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this._read()
    done(error)
  }
}

/**
 * Returns the bytes that have arrived, after waiting for some; null: the stream has ended. With `delimiter`, the bytes
 * after the first one remain in the stream.
 */
export async function readChunk(
  stream: Readable,
  signal?: AbortSignal,
  delimiter?: string
): Promise<Buffer | null> {
  for (;;) {
    signal?.throwIfAborted()
    const read = stream.read() as Buffer | string | null
    if (read !== null) {
      const chunk = typeof read === 'string' ? Buffer.from(read) : read
      const length = (delimiter === undefined ? 0 : chunk.indexOf(delimiter) + 1) || chunk.length
      // Before any `await`, because an empty stream may end meanwhile.
      if (length < chunk.length) stream.unshift(chunk.subarray(length))
      return chunk.subarray(0, length)
    }
    if (stream.readableEnded || stream.destroyed) return null
    const woken = new AbortController()
    const options = { signal: AbortSignal.any([woken.signal, ...(signal === undefined ? [] : [signal])]) }
    await Promise.race([once(stream, 'readable', options), once(stream, 'close', options)]).finally(() =>
      woken.abort()
    )
  }
}

/** Returns the next line without its end; null: the stream has ended. Splits lines above {@link maxUnreadBytes}. */
export async function readLine(stream: Readable, signal?: AbortSignal): Promise<string | null> {
  const parts: Buffer[] = []
  try {
    for (let bytes = 0; bytes < maxUnreadBytes && parts.at(-1)?.includes('\n') !== true;) {
      const chunk = await readChunk(stream, signal, '\n')
      if (chunk === null) break
      parts.push(chunk)
      bytes += chunk.length
    }
  } catch (error: unknown) {
    if (parts.length > 0) stream.unshift(Buffer.concat(parts))
    throw error
  }
  return parts.length === 0
    ? null
    : Buffer.concat(parts)
        .toString()
        .replace(/\r?\n$/, '')
}
