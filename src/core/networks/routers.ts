/** Decides which of the offered routes a member installs, and through which router. */
import type { HostId } from '../base/ids.ts'
import { containsText } from '../ip/networks.ts'
import { routeOffers } from '../layout/networks.ts'
import type { Spec, SpecRoute } from '../spec/spec.ts'
import { chooseNextHop, type Move, type NextHop, type ProbeHistory } from './next-hop.ts'

/**
 * Members test routers as they test exits, with the last addresses of `exitProbe`. No exit has one of these, so a router
 * cannot attract the DNS queries for an exit.
 */
export const routerProbeNetwork = '198.19.255.240/28'
const probeAddresses = Array.from({ length: 16 }, (_, index) => `198.19.255.${240 + index}`)

export interface RouteCandidate extends SpecRoute {
  /** Absent: the router is a machine of the network. */
  readonly host?: HostId
  /** Marks a fallback: its router offers only this wider subnet, and takes over when the subnet's own routers are dead. */
  readonly wider?: string
  /** Whether the daemon of the router is dead. Its kernel may still forward. */
  readonly isDead?: boolean
  /** False: probes cannot reach the router, as when it is this host itself. */
  readonly canBeProbed?: boolean
}

export interface RouteMove extends Move {
  readonly subnet: string
}

/**
 * Returns one route for each subnet, and the moves that lead there from the `current` routes (next-hop.ts). A route returns
 * from its fallback only if its subnet is `unused`.
 */
export function chooseRoutes(
  candidates: readonly RouteCandidate[],
  current: readonly SpecRoute[],
  historyOf: (via: string) => ProbeHistory | null = () => null,
  unused: readonly string[] = []
): { routes: SpecRoute[]; moves: RouteMove[] } {
  const routes: SpecRoute[] = []
  const moves: RouteMove[] = []
  for (const [subnet, routers] of Map.groupBy(candidates, ({ to }) => to)) {
    const used = routerOf(current, subnet)
    const offered = inOrder(routers, current).map((router) => ({ ...router, history: historyOf(router.via) }))
    const own = offered.find(({ wider, history }) => wider === undefined && history?.forwards === true)
    if (own !== undefined && used !== null && isOnFallback(routers, used) && unused.includes(subnet)) {
      routes.push({ to: subnet, via: own.via })
      moves.push({ from: used, to: own.via, reason: 'returned', subnet })
      continue
    }
    // A living router also stops answering when it loses another one of its LANs. A new route is not probed yet.
    const areDead = offered.every((router) => router.wider !== undefined || isKnownDead(router))
    const mayFallBack = own === undefined && used !== null && (areDead || isOnFallback(routers, used))
    const eligible = offered.filter(({ wider, via }) => wider === undefined || mayFallBack || via === used)
    const { hop, move } = chooseNextHop(eligible, used)
    if (hop !== undefined) routes.push({ to: subnet, via: hop.via })
    if (move !== null) moves.push({ ...move, subnet })
  }
  return { routes, moves }
}

function isKnownDead({ isDead, history }: NextHop): boolean {
  return isDead === true || (history?.forwards === false && history.isDeathConfirmed === true)
}

/** Returns the contested routes without the fallbacks whose subnet has a router that answers, so that their hosts stay quiet. */
export function routesToProbe(
  contested: readonly RouteCandidate[],
  current: readonly SpecRoute[],
  historyOf: (via: string) => ProbeHistory | null
): RouteCandidate[] {
  const served = new Set(
    contested.flatMap(({ to, via, wider }) =>
      wider === undefined && historyOf(via)?.forwards === true ? to : []
    )
  )
  const isUsed = ({ to, via }: SpecRoute): boolean => current.some((one) => one.to === to && one.via === via)
  return contested.filter((route) => route.wider === undefined || !served.has(route.to) || isUsed(route))
}

/** Returns the own routers of the subnets that are on a fallback, except those whose daemons are dead. */
export function returnRoutes(
  candidates: readonly RouteCandidate[],
  current: readonly SpecRoute[]
): RouteCandidate[] {
  return [...Map.groupBy(candidates, ({ to }) => to)]
    .filter(([subnet, routers]) => isOnFallback(routers, routerOf(current, subnet)))
    .flatMap(([, routers]) => routers.filter(({ wider, isDead }) => wider === undefined && isDead !== true))
}

function routerOf(routes: readonly SpecRoute[], subnet: string): string | null {
  return routes.find(({ to }) => to === subnet)?.via ?? null
}

function isOnFallback(routers: readonly RouteCandidate[], used: string | null): boolean {
  return routers.some(({ via, wider }) => via === used && wider !== undefined)
}

/** Sorts the routers of a subnet: its own ones, then the fallbacks by the longest prefix, and by which one carries its wider route. */
function inOrder(routers: readonly RouteCandidate[], current: readonly SpecRoute[]): RouteCandidate[] {
  const lengthOf = ({ to, wider = to }: RouteCandidate): number => Number(wider.split('/')[1])
  const carries = ({ via, wider }: RouteCandidate): number =>
    Number(wider !== undefined && routerOf(current, wider) === via)
  return routers.toSorted((a, b) => lengthOf(b) - lengthOf(a) || carries(b) - carries(a))
}

/** Returns the routes that a member can accept, each through its first router. */
export function acceptableRoutes(spec: Spec, self: string): readonly SpecRoute[] {
  return chooseRoutes(routeOffers(spec, self), []).routes
}

/** Returns the candidates whose subnet has several routers. */
export function contestedRoutes(candidates: readonly RouteCandidate[]): RouteCandidate[] {
  return [...Map.groupBy(candidates, ({ to }) => to).values()].filter(({ length }) => length > 1).flat()
}

/** Returns the subnets that have several routers. */
export function contestedSubnets(candidates: readonly RouteCandidate[]): string[] {
  return [...new Set(contestedRoutes(candidates).map(({ to }) => to))]
}

/** Returns a route for the probes of each router, as far as the addresses suffice. */
export function probeRoutes(contested: readonly RouteCandidate[]): SpecRoute[] {
  const routers = new Set(contested.filter(({ canBeProbed }) => canBeProbed !== false).map(({ via }) => via))
  return [...routers]
    .slice(0, probeAddresses.length)
    .map((via, index) => ({ to: `${probeAddresses[index]}/32`, via }))
}

/** Returns whether the daemon of a router in use is dead, while that of another host with the same offer lives. */
export function hasDeadRouter(routes: readonly SpecRoute[], candidates: readonly RouteCandidate[]): boolean {
  return routes.some((route) => {
    const routers = candidates.filter(({ to, canBeProbed }) => to === route.to && canBeProbed !== false)
    const isDead = routers.find(({ via }) => via === route.via)?.isDead === true
    return isDead && routers.some((router) => router.isDead !== true)
  })
}

/**
 * Returns the candidates that lie in no `local` subnet, and the narrower subnets within them that keep their own routes.
 * `elsewhere` has the routes that this host accepts in other private networks, among which the longest prefix wins.
 */
export function besideOwnRoutes(
  candidates: readonly RouteCandidate[],
  local: readonly string[],
  elsewhere: readonly string[]
): { usable: RouteCandidate[]; excepted: string[] } {
  const usable = candidates.filter(
    ({ to, wider = to }) =>
      !elsewhere.includes(to) &&
      !elsewhere.includes(wider) &&
      !local.some((subnet) => containsText(subnet, to))
  )
  const inner = [...new Set([...local, ...elsewhere])].filter((subnet) =>
    usable.some(({ to }) => containsText(to, subnet))
  )
  const excepted = inner.filter(
    (subnet) => !inner.some((other) => other !== subnet && containsText(other, subnet))
  )
  return { usable, excepted }
}
