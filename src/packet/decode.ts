/**
 * Summarises an Ethernet frame in one line. Guests choose the bytes, so the work for a frame and the length of its
 * summary are bounded, and no input throws. Each frame is read alone: fragments and TCP streams are not reassembled.
 */
import { readBgp } from './bgp.ts'
import { readDhcp, readDhcp6 } from './dhcp.ts'
import { readDns } from './dns.ts'
import { readIcmp, readIcmp6 } from './icmp.ts'
import { readGre, readIpv4, readIpv6 } from './ip.ts'
import { Bytes, type Layer, MalformedPacketError, type Protocol } from './layer.ts'
import { readArp, readEthernet, readLlc, readLldp, readStp, readVlan } from './link.ts'
import { readIsis, readOspf, readRip, readRipng } from './routing.ts'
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
  RIPng: readRipng
}

export const protocolNames: readonly string[] = Object.keys(readers)

export function decodePacket(frame: Uint8Array): Packet {
  const protocols: string[] = []
  const layers: Layer[] = []
  let next: Layer['next'] = ['Ethernet', new Bytes(frame)]
  while (next !== undefined && layers.length < maxLayers) {
    const layer = readLayer(...next)
    protocols.push(next[0], ...(layer.payloadName === undefined ? [] : [layer.payloadName]))
    layers.push(layer)
    next = layer.next
  }
  const addresses = layers.map((layer) => layer.addresses).filter((pair) => pair !== undefined)
  const ports = layers.map((layer) => layer.ports).filter((pair) => pair !== undefined)
  const [source = '', destination = ''] = addresses.at(-1) ?? []
  const text = layers
    .filter(({ isWrapper = false }, place) => isWrapper || place === layers.length - 1)
    .map((layer) => layer.summary)
    .join(': ')
  const summary = text.length > maxSummaryLength ? `${text.slice(0, maxSummaryLength - 1)}…` : text
  return { source, destination, protocol: protocols.at(-1) as string, summary, protocols, addresses, ports }
}

function readLayer(protocol: Protocol, bytes: Bytes): Layer {
  try {
    return readers[protocol](bytes)
  } catch (error: unknown) {
    if (error instanceof MalformedPacketError) return { summary: 'malformed or truncated' }
    throw error
  }
}
