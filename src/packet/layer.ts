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
  | 'BFD'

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
const maxSummaryItems = 8
/** Longest text from a packet that a summary contains. */
const maxTextBytes = 255
/** Most items of a list that an opened packet shows. */
const maxOpenedItems = 128

export interface Field {
  readonly name: string
  readonly value: string
  /** Offsets in the frame. */
  readonly start: number
  readonly end: number
}

/** A string would also be of the type `Names`. */
type Format = 'hex' | 'mac' | 'ipv4' | 'ipv6' | 'text' | (Names & object) | ((value: number) => string)

/** Consecutive fields by name, each with its bits, and a format unless it is a decimal number. */
export type Layout = Readonly<Record<string, number | readonly [bits: number, format: Format]>>

/**
 * Reads fields in network byte order. Throws {@link MalformedPacketError} for a field beyond the end. For an opened
 * packet, it also collects the fields that the readers name.
 */
export class Bytes {
  readonly #bytes: Uint8Array
  readonly #fields: Field[] | null
  /** Offset in the frame. */
  readonly start: number
  readonly length: number

  constructor(bytes: Uint8Array, fields: Field[] | null = null, start: number = 0) {
    this.#bytes = bytes
    this.#fields = fields
    this.start = start
    this.length = bytes.length
  }

  /** Most items of a list that a reader reads. */
  get maxItems(): number {
    return this.#fields === null ? maxSummaryItems : maxOpenedItems
  }

  /** Names a field, and returns its value. */
  field(name: string, value: string, at: number = 0, length: number = this.length): string {
    const end = Math.min(at + length, this.length)
    if (at < end) this.#fields?.push({ name, value, start: this.start + at, end: this.start + end })
    return value
  }

  /** Names consecutive fields, as far as the bytes reach. */
  fields(layout: Layout, at: number = 0): void {
    this.whenOpened(() => {
      let bit = at * 8
      for (const [name, entry] of Object.entries(layout)) {
        const [bits, format] = typeof entry === 'number' ? [entry, String] : entry
        const start = bit >> 3
        const end = (bit + bits + 7) >> 3
        if (end > this.length) return
        this.field(name, this.#format(bit, bits, format), start, end - start)
        bit += bits
      }
    })
  }

  /** Reads parts that no summary needs. A malformed one stays without names. */
  whenOpened(read: () => void): void {
    try {
      if (this.#fields !== null) read()
    } catch (error: unknown) {
      if (!(error instanceof MalformedPacketError)) throw error
    }
  }

  #format(first: number, bits: number, format: Format): string {
    if (format === 'text') return this.slice(first / 8, (first + bits) / 8).text()
    if (typeof format === 'string' && format !== 'hex') return this[format](first / 8)
    let value = 0
    for (let bit = first; bit < first + bits; bit++)
      value = value * 2 + ((this.u8(bit >> 3) >> (7 - (bit & 7))) & 1)
    if (format === 'hex') return `0x${hex(value, Math.ceil(bits / 4))}`
    return typeof format === 'function' ? format(value) : explained(value, format[value])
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
    return new Bytes(this.#bytes.subarray(start, end), this.#fields, this.start + start)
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
 * Describes the first items of a list, and names each as a field. `read` gets the offset of an item, and returns its
 * text (empty: it is left out) and its length.
 */
export function listItems(
  bytes: Bytes,
  name: string,
  read: (at: number) => readonly [string, number]
): string {
  const texts: string[] = []
  let at = 0
  for (let count = 0; count < bytes.maxItems && at < bytes.length; count++) {
    const [text, length] = read(at)
    if (length <= 0) throw new MalformedPacketError()
    if (text !== '') texts.push(bytes.field(name, text, at, length))
    at += length
  }
  return joined(...texts, at < bytes.length && '…')
}

/** Joins the parts that are present. */
export function joined(...parts: readonly (string | false | undefined)[]): string {
  return parts.filter(Boolean).join(', ')
}

/** Returns a value with its meaning, if it has one. */
export function explained(value: number | string, meaning: string = ''): string {
  return meaning === '' ? String(value) : `${value} (${meaning})`
}

/** Returns the format of flags whose names begin with the lowest bit. */
export function flagsOf(...names: readonly string[]): (value: number) => string {
  return (value) =>
    explained(`0x${hex(value, 2)}`, joined(...names.filter((_, bit) => (value & (1 << bit)) !== 0)))
}

/** Returns the format of a length that counts in units of several bytes. */
export function unitsOf(bytes: number): (value: number) => string {
  return (value) => explained(value, `${value * bytes} bytes`)
}
