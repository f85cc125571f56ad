/** Reads a stream in parts of chosen lengths. */
export class ByteReader {
  readonly #chunks: AsyncIterator<Uint8Array>
  #rest: Uint8Array = new Uint8Array()

  constructor(stream: AsyncIterable<Uint8Array>) {
    this.#chunks = stream[Symbol.asyncIterator]()
  }

  /** Returns from one to `maxLength` bytes; none: the stream has ended. */
  async some(maxLength: number): Promise<Uint8Array> {
    while (this.#rest.length === 0) {
      const next = await this.#chunks.next()
      if (next.done === true) break
      this.#rest = next.value
    }
    const part = this.#rest.subarray(0, maxLength)
    this.#rest = this.#rest.subarray(part.length)
    return part
  }

  /** Returns `length` bytes, or fewer if the stream ends. */
  async upTo(length: number): Promise<Buffer> {
    const parts: Uint8Array[] = []
    for (let missing = length; missing > 0;) {
      const part = await this.some(missing)
      if (part.length === 0) break
      parts.push(part)
      missing -= part.length
    }
    return Buffer.concat(parts)
  }

  /** Returns `length` bytes. Throws Error if the stream ends. */
  async exactly(length: number): Promise<Buffer> {
    const bytes = await this.upTo(length)
    if (bytes.length < length) throw cutOff()
    return bytes
  }

  /** Discards `length` bytes. Throws Error if the stream ends. */
  async skip(length: number): Promise<void> {
    for await (const _ of this.stream(length)) continue
  }

  /** Yields `length` bytes in parts. Throws Error if the stream ends. */
  async *stream(length: number): AsyncGenerator<Uint8Array, void, void> {
    for (let missing = length; missing > 0;) {
      const part = await this.some(missing)
      if (part.length === 0) throw cutOff()
      missing -= part.length
      yield part
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#chunks.return?.()
  }
}

export function cutOff(): Error {
  return new Error('it is cut off')
}
