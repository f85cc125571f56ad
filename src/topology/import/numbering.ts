/** Chooses the networks of vLANs and the addresses of vNICs from those of a lab. */
import { formatIpv4, isHostAddress, type Subnet } from '#core/ip/ipv4.ts'
import { formatIpv6, type Subnet6 } from '#core/ip/ipv6.ts'
import type { Notes } from './foreign.ts'
import type { AddressPool } from './address-pool.ts'
import type { Node } from './node.ts'
import { portNetwork } from './real-network.ts'
import {
  type Address,
  type Address6,
  choosePrefixes,
  chooseSubnets,
  formatAddress6,
  formatSubnet,
  formatSubnet6,
  isIn,
  range6Of,
  rangeOf
} from './subnets.ts'

/** Subnets of both families, by network of the lab. */
export interface Networks {
  readonly subnets: ReadonlyMap<string, Subnet>
  readonly prefixes: ReadonlyMap<string, Subnet6>
}

/** Chooses the subnets. Networks with only IPv6 in the lab get no IPv4 subnet. */
export function networksOf(nodes: readonly Node[]): Networks {
  const prefixes = choosePrefixes(
    nodes.flatMap(({ nics, ipv6 }) =>
      nics.flatMap(({ foreign, network }) => {
        const address = ipv6.get(foreign)
        return address === undefined ? [] : [{ network, address }]
      })
    )
  )
  return { subnets: subnetsOf(nodes, prefixes), prefixes }
}

/** Returns the addresses that scripts and FRR set, by vLAN. */
export function addressesOf(
  nodes: readonly Node[],
  lanNames: ReadonlyMap<string, string>
): Map<string, Set<string>> {
  const addressesByLan = new Map(Array.from(lanNames.values(), (lan) => [lan, new Set<string>()]))
  for (const { nics, addresses, ipv6 } of nodes)
    for (const { foreign, network } of nics) {
      const [v4, v6] = [addresses.get(foreign), ipv6.get(foreign)]
      const lanAddresses = addressesByLan.get(lanNames.get(network) as string)
      if (v4 !== undefined) lanAddresses?.add(formatIpv4(v4.ip))
      if (v6 !== undefined) lanAddresses?.add(formatIpv6(v6.ip))
    }
  return addressesByLan
}

function subnetsOf(nodes: readonly Node[], prefixes: ReadonlyMap<string, Subnet6>): Map<string, Subnet> {
  const requests = new Map<string, { network: string; addresses: Address[]; nics: number }>()
  for (const { nics, addresses } of nodes) {
    for (const { foreign, network } of nics) {
      // The jetway that publishes ports needs an address, too.
      const entry = requests.get(network) ?? { network, addresses: [], nics: network === portNetwork ? 1 : 0 }
      const address = addresses.get(foreign)
      if (address !== undefined) entry.addresses.push(address)
      entry.nics++
      requests.set(network, entry)
    }
  }
  const all = [...requests.values()]
  const hasAddresses = all.some(({ addresses }) => addresses.length > 0)
  const numbered = all.filter(({ network, addresses }) => addresses.length > 0 || !prefixes.has(network))
  return chooseSubnets(numbered, !hasAddresses)
}

/** Returns the IPv4 address of a vNIC, and the address of the lab that it replaces. */
export function ipv4Of(
  { name, foreign, commands, addresses }: Node,
  nic: Node['nics'][number],
  subnet: Subnet | undefined,
  lan: string,
  addressPool: AddressPool,
  notes: Notes
): { readonly text: string | null; readonly replaces: Address | null } {
  if (subnet === undefined) return { text: null, replaces: null }
  const address = addresses.get(nic.foreign)
  const fits = address !== undefined && address.prefix === subnet.prefix && isHostAddress(subnet, address.ip)
  if (fits && addressPool.reserve(lan, formatIpv4(address.ip)))
    return { text: formatIpv4(address.ip), replaces: address }
  if (address !== undefined) {
    const by = commands.addresses.has(nic.foreign) ? 'the script' : 'FRR'
    const why = fits ? `is already in use on ${lan}` : `is outside ${formatSubnet(subnet)}`
    notes.add(
      foreign.place,
      'addresses',
      `${name}: ${formatIpv4(address.ip)} of ${nic.name} ${why}: ${nic.name} has an address of ${lan}, and ${by} adds this one`
    )
  }
  return { text: addressPool.choose(lan, rangeOf(subnet)), replaces: null }
}

/** Returns the IPv6 address of a vNIC, and the address of the lab that it replaces. */
export function ipv6Of(
  { name, foreign, commands, ipv6 }: Node,
  nic: Node['nics'][number],
  prefix: Subnet6 | undefined,
  lan: string,
  addressPool: AddressPool,
  notes: Notes
): { readonly text: string | null; readonly replaces: Address6 | null } {
  const address = ipv6.get(nic.foreign)
  const fits = address !== undefined && prefix !== undefined && isIn(prefix, address)
  if (fits && addressPool.reserve(lan, formatIpv6(address.ip)))
    return { text: formatIpv6(address.ip), replaces: address }
  if (address !== undefined) {
    const by = commands.ipv6.has(nic.foreign) ? 'the script' : 'FRR'
    const why = fits
      ? `is already in use on ${lan}`
      : prefix === undefined
        ? `belongs to the network of another vLAN`
        : `is outside ${formatSubnet6(prefix)}`
    notes.add(
      foreign.place,
      'addresses',
      `${name}: ${formatAddress6(address)} of ${nic.name} ${why}: ${by} adds it`
    )
  }
  return { text: prefix === undefined ? null : addressPool.choose(lan, range6Of(prefix)), replaces: null }
}
