/**
 * Private networks of real hosts: a VIOLIN with one vLAN, to which its members stay attached. A member can offer the
 * others a route to the LAN of its site. The record then lists that route in the member's own entry, with the member's
 * address as the next hop.
 */
import { ViolinError } from '../base/errors.ts'
import type { HostId } from '../base/ids.ts'
import { formatIpv4, parseSubnet } from '../ip/ipv4.ts'
import { contains, type Network, overlapsText, parseNetwork } from '../ip/networks.ts'
import type { Spec, SpecEntity, SpecRoute, Topology } from '../spec/spec.ts'
import { withoutPrefixLength } from './addresses.ts'
import { isAttached, withoutEntities, withoutPortals } from './doors.ts'

/** The vLAN of a network. */
export const networkLan = 'lan'
/** Routes that one member can offer. */
export const maxOfferedRoutes = 16

/**
 * Networks of sites (RFC 1918). Members cannot offer other networks, so that no member can intercept traffic to the
 * Internet.
 */
const siteNetworks: readonly Network[] = ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16'].map(
  (text) => parseNetwork(text) as Network
)
/** Subnets for new networks: 10.64.0.0/24 to 10.254.255.0/24, which few sites use. */
const firstSubnet = 0x0a_40_00_00
const subnets = 191 * 256

/** Returns the n-th subnet for a new network. */
export function subnetOf(n: number): string {
  return `${formatIpv4(firstSubnet + (n % subnets) * 256)}/24`
}

/** Returns a subnet that a person chose. Throws ViolinError `usage`. */
export function checkSubnet(text: string): string {
  if ((parseSubnet(text)?.prefix ?? 32) <= 30) return text
  throw new ViolinError(
    'usage',
    `${JSON.stringify(text.slice(0, 50))} is not a subnet`,
    'write it as 10.84.3.0/24, with at most /30'
  )
}

/** Returns the topology of a new network, without members. */
export function networkTopology(
  name: string,
  subnet: string,
  admit: NonNullable<Spec['admit']>,
  ipv6?: string
): Topology {
  const lan = { name: networkLan, subnet, ...(ipv6 === undefined ? {} : { ipv6 }), vswitch: [] }
  return { name, admit, lans: [lan], entities: [] }
}

/** Returns whether a host can join a private network by itself. */
export function mayJoin({ admit, offers = [] }: Spec, host: HostId): boolean {
  return admit === 'members' || (admit === 'approved' && offers.some(({ to }) => to === host))
}

/** Returns the entry of a host in a private network. */
export function entryOf(spec: Spec | null, host: HostId): SpecEntity | undefined {
  if (spec === null) return undefined
  const { entities } = spec
  const byHost = entries.getOrInsertComputed(
    entities,
    () =>
      new Map(
        entities
          .filter(isAttached)
          .toReversed()
          .map((entity) => [entity.hosts[0], entity])
      )
  )
  return byHost.get(host)
}

const entries = new WeakMap<Spec['entities'], ReadonlyMap<HostId | undefined, SpecEntity>>()

/** Returns a spec without the entries and portals of some hosts; the same object if it has none of them. */
export function withoutAttachedHosts(spec: Spec, isGone: (host: HostId) => boolean): Spec {
  return withoutPortals(
    withoutEntities(spec, (entity) => isAttached(entity) && entity.hosts.some(isGone)),
    isGone
  )
}

/** Returns the routes that a member can offer, as written in records. Throws ViolinError `usage`. */
export function checkOfferedRoutes(routes: readonly string[]): readonly string[] {
  if (routes.length > maxOfferedRoutes)
    throw new ViolinError('usage', `a host can offer ${maxOfferedRoutes} routes`, 'combine subnets')
  return [...new Set(routes)].map((text) => {
    if (isSiteSubnet(text)) return text
    throw new ViolinError(
      'usage',
      `${JSON.stringify(text.slice(0, 50))} is not the subnet of a site`,
      'write a private subnet, such as 192.168.7.0/24'
    )
  })
}

/** Returns an attached host with the routes that it offers instead of its former ones. */
export function withOfferedRoutes(entity: SpecEntity, offered: readonly string[]): SpecEntity {
  const address = ownAddress(entity)
  const others = entity.routes.filter(({ via }) => via !== address)
  return {
    ...entity,
    routes: address === null ? others : [...others, ...offered.map((to) => ({ to, via: address }))]
  }
}

/** Returns the networks to which an attached host offers routes. */
export function offeredRoutes(entity: SpecEntity): readonly string[] {
  const address = ownAddress(entity)
  return isAttached(entity) ? entity.routes.flatMap(({ to, via }) => (via === address ? [to] : [])) : []
}

/** Returns the routes of a member to the other vLANs of its network that it can accept: those to private networks. */
export function routesToOtherLans(entity: SpecEntity): readonly SpecRoute[] {
  const address = ownAddress(entity)
  return entity.routes.filter(({ to, via }) => via !== address && isSite(parseNetwork(to)))
}

/**
 * Returns the routes that the other members offer, in the order of the record. Omits networks that are not private
 * (RFC 1918), and those that overlap the VIOLIN's own subnets.
 */
export function routeOffers(
  { lans, entities }: Spec,
  self: string
): (SpecRoute & { readonly host: HostId })[] {
  return entities
    .filter(({ name }) => name !== self)
    .flatMap((entity) =>
      offeredRoutes(entity)
        .filter((to) => isSiteSubnet(to) && !lans.some(({ subnet = '' }) => overlapsText(subnet, to)))
        .map((to) => ({ to, via: ownAddress(entity) as string, host: entity.hosts[0] as HostId }))
    )
}

/** Returns the private subnet of twice the size, over which a route to the subnet itself takes precedence; else the same. */
export function doubledSubnet(text: string): string {
  const doubled = parseNetwork(text.replace(/\d+$/, (length) => `${Number(length) - 1}`))
  return isSite(doubled) && !text.endsWith('/32') ? cidrOf(doubled) : text
}

export function isSiteSubnet(text: string): boolean {
  const network = parseNetwork(text)
  return isSite(network) && text === cidrOf(network)
}

function isSite(network: Network | null): network is Network {
  return network !== null && siteNetworks.some((siteNetwork) => contains(siteNetwork, network))
}

export function ownAddress({ nics }: SpecEntity): string | null {
  const address = nics[0]?.ips[0]
  return address === undefined ? null : withoutPrefixLength(address)
}

/** Formats an IPv4 network as CIDR. */
function cidrOf({ first, last }: Network): string {
  const prefix = 32 - Math.log2(Number(last - first) + 1)
  return `${formatIpv4(Number(first))}/${prefix}`
}
