/** Applies the access rules to the routes that members offer: who may offer a route, and who has a use for it. */
import type { Diagnosis } from '../base/diagnosis.ts'
import type { HostId } from '../base/ids.ts'
import { contains, containsText, type Network, parseNetwork } from '../ip/networks.ts'
import { offeredRoutes, ownAddress, routeOffers, withOfferedRoutes } from '../layout/networks.ts'
import type { RouteCandidate } from '../networks/routers.ts'
import type { Access } from '../spec/access/words.ts'
import type { Spec, SpecEntity, SpecRoute } from '../spec/spec.ts'
import { rangesOf } from './addresses.ts'
import { keysIn, RuleSet } from './rule-set.ts'
import { isAtSite } from './sites.ts'

/** Returns whether `routes:` or `sites:` lists a subnet for a member that contains the whole route. */
function isListed(access: Access | undefined, { hosts: [router] }: SpecEntity, route: string): boolean {
  if (access === undefined || router === undefined) return false
  return [...Object.entries(access.routes ?? {}), ...Object.entries(access.sites ?? {})].some(
    ([name, subnets]) =>
      subnets.some((subnet) => containsText(subnet, route)) && keysIn(access, [name]).includes(router)
  )
}

/** Returns the offered routes of a member that `routes:` permits; without that keyword, all. */
export function permittedRoutes(access: Access | undefined, member: SpecEntity): readonly string[] {
  return offeredRoutes(member).filter((to) => access?.routes === undefined || isListed(access, member, to))
}

/** Returns a spec without the offers that `routes:` forbids, or that lead into the site of another member. */
export function withPermittedRoutes(spec: Spec): Spec {
  const { access } = spec
  if (access?.sites === undefined && access?.routes === undefined) return spec
  const entities = spec.entities.map((entity) => {
    const own = permittedRoutes(access, entity).filter((to) => !isAtOtherSite(access, to, entity.hosts[0]))
    return own.length === offeredRoutes(entity).length ? entity : withOfferedRoutes(entity, own)
  })
  return { ...spec, entities }
}

function isAtOtherSite(access: Access | undefined, route: string, router: HostId | undefined): boolean {
  return isAtSite(access, route) && !isAtSite(access, route, router)
}

/** Returns the permitted offers of all members but one, and for each subnet the fallbacks that the rules permit. */
export function permittedOffers(spec: Spec, except: string): (RouteCandidate & { readonly host: HostId })[] {
  const offers = routeOffers(withPermittedRoutes(spec), except)
  const networks = new Map(offers.map(({ to }) => [to, parseNetwork(to)]))
  const networkOf = (subnet: string): Network => networks.get(subnet) as Network
  const fallbacks = [...Map.groupBy(offers, ({ to }) => to)].flatMap(([subnet, own]) =>
    offers
      .filter(
        ({ to, via }) => contains(networkOf(to), networkOf(subnet)) && !own.some((one) => one.via === via)
      )
      .filter(({ host }) => !isAtOtherSite(spec.access, subnet, host))
      .map((offer) => ({ ...offer, to: subnet, wider: offer.to }))
  )
  return [...offers, ...fallbacks]
}

const ruleSets = new WeakMap<Access, RuleSet>()

/**
 * Returns whether the rules allow any connection between a subnet and a member, or the member's own site. If they allow
 * none, a route to the subnet would only cut off the way that the host has.
 */
export function canUseRoute(access: Access | undefined, member: SpecEntity, route: string): boolean {
  if (access === undefined) return true
  const rules = ruleSets.getOrInsertComputed(access, () => new RuleSet(access))
  const ownEnds = [...member.hosts, ...rangesOf(offeredRoutes(member))]
  return rangesOf([route]).some((far) =>
    ownEnds.some((own) => rules.mayConnect(own, far) || rules.mayConnect(far, own))
  )
}

/** Returns a line for each offer that `routes:` forbids, or only for those of one member. */
export function forbiddenRouteWarnings({ entities, access }: Spec, only?: string): Diagnosis[] {
  return entities
    .filter(({ name }) => (only ?? name) === name)
    .flatMap((member) =>
      offeredRoutes(member)
        .filter((to) => !permittedRoutes(access, member).includes(to))
        .map((to) => ({
          detail: `${member.name} may not route ${to}`,
          remedy: `an owner must add \`${member.name}: ${to}\` to \`routes:\` of \`access:\``
        }))
    )
}

/**
 * Returns a warning for each installed route that takes traffic from a default route, unless the owner has listed it or the
 * operator has `confirmed` it. Any member can begin to offer a subnet that this host has reached through its gateway.
 */
export function hiddenWayWarnings(
  { name, entities, access }: Spec,
  { routes, gateway }: { readonly routes: readonly SpecRoute[]; readonly gateway: string },
  confirmed: readonly SpecRoute[]
): Diagnosis[] {
  return routes.flatMap(({ to, via }) => {
    const router = entities.find((one) => ownAddress(one) === via && offeredRoutes(one).includes(to))
    if (router === undefined || isListed(access, router, to)) return []
    if (confirmed.some((one) => one.to === to && one.via === via)) return []
    const remedy = `to confirm it: violin network join ${name} --accept-routes; to use no routes: --no-accept-routes`
    return { detail: `the route of ${router.name} to ${to} hides the way through ${gateway}`, remedy }
  })
}
