/**
 * Recognizes the frames that concern a probe: its echo request and reply, ICMP errors that quote them, and neighbour
 * discovery. A probe is marked by the byte that fills its payload, because NAT changes addresses and the echo identifier.
 * A probe of TCP is a SYN, which has no payload. Its sequence number identifies it.
 */
import { formatIpv4 } from '../ip/ipv4.ts'
import { formatIpv6 } from '../ip/ipv6.ts'

/** `ping` writes its clock into the first bytes of the payload. The mark follows them. */
const stampBytes = 16
/** Smallest payload of a probe. */
export const minProbeBytes = 32
/** Most headers of VLANs, labels and tunnels around a probe. */
const maxDepth = 8

/** The byte that fills the payload of a ping, 1 to 255; `tcp`: the probe is one of all SYNs. */
export type Mark = number | 'tcp'

export type Direction = 'request' | 'reply'

export interface EchoPacket {
  readonly kind: Direction
  /** The start of the payload in hexadecimal, which distinguishes probes with the same mark. */
  readonly stamp: string
  readonly source: string
  readonly destination: string
  readonly ttl: number
  /** Whether this is the first of several fragments. */
  readonly isFragment: boolean
  /** The outermost tunnel around the packet, with its own TTL. */
  readonly tunnel: { readonly kind: string; readonly ttl: number } | null
  /** For a SYN and its answer: the port of the server, and whether the answer is a reset. */
  readonly tcp?: { readonly port: number; readonly isReset: boolean }
}

export const icmpProblems = ['no-route', 'unreachable', 'rejected', 'ttl-exceeded', 'too-big'] as const

export interface ErrorPacket {
  readonly kind: 'error'
  readonly stamp: string
  readonly source: string
  readonly about: Direction
  readonly problem: (typeof icmpProblems)[number]
  /** The MTU that `too-big` reports; otherwise 0. */
  readonly mtu: number
}

/** An ARP request or neighbour solicitation for `address`, or the answer to one. */
export interface NeighbourPacket {
  readonly kind: 'solicitation' | 'advertisement'
  readonly address: string
}

export type Packet = EchoPacket | ErrorPacket | NeighbourPacket
export type Frame = Packet & { readonly sourceMac: string; readonly destinationMac: string }

interface IpHeader {
  readonly isIpv6: boolean
  readonly at: number
  readonly payloadAt: number
  readonly protocol: number
  readonly ttl: number
  readonly isFragment: boolean
}

const etherType = { ipv4: 0x0800, arp: 0x0806, bridged: 0x6558, ipv6: 0x86dd, mpls: 0x8847 } as const
const vlanTypes: readonly number[] = [0x8100, 0x88a8]
const protocol = { icmp: 1, ipv4: 4, tcp: 6, udp: 17, ipv6: 41, fragment: 44, gre: 47, icmp6: 58 } as const
const tcpFlag = { syn: 0x02, reset: 0x04, ack: 0x10 } as const
/** Hop-by-hop options, routing header, destination options. */
const ipv6Extensions: readonly number[] = [0, 43, 60]
/** The port of IANA, and the default of Linux. */
const vxlanPorts: readonly number[] = [4789, 8472]

/** Decodes an Ethernet frame; null: it does not concern a probe with this mark. */
export function decodeFrame(frame: Uint8Array, mark: Mark): Frame | null {
  const packet = new Reader(frame, mark).payload(etherType.bridged, 0, 0)
  if (packet === null) return null
  return {
    ...packet,
    sourceMac: hex(frame.subarray(6, 12), ':'),
    destinationMac: hex(frame.subarray(0, 6), ':')
  }
}

function hex(bytes: Uint8Array, separator: string): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join(separator)
}

/** Reads bytes beyond the end of the frame as 0, which is never a mark. */
class Reader {
  readonly #bytes: Uint8Array
  readonly #mark: Mark

  constructor(bytes: Uint8Array, mark: Mark) {
    this.#bytes = bytes
    this.#mark = mark
  }

  payload(type: number, at: number, depth: number): Packet | null {
    if (depth > maxDepth || at >= this.#bytes.length) return null
    if (type === etherType.bridged) return this.payload(this.#u16(at + 12), at + 14, depth + 1)
    if (vlanTypes.includes(type)) return this.payload(this.#u16(at + 2), at + 4, depth + 1)
    if (type === etherType.arp) return this.#arp(at)
    if (type === etherType.mpls) {
      const isLast = (this.#u8(at + 2) & 1) === 1
      const inner = this.payload(isLast ? etherType.ipv4 : type, at + 4, depth + 1)
      return inTunnel(inner, 'MPLS', this.#u8(at + 3))
    }
    const ip = type === etherType.ipv4 || type === etherType.ipv6 ? this.#ip(at) : null
    if (ip === null) return null
    if (ip.protocol === protocol.tcp) return this.#handshake(ip)
    return isIcmp(ip) ? this.#icmp(ip) : this.#tunnel(ip, depth + 1)
  }

  /** Reads the header of either version of IP; null also for later fragments, which have no ICMP header. */
  #ip(at: number): IpHeader | null {
    const version = this.#u8(at) >> 4
    if (version === 4) {
      const fragment = this.#u16(at + 6)
      if ((fragment & 0x1fff) !== 0) return null
      const payloadAt = at + 4 * (this.#u8(at) & 0xf)
      const isFragment = (fragment & 0x2000) !== 0
      return { isIpv6: false, at, payloadAt, protocol: this.#u8(at + 9), ttl: this.#u8(at + 8), isFragment }
    }
    if (version !== 6) return null
    let next = this.#u8(at + 6)
    let payloadAt = at + 40
    let isFragment = false
    while (next === protocol.fragment || ipv6Extensions.includes(next)) {
      if (payloadAt >= this.#bytes.length) return null
      if (next === protocol.fragment && this.#u16(payloadAt + 2) >> 3 !== 0) return null
      isFragment ||= next === protocol.fragment
      next = this.#u8(payloadAt)
      payloadAt += 8 * (this.#u8(payloadAt + 1) + 1)
    }
    return { isIpv6: true, at, payloadAt, protocol: next, ttl: this.#u8(at + 7), isFragment }
  }

  #tunnel({ protocol: inner, payloadAt: at, ttl }: IpHeader, depth: number): Packet | null {
    if (inner === protocol.ipv4 || inner === protocol.ipv6)
      return inTunnel(this.payload(etherType.ipv4, at, depth), 'IP', ttl)
    if (inner === protocol.udp && vxlanPorts.includes(this.#u16(at + 2)))
      return inTunnel(this.payload(etherType.bridged, at + 16, depth), 'VXLAN', ttl)
    if (inner !== protocol.gre) return null
    // Checksum, key and sequence number are optional.
    const fields = [0x80, 0x20, 0x10].filter((flag) => (this.#u8(at) & flag) !== 0).length
    return inTunnel(this.payload(this.#u16(at + 2), at + 4 + 4 * fields, depth), 'GRE', ttl)
  }

  #arp(at: number): NeighbourPacket | null {
    if (at + 28 > this.#bytes.length) return null
    const sender = this.#address(at + 14, false)
    const target = this.#address(at + 24, false)
    if (this.#u16(at + 6) === 2) return { kind: 'advertisement', address: sender }
    // Announcements and checks for duplicate addresses expect no answer.
    return sender === target || sender === '0.0.0.0' ? null : { kind: 'solicitation', address: target }
  }

  #icmp(ip: IpHeader): Packet | null {
    const { isIpv6, payloadAt: at } = ip
    const type = this.#u8(at)
    if (isIpv6 && (type === 135 || type === 136)) {
      if (at + 24 > this.#bytes.length || this.#source(ip) === '::') return null
      return { kind: type === 135 ? 'solicitation' : 'advertisement', address: this.#address(at + 8, true) }
    }
    const problem = (isIpv6 ? icmp6Problem : icmpProblem)(type, this.#u8(at + 1))
    if (problem === null) return this.#echo(ip)
    const quotedIp = this.#ip(at + 8)
    const quoted =
      quotedIp === null ? null : isIcmp(quotedIp) ? this.#echo(quotedIp) : this.#handshake(quotedIp)
    if (quoted === null) return null
    const mtu = problem === 'too-big' ? this.#u16(at + 6) : 0
    return { kind: 'error', stamp: quoted.stamp, source: this.#source(ip), about: quoted.kind, problem, mtu }
  }

  #echo(ip: IpHeader): EchoPacket | null {
    const { isIpv6, payloadAt } = ip
    const type = this.#u8(payloadAt)
    const kind = type === (isIpv6 ? 128 : 8) ? 'request' : type === (isIpv6 ? 129 : 0) ? 'reply' : null
    if (kind === null) return null
    const at = payloadAt + 8
    for (let i = stampBytes; i < minProbeBytes; i++) if (this.#u8(at + i) !== this.#mark) return null
    return this.#packet(ip, kind, hex(this.#bytes.subarray(at, at + stampBytes), ''))
  }

  /** Reads a SYN, or the SYN-ACK or reset that acknowledges one. */
  #handshake(ip: IpHeader): EchoPacket | null {
    if (this.#mark !== 'tcp' || ip.protocol !== protocol.tcp) return null
    const at = ip.payloadAt
    const flags = this.#u8(at + 13) & (tcpFlag.syn | tcpFlag.reset | tcpFlag.ack)
    const isRequest = flags === tcpFlag.syn
    const isReset = flags === (tcpFlag.reset | tcpFlag.ack)
    if (!isRequest && !isReset && flags !== (tcpFlag.syn | tcpFlag.ack)) return null
    const numberAt = at + (isRequest ? 4 : 8)
    const sequence = (this.#u16(numberAt) * 0x1_0000 + this.#u16(numberAt + 2) - (isRequest ? 0 : 1)) >>> 0
    const tcp = { port: this.#u16(isRequest ? at + 2 : at), isReset }
    return { ...this.#packet(ip, isRequest ? 'request' : 'reply', sequence.toString(16)), tcp }
  }

  #packet(ip: IpHeader, kind: Direction, stamp: string): EchoPacket {
    const { isIpv6, ttl, isFragment } = ip
    const destination = this.#address(ip.at + (isIpv6 ? 24 : 16), isIpv6)
    return { kind, stamp, source: this.#source(ip), destination, ttl, isFragment, tunnel: null }
  }

  #source({ at, isIpv6 }: IpHeader): string {
    return this.#address(at + (isIpv6 ? 8 : 12), isIpv6)
  }

  #address(at: number, isIpv6: boolean): string {
    if (!isIpv6) return formatIpv4(this.#u16(at) * 0x1_0000 + this.#u16(at + 2))
    return formatIpv6(BigInt(`0x0${hex(this.#bytes.subarray(at, at + 16), '')}`))
  }

  #u8(at: number): number {
    return this.#bytes[at] ?? 0
  }

  #u16(at: number): number {
    return this.#u8(at) * 256 + this.#u8(at + 1)
  }
}

function isIcmp(ip: IpHeader): boolean {
  return ip.protocol === (ip.isIpv6 ? protocol.icmp6 : protocol.icmp)
}

function inTunnel(packet: Packet | null, kind: string, ttl: number): Packet | null {
  return packet !== null && 'tunnel' in packet ? { ...packet, tunnel: { kind, ttl } } : packet
}

/** RFC 792 and RFC 1812 §5.2.7.1. */
function icmpProblem(type: number, code: number): ErrorPacket['problem'] | null {
  if (type === 11 && code === 0) return 'ttl-exceeded'
  if (type !== 3) return null
  return code === 0 ? 'no-route' : code === 1 ? 'unreachable' : code === 4 ? 'too-big' : 'rejected'
}

/** RFC 4443 §3. */
function icmp6Problem(type: number, code: number): ErrorPacket['problem'] | null {
  if (type === 3 && code === 0) return 'ttl-exceeded'
  if (type === 2) return 'too-big'
  if (type !== 1) return null
  return code === 0 ? 'no-route' : code === 3 ? 'unreachable' : 'rejected'
}
