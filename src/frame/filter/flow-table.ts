/** The connections that the filter knows: a set-associative table in typed arrays, whose look-ups allocate nothing. */

/** Entries per set. */
const ways = 8
/** Both addresses, both ports, the protocol, and the MAC of the local port. */
const keyWords = 11

export class FlowTable {
  /** Whether the local end opened the connection. Such entries are needed, while the others only save time. */
  readonly isOutbound: Uint8Array
  /** The deciding rule, and the version of the policy that has it. */
  readonly rule: Int32Array
  readonly version: Int32Array
  /** The MAC that was found to lead to the remote address; 0: none yet. */
  readonly peer: Float64Array
  readonly expiresAtMs: Float64Array

  readonly #keys: Int32Array
  readonly #key = new Int32Array(keyWords)
  readonly #sets: number
  readonly #seed: number
  /** First entry of the set of the current key. */
  #first = 0

  /** `entries` is a power of two. A secret `seed` keeps senders from aiming at one set. */
  constructor(entries: number, seed: number) {
    this.#sets = entries / ways
    this.#seed = seed
    this.#keys = new Int32Array(entries * keyWords)
    this.isOutbound = new Uint8Array(entries)
    this.rule = new Int32Array(entries)
    this.version = new Int32Array(entries)
    this.peer = new Float64Array(entries)
    this.expiresAtMs = new Float64Array(entries)
  }

  /** Sets the current key, and returns its entry; -1: it has none. `ports` has 32 bits. */
  find(
    mac: number,
    local: Int32Array,
    remote: Int32Array,
    protocol: number,
    ports: number,
    nowMs: number
  ): number {
    const key = this.#key
    for (let word = 0; word < 4; word++) {
      key[word] = local[word] as number
      key[4 + word] = remote[word] as number
    }
    key[8] = ports
    key[9] = (protocol << 16) | (mac / 2 ** 32)
    key[10] = mac
    let hash = this.#seed
    for (let word = 0; word < keyWords; word++) {
      hash = Math.imul(hash ^ (key[word] as number), 0x9e3779b1)
      hash ^= hash >>> 15
    }
    this.#first = (hash & (this.#sets - 1)) * ways
    for (let entry = this.#first; entry < this.#first + ways; entry++)
      if ((this.expiresAtMs[entry] as number) > nowMs && this.#hasKey(entry)) return entry
    return -1
  }

  /**
   * Returns a new entry for the current key, in place of the one that expires first. An inbound connection never
   * replaces an outbound one, so that no other member can end the connections of this host; the result is then -1.
   */
  add(isOutbound: boolean, nowMs: number): number {
    let inbound = -1
    let outbound = -1
    const { expiresAtMs } = this
    const isEarlier = (entry: number, other: number): boolean =>
      other < 0 || (expiresAtMs[entry] as number) < (expiresAtMs[other] as number)
    for (let entry = this.#first; entry < this.#first + ways; entry++) {
      const isNeeded = this.isOutbound[entry] === 1 && (expiresAtMs[entry] as number) > nowMs
      if (isNeeded && isEarlier(entry, outbound)) outbound = entry
      if (!isNeeded && isEarlier(entry, inbound)) inbound = entry
    }
    const entry = inbound < 0 && isOutbound ? outbound : inbound
    if (entry >= 0) this.#keys.set(this.#key, entry * keyWords)
    return entry
  }

  #hasKey(entry: number): boolean {
    for (let word = keyWords - 1; word >= 0; word--)
      if (this.#keys[entry * keyWords + word] !== this.#key[word]) return false
    return true
  }
}
