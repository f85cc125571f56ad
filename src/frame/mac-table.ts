/**
 * The forwarding database of a switch: maps each MAC to the location where it was last seen. The table is
 * set-associative and uses typed arrays: it grows up to a limit, and look-ups allocate nothing. IEEE 802.1Q 8.8: learned
 * entries age, static ones stay.
 */

/** Entries per set. */
const ways = 8
/** Entries for each expected MAC, so that almost no set is full. */
const entriesPerMac = 8
/** Size at which even static entries no longer make the table grow. Only MACs that were chosen to collide need more. */
const maxEntries: number = 2 ** 20

/** Age at which a learned entry expires (IEEE 802.1Q's default). */
export const macAgeingMs = 300_000

/** Default limit of one vLAN's table for learned MACs. At the limit, a full set replaces its oldest learned entry. */
export const macTableEntries = 4096

/** Returned for a MAC that is not in the table. */
export const unknownLocation: number = -0x80000000

export class MacTable {
  readonly #entries: number
  #limit: number
  #sets = 1
  #high = new Int32Array(ways)
  #low = new Uint32Array(ways)
  #value = new Int32Array(ways)
  /** Time when the MAC was last seen, ms; Infinity: static. Invariant: a free entry has -Infinity. */
  #seen = new Float64Array(ways).fill(-Infinity)

  /** `entries` is rounded up to a power of two, at least one set. */
  constructor(entries: number = macTableEntries) {
    this.#entries = this.#limit = entries
  }

  /** Raises the limit for this number of expected MACs. */
  reserve(macs: number): void {
    this.#limit = Math.min(maxEntries, Math.max(this.#entries, entriesPerMac * macs))
  }

  /** Returns a MAC's location, or {@link unknownLocation} if it has no entry or an expired one. */
  find(high: number, low: number, nowMs: number): number {
    const entry = this.#entry(high, low)
    if (entry < 0 || (this.#seen[entry] as number) < nowMs - macAgeingMs) return unknownLocation
    return this.#value[entry] as number
  }

  isStatic(high: number, low: number): boolean {
    return this.#seen[this.#entry(high, low)] === Infinity
  }

  /** Learns the location of a frame's source. Returns false if a static entry has another location. */
  learn(high: number, low: number, value: number, nowMs: number): boolean {
    const entry = this.#entry(high, low)
    if (entry < 0) {
      this.#insert(high, low, value, nowMs)
      return true
    }
    if (this.#seen[entry] === Infinity) return this.#value[entry] === value
    this.#value[entry] = value
    this.#seen[entry] = nowMs
    return true
  }

  /** Sets an entry that frames cannot change and that does not expire. */
  setStatic(high: number, low: number, value: number): void {
    const entry = this.#entry(high, low)
    if (entry < 0) {
      this.#insert(high, low, value, Infinity)
      return
    }
    this.#value[entry] = value
    this.#seen[entry] = Infinity
  }

  /** Removes a MAC, static or learned. */
  forget(high: number, low: number): void {
    const entry = this.#entry(high, low)
    if (entry >= 0) this.#seen[entry] = -Infinity
  }

  /** Removes all MACs at a location. */
  forgetLocation(value: number): void {
    for (let entry = 0; entry < this.#value.length; entry++) {
      if (this.#value[entry] === value) this.#seen[entry] = -Infinity
    }
  }

  /** Removes all MACs that are not static. */
  forgetLearned(): void {
    for (let entry = 0; entry < this.#seen.length; entry++) {
      if (this.#seen[entry] !== Infinity) this.#seen[entry] = -Infinity
    }
  }

  /** Removes all MACs behind trunks: locations below zero. */
  forgetTrunks(): void {
    for (let entry = 0; entry < this.#value.length; entry++) {
      if ((this.#value[entry] as number) < 0) this.#seen[entry] = -Infinity
    }
  }

  #entry(high: number, low: number): number {
    const first = this.#set(high, low)
    for (let entry = first; entry < first + ways; entry++) {
      if (this.#low[entry] === low && this.#high[entry] === high && this.#seen[entry] !== -Infinity) {
        return entry
      }
    }
    return -1
  }

  /** Replaces a free entry of the set. If none is free, grows, or replaces the oldest learned entry. */
  #insert(high: number, low: number, value: number, seen: number): void {
    const first = this.#set(high, low)
    let oldest = first
    for (let entry = first + 1; entry < first + ways; entry++) {
      if ((this.#seen[entry] as number) < (this.#seen[oldest] as number)) oldest = entry
    }
    const isStatic = this.#seen[oldest] === Infinity
    const limit = isStatic && seen === Infinity ? maxEntries : this.#limit
    if (this.#seen[oldest] !== -Infinity && this.#seen.length < limit) {
      this.#grow()
      return this.#insert(high, low, value, seen)
    }
    if (isStatic) return
    this.#high[oldest] = high
    this.#low[oldest] = low
    this.#value[oldest] = value
    this.#seen[oldest] = seen
  }

  /** Doubles the table. Each set is divided into two, so all entries fit. */
  #grow(): void {
    const high = this.#high
    const low = this.#low
    const value = this.#value
    const seen = this.#seen
    this.#sets *= 2
    this.#high = new Int32Array(this.#sets * ways)
    this.#low = new Uint32Array(this.#sets * ways)
    this.#value = new Int32Array(this.#sets * ways)
    this.#seen = new Float64Array(this.#sets * ways).fill(-Infinity)
    for (const [entry, time] of seen.entries())
      if (time !== -Infinity)
        this.#insert(high[entry] as number, low[entry] as number, value[entry] as number, time)
  }

  /** Returns the first entry of a MAC's set, chosen by a multiplicative hash (Knuth) of all 48 bits. */
  #set(high: number, low: number): number {
    const hash = Math.imul(Math.imul(low ^ (low >>> 15), 0x85ebca6b) ^ high, 0x9e3779b1) >>> 0
    return ((hash >>> 11) & (this.#sets - 1)) * ways
  }
}
