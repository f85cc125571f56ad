/** Keeps a VIOLIN whole on one host. Pure. */
import { ViolinError } from '../../base/errors.ts'
import type { HostId } from '../../base/ids.ts'
import { isMachine } from '../../spec/drivers.ts'
import type { Spec, Topology } from '../../spec/spec.ts'
import type { Placement } from '../resolve.ts'
import { findHost } from './find-host.ts'
import type { PlacementHost } from './placement.ts'

/** Pins all machines and vSwitches to a host, whatever hosts the file names. Jetways keep theirs. */
export function onHost(topology: Topology, on: string): Topology {
  const entities = topology.entities.map((entity) => {
    if (!isMachine(entity)) return entity
    // Both settings need other hosts.
    const { snapshotSeconds: _, restart, ...others } = entity
    return { ...others, on, ...(restart === undefined || restart === 'failover' ? {} : { restart }) }
  })
  return { ...topology, entities, lans: topology.lans.map((lan) => ({ ...lan, vswitch: [] })) }
}

/**
 * Tries the hosts of the former version, then each host of `among` alone (fewest entities first), then all of these
 * together. Unchosen hosts come after all others. Entities with `on:` keep their hosts. Throws ViolinError as `place`, or `unknown-host`.
 */
export function placeWhole(
  among: readonly string[],
  hosts: readonly PlacementHost[],
  previous: Spec | null,
  place: (hosts: readonly PlacementHost[]) => Placement
): Placement {
  const sorted = among
    .map((name) => findHost(name, hosts))
    .toSorted((a, b) => a.load - b.load || b.freeMemoryMiB - a.freeMemoryMiB || (a.id < b.id ? -1 : 1))
  const all = sorted.map(({ id }) => id)
  const chosen = sorted.flatMap(({ id, unchosen }) => (unchosen === undefined ? id : []))
  const unchosen = all.filter((id) => !chosen.includes(id))
  const former = previous?.entities.flatMap((one) => (one.pinned ? [] : one.hosts)) ?? []
  const placeOn = (allowed: readonly HostId[]): Placement =>
    place(hosts.map((host) => (allowed.includes(host.id) ? host : { ...host, isExcluded: true })))
  const attempts = [former, ...chosen.map((id) => [id])]
  if (unchosen.length > 0) attempts.push([...former, ...chosen], ...unchosen.map((id) => [id]))
  for (const allowed of attempts.filter(({ length }) => length > 0)) {
    try {
      return placeOn(allowed)
    } catch (error: unknown) {
      if (!(error instanceof ViolinError) || error.code !== 'no-placement') throw error
    }
  }
  return placeOn([...former, ...all])
}
