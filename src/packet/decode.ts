/**
 * Summarises an Ethernet frame in one line, or lists its headers; the same readers do both. Guests choose the bytes, so
 * the work for a frame and the length of its texts are bounded, and no input throws.
 * Each frame is read alone: fragments and TCP streams are not reassembled.
 */
import { counted } from '#core/base/list-first.ts'
import { readBgp } from './bgp.ts'
import { readDhcp, readDhcp6 } from './dhcp.ts'
import { readDns } from './dns.ts'
import { readIcmp, readIcmp6 } from './icmp.ts'
import { readGre, readIpv4, readIpv6 } from './ip.ts'
import { Bytes, type Field, type Layer, MalformedPacketError, type Protocol } from './layer.ts'
import { readArp, readEthernet, readLlc, readLldp, readStp, readVlan } from './link.ts'
import { readBfd, readIsis, readOspf, readRip, readRipng } from './routing.ts'
import { readTcp, readUdp, readVxlan } from './transport.ts'

/** Most headers of a frame that are read. */
const maxLayers = 12
/** Longest summary, characters. */
export const maxSummaryLength = 400

export interface Packet {
  /** The innermost addresses; empty in a frame without an Ethernet header. */
  readonly source: string
  readonly destination: string
  /** The innermost protocol. */
  readonly protocol: string
  readonly summary: string
  /** Protocols, addresses and ports of all layers, from the outside. */
  readonly protocols: readonly string[]
  readonly addresses: readonly (readonly [source: string, destination: string])[]
  readonly ports: readonly (readonly [source: number, destination: number])[]
}

const readers: Readonly<Record<Protocol, (bytes: Bytes) => Layer>> = {
  Ethernet: readEthernet,
  VLAN: readVlan,
  LLC: readLlc,
  ARP: readArp,
  STP: readStp,
  LLDP: readLldp,
  'IS-IS': readIsis,
  IPv4: readIpv4,
  IPv6: readIpv6,
  GRE: readGre,
  ICMP: readIcmp,
  ICMPv6: readIcmp6,
  OSPF: readOspf,
  TCP: readTcp,
  UDP: readUdp,
  VXLAN: readVxlan,
  DNS: readDns,
  DHCP: readDhcp,
  DHCPv6: readDhcp6,
  BGP: readBgp,
  RIP: readRip,
  RIPng: readRipng,
  BFD: readBfd
}

export const protocolNames: readonly string[] = Object.keys(readers)

export interface Header {
  readonly name: string
  readonly start: number
  readonly end: number
  readonly isMalformed: boolean
  /** They cover all bytes of the header, in their order. */
  readonly fields: readonly Field[]
}

interface ReadLayer extends Layer {
  readonly protocol: Protocol
  readonly bytes: Bytes
}

const malformed = 'malformed or truncated'

export function decodePacket(frame: Uint8Array): Packet {
  const layers = readLayers(new Bytes(frame))
  const protocols = layers.flatMap(({ protocol, payloadName }) =>
    payloadName === undefined ? protocol : [protocol, payloadName]
  )
  const addresses = layers.map((layer) => layer.addresses).filter((pair) => pair !== undefined)
  const ports = layers.map((layer) => layer.ports).filter((pair) => pair !== undefined)
  const [source = '', destination = ''] = addresses.at(-1) ?? []
  const text = layers
    .filter(({ isWrapper = false }, place) => isWrapper || place === layers.length - 1)
    .map((layer) => layer.summary)
    .join(': ')
  const summary = shortened(text)
  return { source, destination, protocol: protocols.at(-1) as string, summary, protocols, addresses, ports }
}

/** Returns the headers of a frame, from the outside. Together they cover all its bytes. */
export function decodeHeaders(frame: Uint8Array): Header[] {
  const named: Field[] = []
  const headers = readLayers(new Bytes(frame, named)).map(
    ({ protocol, bytes, summary }, place, all): Header => {
      const { start } = bytes
      const end = all[place + 1]?.bytes.start ?? start + bytes.length
      return {
        name: protocol,
        start,
        end,
        isMalformed: summary === malformed,
        fields: fieldsIn(named, start, end)
      }
    }
  )
  const start = headers.at(-1)?.end ?? 0
  const end = frame.length
  if (start < end)
    headers.push({ name: 'Padding', start, end, isMalformed: false, fields: fieldsIn([], start, end) })
  return headers
}

/** Returns the fields of a range, with `Data` for the bytes that no reader has named. */
function fieldsIn(named: readonly Field[], start: number, end: number): Field[] {
  const fields: Field[] = []
  let at = start
  const fill = (to: number): void => {
    if (at < to) fields.push({ name: 'Data', value: counted(to - at, 'byte'), start: at, end: to })
  }
  const inside = named.filter((field) => field.start >= start && field.end <= end)
  for (const field of inside.toSorted((a, b) => a.start - b.start)) {
    fill(field.start)
    fields.push({ ...field, value: shortened(field.value) })
    at = Math.max(at, field.end)
  }
  fill(end)
  return fields
}

function shortened(text: string): string {
  return text.length > maxSummaryLength ? `${text.slice(0, maxSummaryLength - 1)}…` : text
}

function readLayers(frame: Bytes): ReadLayer[] {
  const layers: ReadLayer[] = []
  let next: Layer['next'] = ['Ethernet', frame]
  while (next !== undefined && layers.length < maxLayers) {
    const layer = readLayer(...next)
    layers.push({ protocol: next[0], bytes: next[1], ...layer })
    next = layer.next
  }
  return layers
}

function readLayer(protocol: Protocol, bytes: Bytes): Layer {
  try {
    return readers[protocol](bytes)
  } catch (error: unknown) {
    if (error instanceof MalformedPacketError) return { summary: malformed }
    throw error
  }
}
