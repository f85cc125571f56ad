/** The round robin of FQ-CoDel (RFC 8290, 4.2), in which a member that had no frames goes first. */

/** Bytes that a member can send per turn: one frame. */
const quantumBytes = 1_514

/** A source or a flow, which takes turns with others. */
export interface Member {
  /** Bytes that it can still send in this turn. */
  credit: number
  /** Number of its queued bytes. */
  bytes: number
}

/** The order in which members send. */
export class Rotation<M extends Member> {
  /** Members without frames in the last round, and all others. */
  readonly #fresh: M[] = []
  readonly #others: M[] = []
  readonly #removed: (member: M) => void

  /** Calls `removed` for each member without frames, before it would have its turn. */
  constructor(removed: (member: M) => void) {
    this.#removed = removed
  }

  add(member: M): void {
    member.credit = quantumBytes
    this.#fresh.push(member)
  }

  /** Returns the member with frames whose turn it is, or null. */
  next(): M | null {
    for (;;) {
      const list = this.#fresh.length > 0 ? this.#fresh : this.#others
      const member = list[0]
      if (member === undefined) return null
      if (member.credit > 0 && member.bytes > 0) return member
      list.shift()
      if (member.credit <= 0) {
        member.credit += quantumBytes
        this.#others.push(member)
      } else if (list === this.#fresh && this.#others.length > 0) {
        // The others must have their turn before this member counts as fresh again.
        this.#others.push(member)
      } else {
        this.#removed(member)
      }
    }
  }
}

/** Returns the member with the most queued bytes. */
export function longestOf<M extends Member>(members: Iterable<M>): M {
  let longest: M | undefined
  for (const member of members) if (longest === undefined || member.bytes > longest.bytes) longest = member
  if (longest === undefined) throw new RangeError('no members')
  return longest
}
