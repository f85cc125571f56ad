/** Resolves the machines and vNICs that checks name to their addresses. */
import { formatIpv4, parseIpv4 } from '../ip/ipv4.ts'
import { formatIpv6, parseIpv6 } from '../ip/ipv6.ts'
import type { Network } from '../trace/network.ts'

export type Ports = Pick<Network, 'ports'>

/** Returns an address in its canonical form; null: the text is none. */
export function canonicalAddress(text: string): string | null {
  const v4 = parseIpv4(text)
  const v6 = parseIpv6(text)
  return v4 === null ? (v6 === null ? null : formatIpv6(v6)) : formatIpv4(v4)
}

/** Returns the addresses of `MACHINE`, `MACHINE:NIC` or an address. Link-local ones are last. */
export function addressesOf({ ports }: Ports, place: string): string[] {
  const address = canonicalAddress(place)
  if (address !== null) return [address]
  const named = [...ports.values()].filter(({ entity, nic }) => [entity, `${entity}:${nic}`].includes(place))
  const all = [...named.flatMap(({ addresses }) => addresses), ...named.map(({ mac }) => linkLocalOf(mac))]
  return all.flatMap((one) => canonicalAddress(one) ?? [])
}

/** Returns a test whether an address that a guest has printed belongs to a place. */
export function belongsTo(network: Ports, place: string): (printed: unknown) => boolean {
  const addresses = new Set(addressesOf(network, place))
  return (printed) => typeof printed === 'string' && addresses.has(canonicalAddress(printed) ?? '')
}

/** RFC 4291, appendix A. Routing protocols of IPv6 use these addresses as next hops. */
function linkLocalOf(mac: string): string {
  const digits = mac.replaceAll(':', '')
  const identifier = BigInt(`0x${digits.slice(0, 6)}fffe${digits.slice(6)}`) ^ (1n << 57n)
  return formatIpv6((0xfe80n << 112n) | identifier)
}
