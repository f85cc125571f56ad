import type { HostKey } from '#core/base/ids.ts'
import type { Tags } from '#core/election/types.ts'
import type { Host, Slice, World } from './contract.ts'

/** Returns tags under which a host receives the frames of a vLAN, from their allocation until their release. */
export function acceptingTags(world: World, host: Host, slice: Slice, lan: number): Tags {
  const tagsOf = (key: HostKey) => slice.tagsOf(world.hostByKey(key))
  return {
    allocate: (peer) => {
      const tag = tagsOf(peer).allocate(host.index, lan)
      tagsOf(peer).accept(tag, lan)
      return tag
    },
    release: (peer, tag) => {
      tagsOf(peer).retire(tag, lan)
      tagsOf(peer).release(tag, world.clock.now)
    }
  }
}
