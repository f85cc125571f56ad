/**
 * Socket addresses: struct sockaddr_in and sockaddr_in6 (ip(7), ipv6(7)). The data path compares IP addresses with
 * `===`, without a table of known addresses: an IPv4 address is an unsigned number in host order, an IPv6 address is a
 * string of its eight groups, with one UTF-16 unit for each.
 */
import { formatIpv4, parseIpv4 } from '#core/ip/ipv4.ts'
import { formatIpv6, parseIpv6 } from '#core/ip/ipv6.ts'

export type Ip = number | string

export const AF_INET = 2
export const AF_INET6 = 10
/** Length of struct sockaddr_in, and of struct sockaddr_in6, which is the longer one. */
const sockaddr4Bytes = 16
export const sockaddrBytes = 28
const groups: readonly number[] = [0, 1, 2, 3, 4, 5, 6, 7]

/** Parses an IPv4 or IPv6 address; null: it is neither. */
export function parseIp(text: string): Ip | null {
  const ipv6 = parseIpv6(text)
  if (ipv6 === null) return parseIpv4(text)
  return String.fromCharCode(...groups.map((group) => Number((ipv6 >> BigInt(112 - 16 * group)) & 0xffffn)))
}

export function formatIp(ip: Ip): string {
  if (typeof ip === 'number') return formatIpv4(ip)
  return formatIpv6(groups.reduce((value, group) => (value << 16n) | BigInt(ip.charCodeAt(group)), 0n))
}

/** Formats an address as `192.0.2.1:4790` or `[2001:db8::1]:4790`. */
export function formatEndpoint(ip: Ip, port: number): string {
  return typeof ip === 'number' ? `${formatIp(ip)}:${port}` : `[${formatIp(ip)}]:${port}`
}

/** Writes a socket address at `at`, and returns its length. */
export function writeSockaddr(view: DataView, at: number, ip: Ip, port: number): number {
  view.setUint16(at + 2, port, false)
  if (typeof ip === 'number') {
    view.setUint16(at, AF_INET, true)
    view.setUint32(at + 4, ip, false)
    return sockaddr4Bytes
  }
  view.setUint16(at, AF_INET6, true)
  view.setUint32(at + 4, 0)
  for (let group = 0; group < 8; group++) view.setUint16(at + 8 + 2 * group, ip.charCodeAt(group), false)
  view.setUint32(at + 24, 0)
  return sockaddrBytes
}

/** Returns whether the socket address at `at` is an IPv6 address. */
export function isIpv6At(view: DataView, at: number): boolean {
  return view.getUint16(at, true) === AF_INET6
}

/** Returns the length of the socket address at `at`. */
export function sockaddrLength(view: DataView, at: number): number {
  return isIpv6At(view, at) ? sockaddrBytes : sockaddr4Bytes
}

/**
 * Reads the IP address of the socket address at `at`. A socket for both families reports IPv4 addresses as mapped ones
 * (::ffff:0:0/96).
 */
export function readIp(view: DataView, at: number): Ip {
  if (!isIpv6At(view, at)) return view.getUint32(at + 4, false)
  const isMapped =
    view.getUint32(at + 8) === 0 && view.getUint32(at + 12) === 0 && view.getUint32(at + 16) === 0xffff
  if (isMapped) return view.getUint32(at + 20, false)
  const group = (index: number): number => view.getUint16(at + 8 + 2 * index, false)
  return String.fromCharCode(group(0), group(1), group(2), group(3), group(4), group(5), group(6), group(7))
}

export function readPort(view: DataView, at: number): number {
  return view.getUint16(at + 2, false)
}

/** Returns whether the socket addresses at `one` and `other` are equal. */
export function isSameSockaddr(view: DataView, one: number, other: number): boolean {
  const end = sockaddrLength(view, one) === sockaddrBytes ? 24 : 8
  for (let at = 0; at < end; at += 4)
    if (view.getUint32(one + at, true) !== view.getUint32(other + at, true)) return false
  return true
}
