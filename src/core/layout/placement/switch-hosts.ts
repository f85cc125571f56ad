/** Decides which hosts can switch a vLAN, and in which order. */
import { findByName } from '../../base/find-by-name.ts'
import type { HostId } from '../../base/ids.ts'
import { fullMeshHosts } from '../../base/trunk-limits.ts'
import { entitiesOn } from '../../spec/lan-index.ts'
import type { Spec, Topology, TopologyLan } from '../../spec/spec.ts'
import { isGuest } from '../doors.ts'
import { findHost, type NamedHost } from './find-host.ts'
import { bySwitchDelay, type RoundTrip } from './shorten-paths.ts'

/**
 * Returns the candidates for a vLAN's vSwitch: the hosts that the file names, or otherwise the hosts with a port on the
 * vLAN. Hosts with the shortest delay to all ports come first, then hosts with the most ports, because frames between
 * these ports stay on the host. Failover hosts come last. A former order that is still valid is kept, so that no vSwitch moves unnecessarily.
 */
export function placeSwitch(
  lan: TopologyLan,
  topology: Topology,
  entities: ReadonlyMap<string, { readonly hosts: readonly HostId[] }>,
  hosts: readonly NamedHost[],
  previous: Spec | null,
  rank: (name: string, host: HostId) => string,
  roundTrip: RoundTrip | null
): { hosts: readonly HostId[]; why: string } {
  if (lan.vswitch.length > 0)
    return {
      hosts: [...new Set(lan.vswitch.map((name) => findHost(name, hosts, `the vswitch of ${lan.name}`).id))],
      why: 'set in the file'
    }
  const ports = new Map<HostId, number>()
  const onLan = entitiesOn(topology.entities, lan.name)
  const nonGuests = onLan.filter((entity) => !isGuest(entity))
  // Guests only switch vLANs without other entities: they come and go, and could read all frames.
  for (const entity of nonGuests.length > 0 ? nonGuests : onLan) {
    const count = entity.nics.filter((nic) => nic.lan === lan.name).length
    for (const [index, host] of entities.get(entity.name)?.hosts.entries() ?? [])
      if (count > 0) ports.set(host, (ports.get(host) ?? 0) + (index === 0 ? count : 0))
  }
  const formerCandidates = findByName(previous?.lans ?? [], lan.name)?.hosts ?? []
  const keptCandidates = formerCandidates.filter((host) => ports.has(host))
  const kept = new Set(keptCandidates)
  const added = [...ports.keys()].filter((host) => !kept.has(host))
  const delay = new Map(bySwitchDelay(ports, roundTrip ?? (() => 0)).map(({ host, ms }) => [host, ms]))
  added.sort(
    (a, b) =>
      (delay.get(a) as number) - (delay.get(b) as number) ||
      (ports.get(b) as number) - (ports.get(a) as number) ||
      compareRanks(rank(lan.name, a), rank(lan.name, b))
  )
  const why =
    roundTrip === null
      ? 'hosts with the most ports on it first'
      : 'hosts with the shortest delay to its ports first'
  const candidates = [...keptCandidates, ...added]
  const isSpread = roundTrip !== null && keptCandidates.length === 0 && candidates.length > fullMeshHosts
  return { hosts: isSpread ? firstOfEachSite(candidates, roundTrip) : candidates, why }
}

/**
 * Moves the first host of each site to the front. Only the first candidates of a large vLAN can switch it, and send its
 * broadcast frames on to their site.
 */
function firstOfEachSite(hosts: readonly HostId[], roundTrip: RoundTrip): HostId[] {
  const first: HostId[] = []
  for (const host of hosts) if (first.every((other) => roundTrip(host, other) > 0)) first.push(host)
  return [...first, ...hosts.filter((host) => !first.includes(host))]
}

export function compareRanks(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}
