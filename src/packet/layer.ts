/** What the reader of each protocol gets and returns. */
import { formatIpv4 } from '#core/ip/ipv4.ts'
import { formatIpv6 } from '#core/ip/ipv6.ts'
import { formatMac } from '#frame/ethernet.ts'

/** The protocols that have a reader. */
export type Protocol =
  | 'Ethernet'
  | 'VLAN'
  | 'LLC'
  | 'ARP'
  | 'STP'
  | 'LLDP'
  | 'IS-IS'
  | 'IPv4'
  | 'IPv6'
  | 'GRE'
  | 'ICMP'
  | 'ICMPv6'
  | 'OSPF'
  | 'TCP'
  | 'UDP'
  | 'VXLAN'
  | 'DNS'
  | 'DHCP'
  | 'DHCPv6'
  | 'BGP'
  | 'RIP'
  | 'RIPng'

export interface Layer {
  readonly summary: string
  /** Name of a payload that has no reader, such as IGMP. */
  readonly payloadName?: string | undefined
  readonly addresses?: readonly [source: string, destination: string]
  readonly ports?: readonly [source: number, destination: number]
  /** The summary precedes that of the inner layers, as for a tag or a tunnel. */
  readonly isWrapper?: boolean
  readonly next?: readonly [protocol: Protocol, payload: Bytes] | undefined
}

/** The bytes end inside a field, or a field has an impossible value. */
export class MalformedPacketError extends Error {}

/** Most items of a list, such as routes or records, that a summary names. */
export const maxItems = 8
/** Longest text from a packet that a summary contains. */
const maxTextBytes = 255

/** Reads fields in network byte order. Throws {@link MalformedPacketError} for a field beyond the end. */
export class Bytes {
  readonly #bytes: Uint8Array
  readonly length: number

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
    this.length = bytes.length
  }

  u8(at: number): number {
    const value = this.#bytes[at]
    if (value === undefined) throw new MalformedPacketError()
    return value
  }

  u16(at: number): number {
    return (this.u8(at) << 8) | this.u8(at + 1)
  }

  u32(at: number): number {
    return this.u16(at) * 0x10000 + this.u16(at + 2)
  }

  /** Returns the bytes from `start`. They end before `end` in a truncated or quoted packet. */
  slice(start: number, end: number = this.length): Bytes {
    if (start > this.length || end < start) throw new MalformedPacketError()
    return new Bytes(this.#bytes.subarray(start, end))
  }

  /** Returns the bytes followed by zeros, as for the address of a prefix. */
  padded(length: number): Bytes {
    const bytes = new Uint8Array(length)
    bytes.set(this.#bytes.subarray(0, length))
    return new Bytes(bytes)
  }

  mac(at: number): string {
    return formatMac(this.u16(at), this.u32(at + 2))
  }

  ipv4(at: number): string {
    return formatIpv4(this.u32(at))
  }

  ipv6(at: number): string {
    return formatIpv6([0, 4, 8, 12].reduce((sum, word) => (sum << 32n) | BigInt(this.u32(at + word)), 0n))
  }

  /** Returns the bytes as ASCII, with `?` for each byte that is not printable. */
  text(): string {
    return String.fromCharCode(...this.#bytes.subarray(0, maxTextBytes)).replaceAll(/[^ -~]/g, '?')
  }
}

export type Names = Readonly<Record<number, string>>

export function hex(value: number, digits: number): string {
  return value.toString(16).padStart(digits, '0')
}

/**
 * Describes the first {@link maxItems} items of a list. `read` gets the offset of an item, and returns its text (empty:
 * it is left out) and its length.
 */
export function listItems(bytes: Bytes, read: (at: number) => readonly [string, number]): string {
  const texts: string[] = []
  let at = 0
  for (let count = 0; count < maxItems && at < bytes.length; count++) {
    const [text, length] = read(at)
    if (length <= 0) throw new MalformedPacketError()
    texts.push(text)
    at += length
  }
  return joined(...texts, at < bytes.length && '…')
}

/** Joins the parts that are present. */
export function joined(...parts: readonly (string | false | undefined)[]): string {
  return parts.filter(Boolean).join(', ')
}
