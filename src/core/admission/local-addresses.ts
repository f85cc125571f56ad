/** Chooses the addresses of a machine that other hosts should try, and their order. */
import { formatIpv4 } from '../ip/ipv4.ts'
import { type Network, overlaps, parseNetwork } from '../ip/networks.ts'
import { isPrivateIp } from './endpoint.ts'

/** An address of a network interface. */
export interface LocalAddress {
  readonly device: string
  readonly ip: string
  /** The address with the length of its prefix, such as `192.0.2.7/24`. */
  readonly cidr: string
}

/** The router of the default IPv4 route, and this machine's address in the router's network. */
export interface DefaultRoute {
  readonly gateway: string
  readonly local: string
}

/** Maximum number of uplinks that a host tries besides that of its default route. */
export const maxBackupUplinks = 2

/** IFA_F_TEMPORARY, IFA_F_DADFAILED and IFA_F_DEPRECATED of linux/if_addr.h. */
const shortLivedFlags = 0x01 | 0x08 | 0x20

/** Finds the default route in the text of /proc/net/route, which lists the lowest metric first. Null: there is none. */
export function findDefaultRoute(table: string, addresses: readonly LocalAddress[]): DefaultRoute | null {
  for (const { device, router } of defaultRoutesIn(table)) {
    if (/^0*$/.test(router)) continue
    const gateway = formatIpv4(parseLittleEndian(router))
    const ofDevice = addresses.filter((address) => address.device === device && !address.ip.includes(':'))
    // Some providers give a server a /32 and a router outside of it.
    const local = ofDevice.find(({ cidr }) => contains(cidr, gateway)) ?? ofDevice[0]
    if (local !== undefined) return { gateway, local: local.ip }
  }
  return null
}

/** Returns the interfaces of the further default routes in the text of /proc/net/route, the lowest metric first. */
export function findBackupUplinks(table: string, isOwnTunnel: (device: string) => boolean): string[] {
  const devices = new Set(defaultRoutesIn(table).map(({ device }) => device))
  // A route that rejects packets has the device `*`.
  return [...devices]
    .slice(1)
    .filter((device) => device !== '*' && !isOwnTunnel(device))
    .slice(0, maxBackupUplinks)
}

/** Returns whether an IP address is in the network of an interface. */
export function isOnLink(ip: string, addresses: readonly LocalAddress[]): boolean {
  return addresses.some(({ cidr }) => contains(cidr, ip))
}

/** Returns whether a route other than the default one leads to an IP address, by /proc/net/route and ipv6_route. */
export function hasSpecificRoute(ip: string, ipv4Table: string, ipv6Table: string): boolean {
  const ipv4 = Array.from(
    ipv4Table.matchAll(/^\S+\t([\dA-F]{8})\t(?:\S+\t){5}([\dA-F]{8})/gm),
    ([, to = '', mask = '']) => `${formatIpv4(parseLittleEndian(to))}/${Math.clz32(~parseLittleEndian(mask))}`
  )
  const ipv6 = Array.from(
    ipv6Table.matchAll(/^([\da-f]{32}) ([\da-f]{2}) /gm),
    ([, to = '', length = '']) => `${to.match(/.{4}/g)?.join(':')}/${Number.parseInt(length, 16)}`
  )
  return [...ipv4, ...ipv6].some((cidr) => !cidr.endsWith('/0') && contains(cidr, ip))
}

/**
 * Returns the addresses with the most promising one first: public before private ones, and in each class the address of
 * the default route before those of containers and virtual machines. IPv6 addresses that will soon be gone are left out,
 * unless their device has no other. `ipv6Table` is the text of /proc/net/if_inet6.
 */
export function rankAddresses(
  addresses: readonly LocalAddress[],
  route: DefaultRoute | null,
  ipv6Table: string
): string[] {
  const shortLived = shortLivedAddresses(ipv6Table)
  const isShortLived = ({ ip }: LocalAddress): boolean =>
    ip.includes(':') && shortLived.has(parseNetwork(ip)?.first ?? -1n)
  const stable = addresses.filter((address) => address.ip.includes(':') && !isShortLived(address))
  const isReplaced = (address: LocalAddress): boolean =>
    isShortLived(address) &&
    stable.some(({ device, ip }) => device === address.device && isPrivateIp(ip) === isPrivateIp(address.ip))
  const rank = (ip: string): number =>
    (isPrivateIp(ip) ? 4 : 0) + (ip.includes(':') ? 2 : 0) + (ip === route?.local ? 0 : 1)
  return addresses
    .filter((address) => !isReplaced(address))
    .map(({ ip }) => ip)
    .toSorted((a, b) => rank(a) - rank(b))
}

/** Parses an IPv4 address as /proc/net/route prints it. */
function parseLittleEndian(digits: string): number {
  return Number.parseInt((digits.match(/../g) ?? []).toReversed().join(''), 16)
}

function defaultRoutesIn(table: string): { readonly device: string; readonly router: string }[] {
  return table.split('\n').flatMap((line) => {
    const [device = '', destination, router = '', , , , , mask] = line.split('\t')
    return destination === '00000000' && mask === '00000000' ? [{ device, router }] : []
  })
}

function shortLivedAddresses(ipv6Table: string): ReadonlySet<bigint> {
  const rows = ipv6Table.matchAll(/^([\da-f]{32}) \S+ \S+ \S+ ([\da-f]+) /gm)
  const shortLived = [...rows].filter(
    ([, , flags = '']) => (Number.parseInt(flags, 16) & shortLivedFlags) !== 0
  )
  return new Set(shortLived.map(([, digits = '']) => BigInt(`0x${digits}`)))
}

function contains(cidr: string, ip: string): boolean {
  const network = parseNetwork(cidr)
  return network !== null && overlaps(network, parseNetwork(ip) as Network)
}
