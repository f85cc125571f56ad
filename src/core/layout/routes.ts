/**
 * The routes of all entities to every vLAN, along the shortest paths in routers, and to the real network through an open
 * jetway. Pure.
 */
import { isMachine } from '../spec/drivers.ts'
import { addressOf } from './addresses.ts'
import {
  byDhcp,
  noGateway,
  type SpecNic,
  type SpecRoute,
  type Topology,
  type TopologyEntity,
  type TopologyLan
} from '../spec/spec.ts'

/** An entity whose vNICs have addresses. */
export interface Addressed {
  readonly entity: TopologyEntity
  readonly nics: readonly SpecNic[]
}

/** Returns the routes of an entity in one address family. */
export function routesOf(
  entity: TopologyEntity,
  nics: readonly SpecNic[],
  topology: Topology,
  addressed: readonly Addressed[],
  ipv6: boolean
): SpecRoute[] {
  // Attached hosts and jetways keep the default routes of their own networks.
  if (!isMachine(entity)) return lanRoutes(entity.name, topology, addressed, ipv6).routes
  if (entity.kind === 'host') return hostRoutes(nics, topology, addressed, ipv6)
  return routerRoutes(entity, topology, addressed, ipv6)
}

/**
 * Returns the routes of a router: to every vLAN, and to the real network through the first open jetway. A router with a
 * routing protocol gets only a route to a jetway on its own vLANs, and announces that route to the other routers.
 */
function routerRoutes(
  { name, routing = 'static' }: TopologyEntity,
  topology: Topology,
  addressed: readonly Addressed[],
  ipv6: boolean
): SpecRoute[] {
  const hasWayOut = !ipv6 && addressed.some((one) => isWayOut(one.entity))
  if (routing === 'none' || (routing !== 'static' && !hasWayOut)) return []
  const { routes, nextHop } = lanRoutes(name, topology, addressed, ipv6)
  const staticRoutes = routing === 'static' ? routes : []
  // Jetways translate only IPv4.
  if (ipv6) return staticRoutes
  for (const { entity, nics } of addressed) {
    const [nic] = nics
    if (nic === undefined || !isWayOut(entity)) continue
    const hop = nextHop.get(nic.lan)
    const via = hop === null ? addressOf(nic, ipv6) : routing === 'static' ? hop : undefined
    if (via !== undefined) return [...staticRoutes, { to: 'default', via }]
  }
  return staticRoutes
}

/**
 * Returns whether a jetway can be a default route: it must be open and translate addresses. A closed jetway would
 * discard all packets.
 */
function isWayOut({ jetway }: TopologyEntity): boolean {
  return jetway?.mode === 'nat' && jetway.enabled === true
}

/**
 * Returns the default route of a vHost: through the router of a vLAN, or else through the open jetway there. The first
 * vLAN with one of them counts.
 */
function hostRoutes(
  nics: readonly SpecNic[],
  topology: Topology,
  addressed: readonly Addressed[],
  ipv6: boolean
): SpecRoute[] {
  for (const nic of nics) {
    const lan = topology.lans.find(({ name }) => name === nic.lan) as TopologyLan
    if (lan.gateway === noGateway || addressOf(nic, ipv6) === undefined) continue
    const gateway = gatewayOf(lan, addressed) ?? (ipv6 ? undefined : jetwayOf(lan, addressed))
    const gatewayNic = gateway?.nics.find((candidate) => candidate.lan === nic.lan)
    const via = gatewayNic === undefined ? undefined : addressOf(gatewayNic, ipv6)
    if (via !== undefined) return [{ to: 'default', via }]
  }
  return []
}

/** Returns the router of a vLAN: the one that the vLAN names as its gateway, or the first. */
export function gatewayOf(
  { name, gateway }: TopologyLan,
  addressed: readonly Addressed[]
): Addressed | undefined {
  return addressed.find(
    ({ entity, nics }) =>
      entity.kind === 'router' &&
      (gateway === undefined || gateway === noGateway || entity.name === gateway) &&
      nics.some((nic) => nic.lan === name)
  )
}

/** Returns the open jetway that is the default route of a vLAN without a router. */
function jetwayOf(lan: TopologyLan, addressed: readonly Addressed[]): Addressed | undefined {
  return addressed.find(({ entity, nics }) => isWayOut(entity) && nics.some((nic) => nic.lan === lan.name))
}

/**
 * Returns the next hops on the shortest paths (in routers) to all other vLANs; null: the vLAN is directly connected.
 * Equal paths are chosen in the file's order.
 */
function lanRoutes(
  self: string,
  topology: Topology,
  addressed: readonly Addressed[],
  ipv6: boolean
): { readonly routes: SpecRoute[]; readonly nextHop: ReadonlyMap<string, string | null> } {
  /** The routers of each vLAN, with their first vNIC there. */
  const routersByLan = new Map<
    string,
    Map<string, { readonly nic: SpecNic; readonly nics: readonly SpecNic[] }>
  >()
  for (const { entity, nics } of addressed) {
    if (entity.kind !== 'router' || entity.name === self) continue
    const nicsWithAddress = nics.filter((nic) => addressOf(nic, ipv6) !== undefined)
    for (const nic of nicsWithAddress.toReversed()) {
      const routers = routersByLan.get(nic.lan) ?? new Map()
      routersByLan.set(nic.lan, routers.set(entity.name, { nic, nics: nicsWithAddress }))
    }
  }
  const selfEntry = addressed.find(({ entity }) => entity.name === self)
  const nextHop = new Map<string, string | null>()
  const requestsAddress = selfEntry?.entity.nics.some(({ ip }) => ip === byDhcp) === true && !ipv6
  for (const nic of selfEntry?.nics ?? [])
    if (requestsAddress || addressOf(nic, ipv6) !== undefined) nextHop.set(nic.lan, null)
  const queue = [...nextHop.keys()]
  for (let lan = queue.shift(); lan !== undefined; lan = queue.shift()) {
    const via = nextHop.get(lan) as string | null
    for (const { nic: routerNic, nics } of routersByLan.get(lan)?.values() ?? [])
      for (const nic of nics) {
        if (nextHop.has(nic.lan)) continue
        nextHop.set(nic.lan, via ?? (addressOf(routerNic, ipv6) as string))
        queue.push(nic.lan)
      }
  }
  const routes = topology.lans.flatMap((lan) => {
    const via = nextHop.get(lan.name)
    const to = ipv6 ? lan.ipv6 : lan.subnet
    return typeof via === 'string' && to !== undefined ? [{ to, via }] : []
  })
  return { routes, nextHop }
}
