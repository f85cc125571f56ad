/**
 * Finds the shortest paths, in routers, to the vLANs of a VIOLIN. Hosts of different releases compute the routes of one
 * VIOLIN, and packets loop if they disagree. So a change of any result needs a new record format. Pure.
 */
import { findByName } from '../base/find-by-name.ts'
import { entitiesOn, lansOf } from '../spec/lan-index.ts'
import { isOutsideOf } from '../spec/realms.ts'
import type { SpecEntity, SpecLan, SpecNic, SpecRoute } from '../spec/spec.ts'
import { addressOf } from './addresses.ts'

type GraphLan = Pick<SpecLan, 'name' | 'subnet' | 'ipv6'>
type GraphNic = Pick<SpecNic, 'lan' | 'ips'>

interface GraphRouter extends Pick<SpecEntity, 'name' | 'nat' | 'natKind'> {
  readonly nics: readonly GraphNic[]
}

/** The parts of a VIOLIN on which static routes depend, in the order of its file. The lists must not change. */
export interface RouteGraph {
  readonly lans: readonly GraphLan[]
  readonly routers: readonly GraphRouter[]
}

/** The next hop to each reachable vLAN; null: the vLAN is directly connected. */
export type NextHops = Map<string, string | null>

export function routeGraphOf(
  lans: readonly GraphLan[],
  entities: readonly (GraphRouter & Pick<SpecEntity, 'kind'>)[]
): RouteGraph {
  return {
    lans: lans.map(({ name, subnet, ipv6 }) => ({ name, ...(subnet && { subnet }), ...(ipv6 && { ipv6 }) })),
    routers: entities
      .filter(({ kind }) => kind === 'router')
      .map(({ name, nat, natKind, nics }) => ({
        name,
        ...(nat !== undefined && natKind !== undefined && { nat, natKind }),
        nics: nics.map(({ lan, ips }) => ({ lan, ips }))
      }))
  }
}

/** Returns the routes of a router to all vLANs that it reaches through other routers, those of IPv4 first. */
export function routesToLans(graph: RouteGraph, router: string): SpecRoute[] {
  const nics = findByName(graph.routers, router)?.nics ?? []
  return [false, true].flatMap((ipv6) =>
    lanRoutes(graph, nextHops(graph, connectedLans(nics, ipv6), ipv6), ipv6)
  )
}

/** Returns whether {@link routesToLans} has more routes than a limit. The search ends there. */
export function exceedsRoutes(graph: RouteGraph, router: string, limit: number): boolean {
  const nics = findByName(graph.routers, router)?.nics ?? []
  let count = 0
  for (const ipv6 of [false, true])
    for (const lan of search(graph, connectedLans(nics, ipv6), ipv6))
      if (prefixOf(findByName(graph.lans, lan), ipv6) !== undefined && ++count > limit) return true
  return false
}

/** Returns the vLANs on which some vNICs have an address of a family. */
export function connectedLans(nics: readonly GraphNic[], ipv6: boolean): NextHops {
  return new Map(nics.filter((nic) => addressOf(nic, ipv6) !== undefined).map(({ lan }) => [lan, null]))
}

/** Returns the connected vLANs, and all that routers reach from them. */
export function nextHops(graph: RouteGraph, connected: NextHops, ipv6: boolean): NextHops {
  const nextHop = new Map(connected)
  for (const _ of search(graph, nextHop, ipv6));
  return nextHop
}

/** Adds vLANs to `nextHop`, the nearest first, and yields their names. Equal paths are chosen in the file's order. */
function* search(graph: RouteGraph, nextHop: NextHops, ipv6: boolean): Generator<string, void, void> {
  // The iteration also visits the vLANs that it adds, which makes it a breadth-first search.
  for (const [lan, via] of nextHop)
    for (const [next, router] of adjacentLans(graph, lan, ipv6)) {
      if (nextHop.has(next)) continue
      nextHop.set(next, via ?? router)
      yield next
    }
}

type Adjacent = ReadonlyMap<string, string>
/** The results of {@link adjacentLans} for IPv4 and IPv6, by vLAN. */
const adjacents = new WeakMap<RouteGraph, readonly [Map<string, Adjacent>, Map<string, Adjacent>]>()

/** Returns the vLANs that are one router away, each with the address of the first such router. */
function adjacentLans(graph: RouteGraph, lan: string, ipv6: boolean): Adjacent {
  const families = adjacents.getOrInsertComputed(graph, () => [new Map(), new Map()])
  const byLan = families[ipv6 ? 1 : 0]
  const known = byLan.get(lan)
  if (known !== undefined) return known
  const lans = new Map<string, string>()
  for (const router of entitiesOn(graph.routers, lan)) {
    const nics = router.nics.filter((nic) => addressOf(nic, ipv6) !== undefined)
    const entry = nics.find((nic) => nic.lan === lan)
    if (entry === undefined || (!ipv6 && isOutsideOf(router, lan))) continue
    for (const nic of nics) if (!lans.has(nic.lan)) lans.set(nic.lan, addressOf(entry, ipv6) as string)
  }
  byLan.set(lan, lans)
  return lans
}

/** Returns a route for each vLAN that has a next hop, in the order of the file. */
export function lanRoutes({ lans }: RouteGraph, nextHop: NextHops, ipv6: boolean): SpecRoute[] {
  const nics = Array.from(nextHop.keys(), (lan) => ({ lan }))
  return lansOf(lans, { nics }).flatMap((lan) => {
    const via = nextHop.get(lan.name)
    const to = prefixOf(lan, ipv6)
    return typeof via === 'string' && to !== undefined ? [{ to, via }] : []
  })
}

/** Returns the most routes that {@link routesToLans} can have. */
export function countPrefixes(lans: readonly GraphLan[]): number {
  return lans.flatMap(({ subnet, ipv6 }) => [subnet, ipv6]).filter((prefix) => prefix !== undefined).length
}

function prefixOf(lan: GraphLan | undefined, ipv6: boolean): string | undefined {
  return ipv6 ? lan?.ipv6 : lan?.subnet
}
