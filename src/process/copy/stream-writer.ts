/** Writes the frames of a stream for `copy-tree create` and `copy-tree unpack` (stream.h). */

export const streamWords = { endOfFolder: 0, hardLink: 1, newData: 1 } as const

const lengthBytes = 4
const frameBytes = 256 * 1_024

export class StreamWriter {
  #frame = Buffer.allocUnsafe(lengthBytes + frameBytes)
  #end = lengthBytes
  #full: Uint8Array[] = []

  number(...numbers: readonly number[]): void {
    for (let rest of numbers)
      do {
        const start = this.#advance(1)
        this.#frame[start] = (rest % 128) + (rest >= 128 ? 128 : 0)
        rest = Math.floor(rest / 128)
      } while (rest > 0)
  }

  text(...texts: readonly Uint8Array[]): void {
    for (const text of texts) {
      this.number(text.length)
      this.reserve(text.length).set(text)
    }
  }

  /** Returns the place for bytes that the caller writes at once. They are never split between frames. */
  reserve(length: number): Buffer {
    const start = this.#advance(length)
    return this.#frame.subarray(start, this.#end)
  }

  /** Returns the frames that have become full since the last call. */
  fullFrames(): Uint8Array[] {
    return this.#full.splice(0)
  }

  /** Ends the only round, whose hash these commands ignore. Returns the remaining frames. */
  end(): Uint8Array[] {
    const isLast = 1
    const hash = 0
    this.number(isLast, hash)
    this.#endFrame()
    this.#endFrame()
    return this.fullFrames()
  }

  /** Returns the offset of the new bytes in the frame. */
  #advance(length: number): number {
    if (this.#end + length > this.#frame.length) this.#endFrame()
    this.#end += length
    return this.#end - length
  }

  #endFrame(): void {
    this.#frame.writeUInt32LE(this.#end - lengthBytes)
    this.#full.push(this.#frame.subarray(0, this.#end))
    this.#frame = Buffer.allocUnsafe(lengthBytes + frameBytes)
    this.#end = lengthBytes
  }
}
