/** The routes that an operator offers. `--route SUBNET=OTHER` shows a subnet of the site under another prefix. */
import { ViolinError } from '../base/errors.ts'
import { overlapsText } from '../ip/networks.ts'
import { checkOfferedRoutes } from '../layout/networks.ts'

export interface OwnRoutes {
  /** Networks behind this host, as the other members know them. */
  readonly routes: readonly string[]
  /** The subnet at the site, for each route that has another one. No record has this. */
  readonly mapped?: Readonly<Record<string, string>>
}

export interface RoutePair {
  readonly local: string
  readonly offered: string
}

/** Throws ViolinError `usage`. */
export function parseOwnRoutes(texts: readonly string[]): Required<OwnRoutes> {
  const pairs = [...new Set(texts)].map((text) => {
    const [local = '', offered = local] = checkOfferedRoutes(text.split(/=(.*)/s, 2))
    const length = local.slice(local.indexOf('/'))
    if (!offered.endsWith(length))
      throw new ViolinError(
        'usage',
        `${local} and ${offered} differ in size`,
        `map it to a subnet with ${length}`
      )
    return { local, offered }
  })
  const mapped = pairs.filter(({ local, offered }) => local !== offered)
  for (const pair of mapped) {
    const others = pairs.flatMap((one) => (one === pair ? [] : [one.local, one.offered]))
    const clash = others.find((one) => overlapsText(one, pair.local) || overlapsText(one, pair.offered))
    if (clash !== undefined)
      throw new ViolinError(
        'usage',
        `${pair.local}=${pair.offered} overlaps the route ${clash}`,
        'name each subnet once'
      )
  }
  return {
    routes: checkOfferedRoutes(pairs.map(({ offered }) => offered)),
    mapped: Object.fromEntries(mapped.map(({ local, offered }) => [offered, local]))
  }
}

/** Throws ViolinError `usage` if a route is mapped into the subnet of the private network. */
export function assertMappedOutside({ mapped = {} }: OwnRoutes, subnet = ''): void {
  const inside = Object.keys(mapped).find((one) => overlapsText(one, subnet))
  if (inside !== undefined)
    throw new ViolinError(
      'usage',
      `${inside} overlaps the private network, ${subnet}`,
      'map the route to a free subnet'
    )
}

/** Reverses {@link parseOwnRoutes}. */
export function formatOwnRoutes(own: OwnRoutes): string[] {
  return routePairs(own).map(({ local, offered }) => (local === offered ? local : `${local}=${offered}`))
}

export function routePairs({ routes, mapped = {} }: OwnRoutes): RoutePair[] {
  return routes.map((offered) => ({ local: mapped[offered] ?? offered, offered }))
}

/** Returns the subnets with the addresses that they have at the site. */
export function localSubnets(own: OwnRoutes): string[] {
  return routePairs(own).map(({ local }) => local)
}
