/** Warns of the links of a plan whose delays the paths between its hosts would lengthen. */
import type { HostId } from '#core/base/ids.ts'
import { type Distances, distancesBetween } from '#core/layout/placement/distances.ts'
import type { PlacementHost } from '#core/layout/placement/placement.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import { describeLongLinks, findLongLinks, type PathRoundTrips } from '#core/wires/long-links.ts'
import type { HostParts } from '../peers/host-parts.ts'

export function longLinkWarnings(
  { records, peers }: HostParts<'records' | 'peers'>,
  spec: Spec,
  hosts: readonly PlacementHost[],
  hostOf: (entity: SpecEntity) => HostId
): string[] {
  // Most VIOLINs have no delay that crosses hosts, and need no table of a large mesh.
  let distances: Distances | undefined
  const pathOf = (a: HostId, b: HostId): PathRoundTrips | null => {
    distances ??= distancesBetween(hosts)
    const ms = distances.known(a, b)
    return ms === null ? null : { baseMs: ms, recentMs: ms }
  }
  const links = findLongLinks(spec, { hostOf, pathOf, usesWires: records.usesWires(spec) }, (host) =>
    peers.nameOf(host)
  )
  const warning = describeLongLinks(links)
  return warning === null ? [] : [warning]
}
