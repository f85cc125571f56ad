import type { HostId, ViolinId } from '#core/base/ids.ts'
import { provesHolder } from '#core/records/holders.ts'
import type { ViolinRecord } from '#core/records/record.ts'
import type { Invariant } from './invariant.ts'

/** VIOLINs are isolated: frames stay on their vLAN, and records reach only hosts that they name or admit. */
export const noCrossing: Invariant = {
  name: 'no-crossing',
  why: 'VIOLINs share hosts and trunks but must be isolated as if each had its own',
  createChecker(world) {
    /** Versions of each VIOLIN, and the hosts that any of them names or that have a copy of the owner key. */
    const versions = new Map<ViolinId, Set<ViolinRecord>>()
    const named = new Map<ViolinId, Set<HostId>>(
      world.scenario.violins.map(({ copies = [] }, index) => [
        world.violin(index).id,
        new Set(copies.map((hostIndex) => world.host(hostIndex).id))
      ])
    )
    const lans = new Map<number, ReadonlySet<number>>(
      world.scenario.lans.map(({ hosts }, index) => [index, new Set(hosts)])
    )
    return {
      onEvent(event) {
        if (event.kind === 'frame-delivered') {
          if (event.frame.lan !== event.lan)
            world.violate(
              'no-crossing',
              `host ${event.host} delivered a frame of vLAN ${event.frame.lan} on another one`
            )
          else if (lans.get(event.lan)?.has(event.host) !== true)
            world.violate(
              'no-crossing',
              `host ${event.host} delivered a frame of vLAN ${event.lan} without having a port there`
            )
        }
        if (event.kind !== 'record' || event.record.kind !== 'violin') return
        const violin = event.record.key as ViolinId
        const { id, index: hostIndex } = world.host(event.host)
        const hosts = named.get(violin) ?? new Set()
        named.set(violin, hosts)
        // All holders share the object of a version.
        const known = versions.get(violin) ?? new Set()
        versions.set(violin, known.add(event.record))
        for (const version of known) if (!hosts.has(id) && provesHolder(version, id)) hosts.add(id)
        if (!hosts.has(id))
          world.violate(
            'no-crossing',
            `host ${hostIndex} received a record of a VIOLIN that does not name it`
          )
      }
    }
  }
}
