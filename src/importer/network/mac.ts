/** MAC addresses of a lab. A record cannot contain them, so the start-up script of a node sets them. */
import { formatIpv6 } from '#core/ip/ipv6.ts'
import type { Node } from '../node.ts'

/** Returns a MAC address in lower case; null: invalid, all zeros or a group address. */
export function parseMac(text: string): string | null {
  const mac = text.trim().toLowerCase().replaceAll('-', ':')
  if (!/^[\da-f]{2}(:[\da-f]{2}){5}$/.test(mac) || mac === '00:00:00:00:00:00') return null
  return (Number.parseInt(mac.slice(0, 2), 16) & 1) === 0 ? mac : null
}

/**
 * Returns the commands that set the MAC addresses of a node. They also replace the IPv6 link-local addresses, which the
 * kernel derived from the old MAC addresses, because neighbours may have routes to the link-local addresses of the lab.
 */
export function macLines({ nics }: Node, hasIpv6: boolean): string[] {
  return nics.flatMap(({ name, mac }) => {
    if (mac === undefined) return []
    const dev = `dev ${name}`
    const linkLocal = [
      `ip -6 addr flush ${dev} scope link`,
      `ip -6 addr add ${formatIpv6(linkLocalOf(mac))}/64 ${dev}`
    ]
    return [`ip link set ${dev} address ${mac}`, ...(hasIpv6 ? linkLocal : [])]
  })
}

/** Returns the link-local address of a MAC address (RFC 4291, modified EUI-64). */
function linkLocalOf(mac: string): bigint {
  const bytes = mac.split(':')
  const [first = '', ...rest] = bytes.toSpliced(3, 0, 'ff', 'fe')
  const id = `${(Number.parseInt(first, 16) ^ 2).toString(16).padStart(2, '0')}${rest.join('')}`
  return (0xfe80n << 112n) | BigInt(`0x${id}`)
}
