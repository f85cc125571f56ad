/**
 * The vLAN tags of the trunk to one peer. Both hosts assign tags. The host with the lower key assigns even tags and
 * the other host odd tags, so that they never assign the same tag.
 */
import type { HostKey, LanKey } from '#core/base/ids.ts'
import type { Tag } from '#core/election/types.ts'

/** Tags that one side can assign at a time. */
const tagsPerSide = 32_767

export class TagSpace {
  readonly #first: number
  readonly #assigned = new Set<number>()
  #next: number
  /** vLANs of the tags in received frames. */
  readonly #accepted = new Map<number, LanKey>()

  /** `random` chooses the first tag, so that a restarted host does not reuse the tags of its former run. */
  constructor(self: HostKey, peer: HostKey, random: () => number) {
    this.#first = self < peer ? 2 : 1
    this.#next = Math.floor(random() * tagsPerSide)
  }

  /** Returns whether this side assigns a tag: frames with it come from an edge. */
  isOwn(tag: number): boolean {
    return (tag & 1) === (this.#first & 1)
  }

  /** Assigns the tag that has been unused for the longest time. Throws if all are in use. */
  allocate(): Tag {
    if (this.#assigned.size === tagsPerSide) throw new Error('all tags of a trunk are in use')
    for (;;) {
      const tag = this.#first + 2 * this.#next
      this.#next = (this.#next + 1) % tagsPerSide
      if (this.#assigned.has(tag)) continue
      this.#assigned.add(tag)
      return tag as Tag
    }
  }

  release(tag: Tag): void {
    this.#assigned.delete(tag)
  }

  accept(tag: Tag, lan: LanKey): void {
    this.#accepted.set(tag, lan)
  }

  /** Stops accepting a tag for this vLAN. Does nothing if the tag already belongs to another vLAN. */
  retire(tag: Tag, lan: LanKey): void {
    if (this.#accepted.get(tag) === lan) this.#accepted.delete(tag)
  }

  /** Stops accepting all tags of a vLAN. */
  forget(lan: LanKey): void {
    for (const [tag, other] of this.#accepted) if (other === lan) this.#accepted.delete(tag)
  }

  /** Returns the vLAN of a received frame; undefined if its tag is not in use. */
  lan(tag: number): LanKey | undefined {
    return this.#accepted.get(tag)
  }
}
