/** Checks ARP and neighbour discovery: a port announces only its own addresses, and only with its own MAC. */
import { macAt } from '../ethernet.ts'
import { addressValue, type IpHeaders, mapIpv4 } from './headers.ts'
import type { FilterPolicy, Verdict } from './policy.ts'

/** Ethernet and IPv4, with the lengths of their addresses (RFC 826). */
const arpFormat = { types: 0x0001_0800, lengths: 0x0604, bytes: 28 } as const
export const neighbourSolicitation = 135
export const neighbourAdvertisement = 136
/** Options with the MAC of the source or the target (RFC 4861, 4.6.1). */
const linkLayerOptions: readonly number[] = [1, 2]

const words = new Int32Array(4)

/** Checks the ARP packet from `at` to `end`. */
export function checkArp(
  policy: FilterPolicy,
  view: DataView,
  at: number,
  end: number,
  sender: number
): Verdict {
  const { types, lengths, bytes } = arpFormat
  if (at + bytes > end || view.getUint32(at) !== types || view.getUint16(at + 4) !== lengths)
    return 'unsupported'
  mapIpv4(words, view.getInt32(at + 14))
  // A probe has no source address (RFC 5227).
  const isOwn = words[3] === 0 || policy.hasAddress(sender, addressValue(words))
  return isOwn && macAt(view, at + 8) === sender ? 'pass' : 'forged'
}

/** Checks a neighbour solicitation or advertisement. */
export function checkDiscovery(
  policy: FilterPolicy,
  view: DataView,
  packet: IpHeaders,
  sender: number
): Verdict {
  const { transport, end, source } = packet
  // RFC 6980 forbids fragments, which could hide options.
  if (packet.fragment !== 'none' || transport + 24 > end) return 'unsupported'
  const isOwn = (address: Int32Array): boolean =>
    isLinkScoped(address) || policy.hasAddress(sender, addressValue(address))
  for (let word = 0; word < 4; word++) words[word] = view.getInt32(transport + 8 + 4 * word)
  if (!isOwn(source) || (view.getUint8(transport) === neighbourAdvertisement && !isOwn(words)))
    return 'forged'
  for (let at = transport + 24; at < end; at += 8 * view.getUint8(at + 1)) {
    if (at + 8 > end || view.getUint8(at + 1) === 0) return 'unsupported'
    if (linkLayerOptions.includes(view.getUint8(at)) && macAt(view, at + 2) !== sender) return 'forged'
  }
  return 'pass'
}

/** Returns whether an address is unspecified, or link-local in IPv6. It belongs to no port, and so carries no traffic. */
export function isLinkScoped(address: Int32Array): boolean {
  const isUnspecified = address[0] === 0 && address[1] === 0 && address[3] === 0
  return (
    (address[0] as number) >>> 22 === 0x3fa || (isUnspecified && (address[2] === 0 || address[2] === 0xffff))
  )
}
