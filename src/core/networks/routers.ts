/** Decides which of the offered routes a member installs, and through which router. */
import type { HostId } from '../base/ids.ts'
import { containsText } from '../ip/networks.ts'
import { routeOffers } from '../layout/networks.ts'
import type { Spec, SpecRoute } from '../spec/spec.ts'

/**
 * Members test routers as they test exits, with the last addresses of `exitProbe`. No exit has one of these, so a router
 * cannot attract the DNS queries for an exit.
 */
export const routerProbeNetwork = '198.19.255.240/28'
const probeAddresses = Array.from({ length: 16 }, (_, index) => `198.19.255.${240 + index}`)

export interface RouteCandidate extends SpecRoute {
  /** Whether the daemon of the router is dead. Its kernel may still forward. */
  readonly isDead?: boolean
  readonly answersProbes?: boolean
}

const health = { forwards: 0, untested: 1, failed: 2, dead: 3 } as const

/**
 * Returns one route for each subnet. The current router stays until it fails and another one is better, because a change
 * ends translated connections. `forwards` returns the result of a router's last probe; null: there is none.
 */
export function chooseRoutes(
  candidates: readonly RouteCandidate[],
  current: readonly SpecRoute[] = [],
  forwards: (via: string) => boolean | null = () => null
): SpecRoute[] {
  const healthOf = ({ via, isDead }: RouteCandidate): number => {
    if (forwards(via) === true) return health.forwards
    if (isDead === true) return health.dead
    return forwards(via) === null ? health.untested : health.failed
  }
  return Array.from(
    Map.groupBy(candidates, ({ to }) => to),
    ([to, routers]) => {
      const best = routers.reduce((first, next) => (healthOf(next) < healthOf(first) ? next : first))
      const used = routers.find(({ via }) => current.some((route) => route.to === to && route.via === via))
      const stays = used !== undefined && healthOf(used) <= Math.max(health.untested, healthOf(best))
      return { to, via: stays ? used.via : best.via }
    }
  )
}

/** Returns the routes that a member can accept, each through its `current` router, or else the first living one. */
export function acceptableRoutes(
  spec: Spec,
  self: string,
  isDead: (host: HostId) => boolean = () => false,
  current: readonly SpecRoute[] = []
): readonly SpecRoute[] {
  return chooseRoutes(
    routeOffers(spec, self).map((offer) => ({ ...offer, isDead: isDead(offer.host) })),
    current
  )
}

/** A route in use, and the other routers of its subnet. */
export interface Contest extends SpecRoute {
  readonly spares: readonly string[]
}

export function contestsOf(chosen: readonly SpecRoute[], candidates: readonly SpecRoute[]): Contest[] {
  return chosen.map((route) => ({
    ...route,
    spares: candidates.filter(({ to, via }) => to === route.to && via !== route.via).map(({ via }) => via)
  }))
}

/** Returns the subnets that have several routers, of which one at least answers probes. */
export function contestedSubnets(candidates: readonly RouteCandidate[]): string[] {
  return [...new Set(probedAmong(candidates).map(({ to }) => to))]
}

/** Returns a route for the probes of each router that has a rival in one of the lists. */
export function probeRoutes(...lists: readonly (readonly RouteCandidate[])[]): SpecRoute[] {
  const routers = [...new Set(lists.flatMap(probedAmong).map(({ via }) => via))]
  return routers
    .slice(0, probeAddresses.length)
    .map((via, index) => ({ to: `${probeAddresses[index]}/32`, via }))
}

function probedAmong(candidates: readonly RouteCandidate[]): RouteCandidate[] {
  return [...Map.groupBy(candidates, ({ to }) => to).values()]
    .flatMap((routers) => (routers.length > 1 ? routers : []))
    .filter(({ answersProbes }) => answersProbes === true)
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
    ({ to }) => !elsewhere.includes(to) && !local.some((subnet) => containsText(subnet, to))
  )
  const inner = [...new Set([...local, ...elsewhere])].filter((subnet) =>
    usable.some(({ to }) => containsText(to, subnet))
  )
  const excepted = inner.filter(
    (subnet) => !inner.some((other) => other !== subnet && containsText(other, subnet))
  )
  return { usable, excepted }
}
