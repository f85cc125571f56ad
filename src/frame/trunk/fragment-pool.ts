/**
 * Keeps datagrams with incomplete frames, for all trunks of a worker. A released slot is reused first, so datagrams that
 * arrive in order stay in the processor's cache. A full pool drops the oldest datagram.
 */

export interface FragmentOwner {
  /** Forgets the datagram in a slot, and releases the slot. */
  drop(slot: number): void
}

export class FragmentPool {
  readonly slotBytes: number
  /**
   * By slot: seq of the datagram, bytes that end an earlier frame (`head`), start of an incomplete frame (`tail`, -1:
   * none), and length of the stream bytes.
   */
  readonly seq: Uint32Array
  readonly head: Int32Array
  readonly tail: Int32Array
  readonly length: Int32Array
  readonly #base: number
  readonly #owner: (FragmentOwner | null)[]
  /** A ring of the slots in the order of their next use: the free ones, then the others by age. */
  readonly #next: Int32Array
  readonly #previous: Int32Array
  /** An entry of the ring that is no slot. It follows the last slot and precedes the first. */
  readonly #end: number

  /** Uses `slots` slots from `base` on, each for the stream bytes of one datagram. */
  constructor(base: number, slots: number, slotBytes: number) {
    this.#base = base
    this.slotBytes = slotBytes
    this.seq = new Uint32Array(slots)
    this.head = new Int32Array(slots)
    this.tail = new Int32Array(slots)
    this.length = new Int32Array(slots)
    this.#owner = Array.from({ length: slots }, () => null)
    this.#next = Int32Array.from({ length: slots + 1 }, (_, slot) => (slot + 1) % (slots + 1))
    this.#previous = Int32Array.from({ length: slots + 1 }, (_, slot) => (slot + slots) % (slots + 1))
    this.#end = slots
  }

  at(slot: number): number {
    return this.#base + slot * this.slotBytes
  }

  take(owner: FragmentOwner): number {
    const slot = this.#next[this.#end] as number
    this.#owner[slot]?.drop(slot)
    this.#owner[slot] = owner
    this.#unlink(slot)
    this.#link(slot, this.#previous[this.#end] as number, this.#end)
    return slot
  }

  release(slot: number): void {
    this.#owner[slot] = null
    this.#unlink(slot)
    this.#link(slot, this.#end, this.#next[this.#end] as number)
  }

  #unlink(slot: number): void {
    const previous = this.#previous[slot] as number
    const next = this.#next[slot] as number
    this.#next[previous] = next
    this.#previous[next] = previous
  }

  #link(slot: number, previous: number, next: number): void {
    this.#next[previous] = this.#previous[next] = slot
    this.#previous[slot] = previous
    this.#next[slot] = next
  }
}
