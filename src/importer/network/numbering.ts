/** Chooses the networks of vLANs and the addresses of vNICs from those of a lab. */
import { formatIpv4, isHostAddress, type Subnet } from '#core/ip/ipv4.ts'
import { formatIpv6, type Subnet6 } from '#core/ip/ipv6.ts'
import type { AddressPool } from './address-pool.ts'
import type { Node } from '../node.ts'
import { hasBridge, portNetwork } from './real-network.ts'
import {
  type Address,
  type Address6,
  choosePrefixes,
  chooseSubnets,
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
      const v4 = addresses.get(foreign)
      const v6 = ipv6.get(foreign)
      const lanAddresses = addressesByLan.get(lanNames.get(network) as string)
      if (v4 !== undefined) lanAddresses?.add(formatIpv4(v4.ip))
      if (v6 !== undefined) lanAddresses?.add(formatIpv6(v6.ip))
    }
  return addressesByLan
}

function subnetsOf(nodes: readonly Node[], prefixes: ReadonlyMap<string, Subnet6>): Map<string, Subnet> {
  const requests = new Map<string, { network: string; addresses: Address[]; nics: number }>()
  // Of overlapping subnets the first stays, and the jetways of a bridge need theirs.
  if (hasBridge(nodes)) requests.set(portNetwork, { network: portNetwork, addresses: [], nics: 2 })
  for (const { nics, addresses } of nodes) {
    for (const { foreign, network } of nics) {
      // The jetway that publishes ports needs an address, too.
      const entry = requests.getOrInsert(network, {
        network,
        addresses: [],
        nics: network === portNetwork ? 1 : 0
      })
      const address = addresses.get(foreign)
      if (address !== undefined) entry.addresses.push(address)
      entry.nics++
    }
  }
  const all = [...requests.values()]
  const hasAddresses = all.some(({ addresses }) => addresses.length > 0)
  const numbered = all.filter(({ network, addresses }) => addresses.length > 0 || !prefixes.has(network))
  return chooseSubnets(numbered, !hasAddresses)
}

/** Returns the IPv4 address of a vNIC, and the address of the lab that it replaces. */
export function ipv4Of(
  address: Address | undefined,
  subnet: Subnet | undefined,
  lan: string,
  addressPool: AddressPool
): { readonly text: string | null; readonly replaces: Address | null } {
  if (subnet === undefined) return { text: null, replaces: null }
  if (address !== undefined && fits(subnet, address) && addressPool.reserve(lan, formatIpv4(address.ip)))
    return { text: formatIpv4(address.ip), replaces: address }
  return { text: addressPool.choose(lan, rangeOf(subnet)), replaces: null }
}

/** Returns the IPv6 address of a vNIC, and the address of the lab that it replaces. */
export function ipv6Of(
  address: Address6 | undefined,
  prefix: Subnet6 | undefined,
  lan: string,
  addressPool: AddressPool
): { readonly text: string | null; readonly replaces: Address6 | null } {
  if (prefix === undefined) return { text: null, replaces: null }
  if (address !== undefined && isIn(prefix, address) && addressPool.reserve(lan, formatIpv6(address.ip)))
    return { text: formatIpv6(address.ip), replaces: address }
  return { text: addressPool.choose(lan, range6Of(prefix)), replaces: null }
}

/** Returns the networks without the subnets that no address of the lab is in. The management network keeps its subnet. */
export function statedNetworks(nodes: readonly Node[], { subnets, prefixes }: Networks): Networks {
  const stated = new Set([portNetwork])
  for (const { nics, addresses } of nodes)
    for (const { foreign, network } of nics) {
      const subnet = subnets.get(network)
      const address = addresses.get(foreign)
      if (subnet !== undefined && address !== undefined && fits(subnet, address)) stated.add(network)
    }
  return { subnets: new Map([...subnets].filter(([network]) => stated.has(network))), prefixes }
}

function fits(subnet: Subnet, { ip, prefix }: Address): boolean {
  return prefix === subnet.prefix && isHostAddress(subnet, ip)
}
