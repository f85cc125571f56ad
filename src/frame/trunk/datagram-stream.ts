/** Datagrams in a byte stream: each follows its length, a big-endian u16. */
import { maxDatagramBytes } from './datagram.ts'

export const lengthBytes = 2

/** Finds the datagrams in the chunks of a stream. */
export class DatagramSplitter {
  /** Start of a datagram that continues in the next chunk. */
  #rest: Uint8Array = new Uint8Array(0)

  /**
   * Passes each whole datagram to `accept`. Returns false if the stream is invalid: the rest of the stream cannot be
   * read.
   */
  push(chunk: Uint8Array, accept: (bytes: Uint8Array, at: number, length: number) => void): boolean {
    const bytes = this.#rest.length === 0 ? chunk : concat(this.#rest, chunk)
    let at = 0
    while (bytes.length - at >= lengthBytes) {
      const length = ((bytes[at] as number) << 8) | (bytes[at + 1] as number)
      if (length > maxDatagramBytes) return false
      if (bytes.length - at - lengthBytes < length) break
      accept(bytes, at + lengthBytes, length)
      at += lengthBytes + length
    }
    this.#rest = bytes.slice(at)
    return true
  }
}

function concat(one: Uint8Array, other: Uint8Array): Uint8Array {
  const both = new Uint8Array(one.length + other.length)
  both.set(one)
  both.set(other, one.length)
  return both
}
