/** Warns of the links of a plan whose delays the paths between its hosts would lengthen. */
import { sentenceOf } from '#core/base/diagnosis.ts'
import type { HostId } from '#core/base/ids.ts'
import { type Distances, distancesBetween } from '#core/layout/placement/distances.ts'
import type { PlacementHost } from '#core/layout/placement/placement.ts'
import type { ViolinView } from '#core/records/view.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import { describeLongLinks, findLongLinks, type PathRoundTrips } from '#core/wires/long-links.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { switchOf } from '../status/show.ts'
import type { Violins } from '../status/violins.ts'

interface Parts extends HostParts<'peers'> {
  readonly violins: Pick<Violins, 'statusesOf'>
}

export async function longLinkWarnings(
  { peers, violins }: Parts,
  existing: ViolinView | null,
  spec: Spec,
  hosts: readonly PlacementHost[],
  hostOf: (entity: SpecEntity) => HostId
): Promise<string[]> {
  // Most VIOLINs have no delay that crosses hosts, and need no table of a large mesh.
  let distances: Distances | undefined
  const pathOf = (a: HostId, b: HostId): PathRoundTrips | null => {
    distances ??= distancesBetween(hosts)
    const ms = distances.known(a, b)
    return ms === null ? null : { baseMs: ms, recentMs: ms }
  }
  // A vSwitch that has failed over, or was moved, stays where it is.
  const passesVswitch = spec.lans.some(({ switching }) => switching !== undefined)
  const statuses = existing !== null && passesVswitch ? await violins.statusesOf(existing) : new Map()
  const vswitchOf = (name: string): HostId | null => {
    const { active } = switchOf(name, statuses)
    return active !== null && findByName(spec.lans, name)?.hosts.includes(active) === true ? active : null
  }
  const links = findLongLinks(spec, { hostOf, pathOf, vswitchOf }, (host) => peers.nameOf(host))
  const warning = describeLongLinks(links)
  return warning === null ? [] : [sentenceOf(warning)]
}
