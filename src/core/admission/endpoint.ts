/** Parses the addresses at which hosts dial each other, and chooses the addresses for an invite. */
import { formatIpv4, parseIpv4 } from '../ip/ipv4.ts'
import { formatIpv6, parseIpv6 } from '../ip/ipv6.ts'
import { type Network, overlaps, parseNetwork } from '../ip/networks.ts'

/** TCP port on which hosts listen by default. */
export const defaultPort = 4780

/** Networks whose addresses other sites cannot dial: private, of carrier-grade NATs, link-local, loopback. */
const privateNetworks: readonly Network[] = [
  '10.0.0.0/8',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '::1/128',
  'fc00::/7',
  'fe80::/10'
].map((text) => parseNetwork(text) as Network)

/** A host name whose last part has a letter, so that it cannot be an incomplete IPv4 address. */
const hostName = /^(?=.{1,253}$)(?:[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?\.)*[a-z\d-]*[a-z][a-z\d-]*$/i

/**
 * Returns the multiaddr for a text; null: the text is invalid. Accepts an IP address, a host name or a multiaddr of
 * TCP. An address or name can have a `:PORT`; an IPv6 address is then in brackets.
 */
export function parseEndpoint(text: string, usualPort: number = defaultPort): string | null {
  const multiaddr = /^\/(?:ip4|ip6|dns|dns4|dns6)\/([^/]+)\/tcp\/(\d{1,5})$/.exec(text)
  const written = /^(?:([^:[\]]+)|\[([^\]]+)\])(?::(\d{1,5}))?$/.exec(text)
  const host = multiaddr?.[1] ?? written?.[1] ?? written?.[2] ?? text
  const port = Number(multiaddr?.[2] ?? written?.[3] ?? usualPort)
  const hostPart = placeOf(host)
  return hostPart === null || port < 1 || port > 65_535 ? null : `${hostPart}/tcp/${port}`
}

/** Returns an address or name with an optional port as `HOST:PORT`, as WireGuard reads it; null: the text is invalid. */
export function udpEndpoint(text: string, usualPort: number): string | null {
  const [, family, host, , port] = parseEndpoint(text, usualPort)?.split('/') ?? []
  if (host === undefined) return null
  return family === 'ip6' ? `[${host}]:${port}` : `${host}:${port}`
}

function placeOf(host: string): string | null {
  const ipv4 = parseIpv4(host)
  if (ipv4 !== null) return `/ip4/${formatIpv4(ipv4)}`
  const ipv6 = parseIpv6(host)
  if (ipv6 !== null) return `/ip6/${formatIpv6(ipv6)}`
  return hostName.test(host) ? `/dns/${host.toLowerCase()}` : null
}

/**
 * Returns at most `max` addresses for an invite: the inviter's first address, its first one of the other class (public or
 * private) and of the other IP version, then one address of each other member. Of the members' addresses, those that
 * other sites can dial come first.
 */
export function inviteAddresses(
  ownAddresses: readonly string[],
  others: readonly string[],
  max: number
): readonly string[] {
  const [first = ''] = ownAddresses
  const different = [isPrivate, ipVersion].flatMap(
    (property) => ownAddresses.find((address) => property(address) !== property(first)) ?? []
  )
  const publicFirst = others.toSorted((a, b) => Number(isPrivate(a)) - Number(isPrivate(b)))
  return [...new Set([...ownAddresses.slice(0, 1), ...different, ...publicFirst, ...ownAddresses])].slice(
    0,
    max
  )
}

function ipVersion(address: string): string | undefined {
  return address.split('/')[1]
}

/** Returns whether a multiaddr has an address that other sites cannot dial. */
export function isPrivate(address: string): boolean {
  return isPrivateIp(address.split('/')[2] ?? '')
}

/** Returns whether other sites cannot dial an IP address. */
export function isPrivateIp(ip: string): boolean {
  const network = parseNetwork(ip)
  return network !== null && privateNetworks.some((privateNetwork) => overlaps(privateNetwork, network))
}
