/**
 * Groups the hosts of a vLAN by site. The vSwitch sends one copy of each broadcast or multicast frame to a distant site,
 * where one host, the replicator, sends it on to its neighbours (assisted replication, as in RFC 9574).
 */
import type { HostKey } from '../base/ids.ts'
import { sameSiteMs } from './placement/coordinate.ts'

/** Round trip above which two hosts are no longer neighbours. Higher than `sameSiteMs`, so that small changes have no effect. */
const formerSiteMs = 1.5 * sameSiteMs
/** Maximum number of neighbours that a host reports: their keys fit into one control datagram. */
export const maxNeighbours = 64

/** Returns whether two hosts are neighbours. `roundTripMs`: of their direct path; null: it does not answer. */
export function areNeighbours(before: boolean, roundTripMs: number | null): boolean {
  return roundTripMs !== null && roundTripMs < (before ? formerSiteMs : sameSiteMs)
}

/** Hosts that get one copy of each frame together. */
export interface Site {
  readonly hosts: readonly HostKey[]
  /** The hosts that have all others of the site as neighbours, and may send frames on. There is at least one. */
  readonly replicators: readonly HostKey[]
}

export interface SiteInput {
  /** Hosts to which the vSwitch sends frames. */
  readonly hosts: readonly HostKey[]
  /** Hosts that may send frames on: those that can become the vSwitch, and so could change all frames anyway. */
  readonly candidates: ReadonlySet<HostKey>
  /** Neighbours of the vSwitch. They get their own copies, because those stay within the site. */
  readonly ownNeighbours: ReadonlySet<HostKey>
  /** Returns the neighbours that a host reports; null: it reports none. */
  readonly neighboursOf: (host: HostKey) => ReadonlySet<HostKey> | null
}

/**
 * Returns the distant sites with two hosts or more. All other hosts get their own copies. `former` is the last result: a
 * site keeps its hosts as long as they are neighbours.
 */
export function groupBySite(input: SiteInput, former: readonly Site[]): Site[] {
  const { candidates, ownNeighbours, neighboursOf } = input
  const remaining = new Set(
    input.hosts.filter((host) => !ownNeighbours.has(host) && neighboursOf(host) !== null).toSorted()
  )
  const reach = (host: HostKey): HostKey[] =>
    [...remaining].filter((other) => other === host || neighboursOf(host)?.has(other) === true)
  const formerCentres = new Set(former.map(({ replicators }) => replicators[0]))
  const sites: Site[] = []
  for (;;) {
    const centres = [...remaining].filter((host) => candidates.has(host))
    const [largest] = centres
      .map((host) => ({ host, hosts: reach(host) }))
      .toSorted(
        (a, b) =>
          Number(formerCentres.has(b.host)) - Number(formerCentres.has(a.host)) ||
          b.hosts.length - a.hosts.length
      )
      .filter(({ hosts }) => hosts.length > 1)
    if (largest === undefined) return sites
    const { host: centre, hosts } = largest
    const others = hosts.filter(
      (host) =>
        host !== centre &&
        candidates.has(host) &&
        hosts.every((one) => one === host || neighboursOf(host)?.has(one))
    )
    sites.push({ hosts, replicators: [centre, ...others] })
    for (const host of hosts) remaining.delete(host)
  }
}
