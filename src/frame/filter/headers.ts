/**
 * Reads the headers of an IP packet for the filter. It rejects every packet that a receiver could read differently:
 * IPv4 options, routing headers, and headers that do not end in the first fragment (RFC 1858, RFC 7112).
 */

export const ipProtocol = { icmp: 1, tcp: 6, udp: 17, icmp6: 58 } as const

const extension = { hopByHop: 0, routing: 43, fragment: 44, destination: 60 } as const
/** IPv6 extension headers of one packet. */
export const maxExtensionHeaders = 8
/** Bytes of the transport header that an ICMP error quotes at least (RFC 792), and that UDP and ICMP have. */
const shortHeaderBytes = 8
const tcpHeaderBytes = 20

export class IpHeaders {
  isIpv6 = false
  /** Four words each. An IPv4 address is mapped as in RFC 4291, 2.5.5.2. */
  readonly source: Int32Array = new Int32Array(4)
  readonly destination: Int32Array = new Int32Array(4)
  /** In a later fragment of IPv6 it is that of the first header after the fragment header. */
  protocol = 0
  /** Offsets of the transport header, and of the end of the packet. */
  transport = 0
  end = 0
  fragment: 'none' | 'first' | 'later' = 'none'
  fragmentId = 0

  readonly #view: DataView

  constructor(view: DataView) {
    this.#view = view
  }

  /** Reads the packet from `at` to `end`; returns false if it is rejected. `isQuoted`: an ICMP error has its start. */
  read(at: number, end: number, isIpv6: boolean, isQuoted: boolean): boolean {
    this.isIpv6 = isIpv6
    this.fragment = 'none'
    const headerBytes = isIpv6 ? 40 : 20
    if (at + headerBytes > end) return false
    const packetEnd = isIpv6 ? at + 40 + this.#view.getUint16(at + 4) : at + this.#view.getUint16(at + 2)
    if (packetEnd > end && !isQuoted) return false
    this.end = Math.min(end, packetEnd)
    this.transport = at + headerBytes
    if (!(isIpv6 ? this.#readIpv6(at) : this.#readIpv4(at))) return false
    return this.transport + this.#transportBytes(isQuoted) <= this.end
  }

  get isIcmp(): boolean {
    return this.protocol === (this.isIpv6 ? ipProtocol.icmp6 : ipProtocol.icmp)
  }

  get hasPorts(): boolean {
    return this.protocol === ipProtocol.tcp || this.protocol === ipProtocol.udp
  }

  #transportBytes(isQuoted: boolean): number {
    if (this.fragment === 'later' || !(this.hasPorts || this.isIcmp)) return 0
    return this.protocol === ipProtocol.tcp && !isQuoted ? tcpHeaderBytes : shortHeaderBytes
  }

  #readIpv4(at: number): boolean {
    const view = this.#view
    mapIpv4(this.source, view.getInt32(at + 12))
    mapIpv4(this.destination, view.getInt32(at + 16))
    this.protocol = view.getUint8(at + 9)
    const field = view.getUint16(at + 6)
    const isValid = view.getUint8(at) === 0x45 && this.protocol !== ipProtocol.icmp6
    return isValid && this.#setFragment(8 * (field & 0x1fff), (field & 0x2000) !== 0, view.getUint16(at + 4))
  }

  #readIpv6(at: number): boolean {
    const view = this.#view
    for (let word = 0; word < 4; word++) {
      this.source[word] = view.getInt32(at + 8 + 4 * word)
      this.destination[word] = view.getInt32(at + 24 + 4 * word)
    }
    if (view.getUint8(at) >>> 4 !== 6 || isMapped(this.source) || isMapped(this.destination)) return false
    this.protocol = view.getUint8(at + 6)
    for (let headers = 0; isExtension(this.protocol) && this.fragment !== 'later'; headers++)
      if (headers === maxExtensionHeaders || !this.#skipExtension()) return false
    return this.protocol !== ipProtocol.icmp
  }

  #skipExtension(): boolean {
    const view = this.#view
    const { protocol: type, transport: at } = this
    if (at + 8 > this.end || type === extension.routing) return false
    this.protocol = view.getUint8(at)
    if (type !== extension.fragment) {
      this.transport += 8 + 8 * view.getUint8(at + 1)
      return true
    }
    this.transport += 8
    const field = view.getUint16(at + 2)
    return (
      this.fragment === 'none' && this.#setFragment(field & 0xfff8, (field & 1) !== 0, view.getInt32(at + 4))
    )
  }

  #setFragment(offset: number, hasMore: boolean, id: number): boolean {
    if (offset === 0 && !hasMore) return true
    this.fragment = offset === 0 ? 'first' : 'later'
    this.fragmentId = id
    // Such a fragment would overwrite the flags of TCP.
    return this.protocol !== ipProtocol.tcp || offset !== 8
  }
}

/** Returns an address of four words as one number. */
export function addressValue(words: Int32Array): bigint {
  const last = BigInt((words[3] as number) >>> 0)
  if (isMapped(words)) return 0xffff_0000_0000n | last
  let value = 0n
  for (let word = 0; word < 3; word++) value = (value | BigInt((words[word] as number) >>> 0)) << 32n
  return value | last
}

export function mapIpv4(words: Int32Array, address: number): void {
  words[0] = words[1] = 0
  words[2] = 0xffff
  words[3] = address
}

export function isMapped(words: Int32Array): boolean {
  return words[0] === 0 && words[1] === 0 && words[2] === 0xffff
}

function isExtension(protocol: number): boolean {
  const { hopByHop, routing, fragment, destination } = extension
  return protocol === hopByHop || protocol === routing || protocol === fragment || protocol === destination
}
