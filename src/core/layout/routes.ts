/**
 * The routes of all entities to every vLAN, along the shortest paths in routers, and to the real network through an open
 * jetway. No IPv4 route leads into the realm of a NAT. Pure.
 */
import { ViolinError } from '../base/errors.ts'
import { specLimits } from '../spec/limits.ts'
import { entitiesOn } from '../spec/lan-index.ts'
import { findByName } from '../base/find-by-name.ts'
import { isMachine } from '../spec/drivers.ts'
import { isOutsideOf, realmsOf } from '../spec/realms.ts'
import { addressOf } from './addresses.ts'
import {
  connectedLans,
  exceedsRoutes,
  lanRoutes,
  type NextHops,
  nextHops,
  type RouteGraph,
  routeGraphOf
} from './shortest-paths.ts'
import {
  byDhcp,
  noGateway,
  type SpecEntity,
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

/**
 * Returns the routes of an entity for its record, those of IPv4 first. A router with too many gets only its default route,
 * and its host computes the others. Throws ViolinError `too-large` if another entity has too many.
 */
export function routesOf(
  entity: TopologyEntity,
  nics: readonly SpecNic[],
  topology: Topology,
  addressed: readonly Addressed[]
): Pick<SpecEntity, 'routes' | 'computesRoutes'> {
  if (isMachine(entity) && entity.kind !== 'host') return routerRoutes(entity, topology, addressed)
  const routes = [false, true].flatMap((ipv6) =>
    // Attached hosts and jetways keep the default routes of their own networks.
    isMachine(entity)
      ? hostRoutes(entity, nics, topology, addressed, ipv6)
      : distantRoutes(entity.name, topology, addressed, ipv6)
  )
  if (routes.length <= specLimits.routes) return { routes }
  throw new ViolinError(
    'too-large',
    `${entity.name} needs ${routes.length} static routes; the limit is ${specLimits.routes}`,
    isMachine(entity) ? 'give its vLAN a router as gateway' : 'use fewer vLANs'
  )
}

/** Returns the routes of a router: to every vLAN unless it has a routing protocol, and its default route. */
function routerRoutes(
  router: TopologyEntity,
  topology: Topology,
  addressed: readonly Addressed[]
): Pick<SpecEntity, 'routes' | 'computesRoutes'> {
  const { name, routing = 'static' } = router
  if (routing === 'none') return { routes: [] }
  const toExit = defaultRoute(router, topology, addressed)
  if (routing !== 'static') return { routes: toExit }
  if (exceedsRoutes(graphOf(topology, addressed), name, specLimits.routes - toExit.length))
    return { routes: toExit, computesRoutes: true }
  const toLans = (ipv6: boolean): SpecRoute[] => distantRoutes(name, topology, addressed, ipv6)
  return { routes: [...toLans(false), ...toExit, ...toLans(true)] }
}

/**
 * Returns the route of a router to the first of its {@link exitsOf}; none: it reaches no exit. Jetways and NATs with a kind
 * translate only IPv4. A router with a routing protocol gets only a route to an exit on its own vLANs, and announces that
 * route to the other routers.
 */
function defaultRoute(
  router: TopologyEntity,
  topology: Topology,
  addressed: readonly Addressed[]
): SpecRoute[] {
  const { name, routing = 'static' } = router
  const exits = exitsOf(router, topology, addressed)
  if (exits.length === 0) return []
  const connected = ownLans(name, addressed, false)
  const nextHop = routing === 'static' ? nextHops(graphOf(topology, addressed), connected, false) : connected
  for (const nic of exits) {
    const hop = nextHop.get(nic.lan)
    const via = hop === null ? addressOf(nic, false) : hop
    if (via !== undefined) return [{ to: 'default', via }]
  }
  return []
}

/**
 * Returns the vNICs to which a router's default route can lead: those of open jetways, those of the NAT that the router
 * is behind, and for a NAT with a kind that of the gateway outside.
 */
function exitsOf(router: TopologyEntity, topology: Topology, addressed: readonly Addressed[]): SpecNic[] {
  const outside = router.natKind === undefined ? undefined : findByName(topology.lans, router.nat ?? '')
  const realm = realmsOf(topology).get(outside?.name ?? router.nics[0]?.lan ?? '')
  const nat = indexOf(addressed).byName.get(realm ?? '')
  const gateway =
    outside === undefined || outside.gateway === noGateway ? undefined : gatewayOf(outside, addressed)
  return [
    ...waysOut(addressed).flatMap(({ nics }) => nics.slice(0, 1)),
    ...(nat?.nics.filter(({ lan }) => lan !== nat.entity.nat) ?? []),
    ...(gateway?.nics.filter(({ lan }) => lan === router.nat) ?? [])
  ]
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
 * vLAN with one of them counts. Without one, a vHost outside of NATs needs an IPv6 route for each vLAN behind them.
 */
function hostRoutes(
  { name }: TopologyEntity,
  nics: readonly SpecNic[],
  topology: Topology,
  addressed: readonly Addressed[],
  ipv6: boolean
): SpecRoute[] {
  for (const nic of nics) {
    const lan = findByName(topology.lans, nic.lan) as TopologyLan
    if (lan.gateway === noGateway || addressOf(nic, ipv6) === undefined) continue
    const gateway = gatewayOf(lan, addressed) ?? (ipv6 ? undefined : jetwayOf(lan, addressed))
    const gatewayNic = gateway?.nics.find((candidate) => candidate.lan === nic.lan)
    const via = gatewayNic === undefined ? undefined : addressOf(gatewayNic, ipv6)
    if (via !== undefined) return [{ to: 'default', via }]
  }
  const isBesideNat = ({ lan }: SpecNic): boolean =>
    findByName(topology.lans, lan)?.gateway !== noGateway &&
    entitiesOn(indexOf(addressed).routers, lan).some(({ entity }) => isOutsideOf(entity, lan))
  return ipv6 && nics.some(isBesideNat) ? distantRoutes(name, topology, addressed, ipv6) : []
}

/** Returns the router of a vLAN: the one that the vLAN names as its gateway, or the first that forwards for it. */
export function gatewayOf(
  { name, gateway }: TopologyLan,
  addressed: readonly Addressed[]
): Addressed | undefined {
  return entitiesOn(indexOf(addressed).routers, name).find(
    ({ entity }) =>
      !isOutsideOf(entity, name) &&
      (gateway === undefined || gateway === noGateway || entity.name === gateway)
  )
}

/** Returns the open jetway that is the default route of a vLAN without a router. */
function jetwayOf(lan: TopologyLan, addressed: readonly Addressed[]): Addressed | undefined {
  return entitiesOn(waysOut(addressed), lan.name)[0]
}

function waysOut(addressed: readonly Addressed[]): readonly Addressed[] {
  return indexOf(addressed).waysOut
}

interface Index {
  readonly byName: ReadonlyMap<string, Addressed>
  readonly routers: readonly Addressed[]
  readonly waysOut: readonly Addressed[]
}

const indexes = new WeakMap<readonly Addressed[], Index>()

/** Returns the entities that routes depend on. They are found once, because every entity needs them. */
function indexOf(addressed: readonly Addressed[]): Index {
  return indexes.getOrInsertComputed(addressed, () => ({
    byName: new Map(addressed.map((one) => [one.entity.name, one])),
    routers: addressed.filter(({ entity }) => entity.kind === 'router'),
    waysOut: addressed.filter(({ entity }) => isWayOut(entity))
  }))
}

const graphs = new WeakMap<readonly Addressed[], RouteGraph>()

function graphOf({ lans }: Topology, addressed: readonly Addressed[]): RouteGraph {
  return graphs.getOrInsertComputed(addressed, () =>
    routeGraphOf(
      lans,
      indexOf(addressed).routers.map(({ entity, nics }) => ({ ...entity, nics }))
    )
  )
}

function ownLans(self: string, addressed: readonly Addressed[], ipv6: boolean): NextHops {
  const { entity, nics } = indexOf(addressed).byName.get(self) as Addressed
  const requestsAddress = entity.nics.some(({ ip }) => ip === byDhcp) && !ipv6
  return requestsAddress ? new Map(nics.map(({ lan }) => [lan, null])) : connectedLans(nics, ipv6)
}

/** Returns the routes of an entity to all vLANs that it reaches through routers. */
function distantRoutes(
  self: string,
  topology: Topology,
  addressed: readonly Addressed[],
  ipv6: boolean
): SpecRoute[] {
  const graph = graphOf(topology, addressed)
  return lanRoutes(graph, nextHops(graph, ownLans(self, addressed, ipv6), ipv6), ipv6)
}
