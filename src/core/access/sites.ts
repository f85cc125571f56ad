/** Applies `sites:` of the access rules to the routes that members offer. */
import type { Diagnosis } from '../base/diagnosis.ts'
import { overlapsText } from '../ip/networks.ts'
import { offeredRoutes } from '../layout/networks.ts'
import type { Access } from '../spec/access/words.ts'
import type { Spec } from '../spec/spec.ts'
import { sitesOf } from './rule-set.ts'

/** Returns whether an address, or a part of a subnet, belongs to a site. With `router`, to a site of the member with that key. */
export function isAtSite(access: Access | undefined, network: string, router?: string): boolean {
  return sitesOf(access).some(
    ({ subnet, routers }) =>
      (router === undefined || routers.includes(router)) && overlapsText(subnet, network)
  )
}

/** Returns a line for each route that competes with an earlier one of another member, or only those that concern one member. */
export function overlapWarnings({ name, entities, access }: Spec, only?: string): Diagnosis[] {
  const offers = entities.flatMap((entity) =>
    offeredRoutes(entity).map((to) => ({
      to,
      by: entity.name,
      isListed: isAtSite(access, to, entity.hosts[0])
    }))
  )
  return offers.flatMap((offer, index) => {
    // The longest prefix wins, except that a listed site excludes the routes of other members.
    const competes = ({ to, isListed }: typeof offer): boolean =>
      to === offer.to || (isListed !== offer.isListed && overlapsText(to, offer.to))
    const first = offers
      .slice(0, index)
      .find((one) => one.by !== offer.by && [one.by, offer.by].includes(only ?? one.by) && competes(one))
    // The owner has named two routers of one site.
    if (first === undefined || (first.isListed && offer.isListed)) return []
    const { to, by } = first.by === only ? first : offer
    const what = first.to === offer.to ? `both route ${to}` : `route ${first.to} and ${offer.to}`
    const remedy = `violin network join ${name} --route ${to}=FREE_SUBNET`
    return {
      detail: `${first.by} and ${offer.by} ${what}, and members use only one of them`,
      remedy: `if these are two sites, run on ${by}: ${remedy}`
    }
  })
}
