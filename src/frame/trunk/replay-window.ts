/**
 * A sliding window against replayed datagrams (RFC 6479: a ring of words, without shifts).
 */

/**
 * How far a counter may be behind the highest one. When the path changes, datagrams on the old path can be tens of
 * thousands behind.
 */
export const replayWindow = 65_536

const bits = replayWindow + 32
const words = bits / 32

export class ReplayWindow {
  readonly #ring = new Uint32Array(words)
  /** Invariant: the highest counter accepted, -1 before the first. */
  #highest = -1

  /** Returns whether a counter is neither seen nor too old; does not record it. */
  isNew(counter: number): boolean {
    if (counter > this.#highest) return true
    if (counter <= this.#highest - replayWindow) return false
    return ((this.#ring[(counter >>> 5) % words] as number) & (1 << (counter & 31))) === 0
  }

  /** Records the counter of an authentic datagram; returns false if it was seen before. */
  accept(counter: number): boolean {
    if (!this.isNew(counter)) return false
    if (counter > this.#highest) {
      this.#clear(counter)
      this.#highest = counter
    }
    const word = (counter >>> 5) % words
    this.#ring[word] = (this.#ring[word] as number) | (1 << (counter & 31))
    return true
  }

  /** Clears the words that the window now covers. */
  #clear(counter: number): void {
    const last = counter >>> 5
    const from = this.#highest < 0 ? last : (this.#highest >>> 5) + 1
    if (last - from >= words) this.#ring.fill(0)
    else for (let word = from; word <= last; word++) this.#ring[word % words] = 0
  }
}
