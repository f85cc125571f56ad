import type { LanKey } from '#core/base/ids.ts'
import type { Tags } from '#core/election/types.ts'
import type { Trunks } from '../trunks/trunks.ts'

/** Returns tags under which this host receives the frames of a vLAN, from their allocation until their release. */
export function acceptingTags(lan: LanKey, trunks: Trunks): Tags {
  return {
    allocate(peer) {
      const { tags } = trunks.toPeer(peer)
      const tag = tags.allocate()
      tags.accept(tag, lan)
      return tag
    },
    release(peer, tag) {
      const { tags } = trunks.toPeer(peer)
      tags.retire(tag, lan)
      tags.release(tag)
    }
  }
}
