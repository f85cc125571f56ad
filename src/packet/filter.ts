/** Filters decoded packets by the simple words of tcpdump: `icmp or arp`, `host 10.0.0.1 and not port 22`. */
import { isAddress } from '#core/ip/address.ts'
import { formatIpv6, parseIpv6 } from '#core/ip/ipv6.ts'
import { parseMac } from '#frame/ethernet.ts'
import { type Packet, protocolNames } from './decode.ts'

export type PacketFilter = (packet: Packet) => boolean

const aliases: ReadonlyMap<string, string> = new Map([
  ...protocolNames.map((name) => [name.toLowerCase(), name] as const),
  ['ip', 'IPv4'],
  ['ip6', 'IPv6'],
  ['icmp6', 'ICMPv6'],
  ['isis', 'IS-IS']
])
const qualifiers: ReadonlySet<string> = new Set(['not', 'src', 'dst', 'port', 'host', 'and', '&&'])

/**
 * Returns the filter of a text. A packet must match all words of one alternative. A word is a protocol, an address, a
 * port after `port`, or else a part of the packet's line. An unfinished end, such as `not`, has no effect.
 */
export function filterOf(text: string): PacketFilter {
  const alternatives = text
    .toLowerCase()
    .replaceAll(/(^|\s)!/g, ' not ')
    .split(/(?:^|\s)(?:or|\|\|)(?:\s|$)/)
    .map(conditionsOf)
    .filter((conditions) => conditions.length > 0)
  if (alternatives.length === 0) return () => true
  return (packet) => alternatives.some((conditions) => conditions.every((matches) => matches(packet)))
}

function conditionsOf(text: string): PacketFilter[] {
  const conditions: PacketFilter[] = []
  const before = new Set<string>()
  for (const word of text.split(/\s+/).filter(Boolean)) {
    if (qualifiers.has(word)) before.add(word)
    else {
      const matches = conditionOf(word, before)
      const isNegated = before.has('not')
      conditions.push((packet) => matches(packet) !== isNegated)
      before.clear()
    }
  }
  return conditions
}

function conditionOf(word: string, before: ReadonlySet<string>): PacketFilter {
  const sides = before.has('src') ? [0] : before.has('dst') ? [1] : [0, 1]
  const contains = (pairs: readonly (readonly unknown[])[], value: unknown): boolean =>
    pairs.some((pair) => sides.some((side) => pair[side] === value))
  if (before.has('port')) return ({ ports }) => contains(ports, Number(word))
  if (isAddress(word) || parseMac(word) !== null) {
    const ipv6 = parseIpv6(word)
    const address = ipv6 === null ? word : formatIpv6(ipv6)
    return ({ addresses }) => contains(addresses, address)
  }
  const name = aliases.get(word)
  if (name !== undefined) return ({ protocols }) => protocols.includes(name)
  return ({ source, destination, protocol, summary }) =>
    `${source} ${destination} ${protocol} ${summary}`.toLowerCase().includes(word)
}
