/**
 * Limits a record to the subnets to which this host has agreed with `violin network join` or `violin attach`. An owner can
 * write any address into the record, and this host would send its traffic for that address to the owner. Pure.
 */
import type { Diagnosis } from '../base/diagnosis.ts'
import { ViolinError } from '../base/errors.ts'
import { findByName } from '../base/find-by-name.ts'
import type { HostId } from '../base/ids.ts'
import { contains, type Network, parseNetwork } from '../ip/networks.ts'
import type { Spec, SpecEntity, SpecLan } from '../spec/spec.ts'
import { addressOf, isIpv6, withoutPrefixLength } from '../layout/addresses.ts'
import { entryOf } from '../layout/networks.ts'

/** RFC 1918, the shared addresses of RFC 6598, and the unique local ones of RFC 4193. */
const privateNetworks = ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10', 'fc00::/7']

/** Returns the vLAN of a member, or else the one that it would join. */
export function lanOfMember(spec: Spec | null, host: HostId): SpecLan | undefined {
  return findByName(spec?.lans ?? [], entryOf(spec, host)?.nics[0]?.lan ?? '') ?? spec?.lans[0]
}

export function subnetsOfLan(lan: SpecLan | undefined): readonly string[] {
  return [lan?.subnet, lan?.ipv6].filter((subnet) => subnet !== undefined)
}

/**
 * Returns the subnets that a member may install. A network can get IPv6 after the join, so a member without a prefix also
 * takes one unique local /64. A membership without `stored` takes the subnets of the record.
 */
export function joinedSubnets(
  stored: readonly string[] | undefined,
  lan: SpecLan | undefined
): readonly string[] {
  if (stored === undefined) return subnetsOfLan(lan)
  const added = lan?.ipv6
  if (added === undefined || stored.some(isIpv6)) return stored
  return added.endsWith('/64') && isPrivate(added) ? [...stored, added] : stored
}

export function isPrivate(subnet: string): boolean {
  return isWithin(privateNetworks)(subnet)
}

/** Returns a function that checks whether an address or a network is part of one of these networks. */
export function isWithin(networks: readonly string[]): (text: string) => boolean {
  const parsed: readonly Network[] = networks.flatMap((one) => parseNetwork(one) ?? [])
  return (text) => {
    const inner = parseNetwork(text)
    return inner !== null && parsed.some((outer) => contains(outer, inner))
  }
}

/** Returns a member without other addresses, and with the joined prefix lengths, from which the kernel derives routes. */
export function withJoinedAddresses(entity: SpecEntity, subnets: readonly string[]): SpecEntity {
  const asJoined = (address: string): string[] =>
    subnets
      .filter((subnet) => isWithin([subnet])(address))
      .map((subnet) => `${address}/${subnet.split('/')[1]}`)
  const nics = entity.nics.map((nic) => ({ ...nic, ips: nic.ips.map(withoutPrefixLength).flatMap(asJoined) }))
  return { ...entity, nics }
}

/** Returns why a member cannot be attached; null: its IPv4 address is in a joined subnet, or it has none. */
export function addressRefusal(
  network: string,
  { nics }: SpecEntity,
  subnets: readonly string[],
  remedy: string = joinRemedy(network)
): ViolinError | null {
  const address = nics[0] === undefined ? undefined : addressOf(nics[0], false)
  if (address === undefined || isWithin(subnets)(address)) return null
  const what = `an owner of ${network} gave this host the address ${address}, outside the subnet that it joined`
  return new ViolinError('refused', what, remedy)
}

/** Returns a vLAN with the joined subnets in place of its own. */
export function asJoinedLan({ subnet, ipv6, ...lan }: SpecLan, subnets: readonly string[]): SpecLan {
  const joined4 = subnets.find((one) => !isIpv6(one))
  const joined6 = subnets.find(isIpv6)
  return {
    ...lan,
    ...(subnet === undefined || joined4 === undefined ? {} : { subnet: joined4 }),
    ...(ipv6 === undefined || joined6 === undefined ? {} : { ipv6: joined6 })
  }
}

/** Returns a line with its remedy for each subnet of a vLAN that this host does not install. */
export function unjoinedWarnings(
  network: string,
  lan: SpecLan | undefined,
  subnets: readonly string[]
): Diagnosis[] {
  return subnetsOfLan(lan)
    .filter((subnet) => !subnets.includes(subnet))
    .map((subnet) => ({
      detail: `an owner gave ${network} the subnet ${subnet}, which this host has not joined`,
      remedy: joinRemedy(network)
    }))
}

/** The subnets of a vLAN, and the destinations of the routes beyond it, at the time of `violin attach`. */
export interface AttachedNetworks {
  readonly subnets: readonly string[]
  readonly routes: readonly string[]
}

export function attachedNetworks({ routes }: SpecEntity, lan: SpecLan | undefined): AttachedNetworks {
  return { subnets: subnetsOfLan(lan), routes: routes.map(({ to }) => to) }
}

/** Returns an entity with only the routes to these destinations. An owner can still change their gateways. */
export function withAgreedRoutes(entity: SpecEntity, agreed: readonly string[]): SpecEntity {
  return { ...entity, routes: entity.routes.filter(({ to }) => agreed.includes(to)) }
}

/** Returns the networks that an owner has added since `violin attach`. */
export function addedNetworks(agreed: AttachedNetworks, now: AttachedNetworks): string[] {
  return [
    ...now.subnets.filter((one) => !agreed.subnets.includes(one)),
    ...now.routes.filter((one) => !agreed.routes.includes(one))
  ]
}

export function attachRemedy(violin: string, lan: string): string {
  return `to accept the change: violin detach ${violin}/${lan}, then violin attach ${violin}/${lan}`
}

function joinRemedy(network: string): string {
  return `to accept it: violin network join ${network}`
}
