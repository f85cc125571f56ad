/** Reads IPv4, IPv6 and GRE. */
import {
  type Bytes,
  flagsOf,
  type Layer,
  type Layout,
  MalformedPacketError,
  type Names,
  type Protocol,
  unitsOf
} from './layer.ts'
import { describeEtherType, payloadOfType, wrapping } from './link.ts'

const ipProtocols: Readonly<Record<number, Protocol>> = {
  1: 'ICMP',
  4: 'IPv4',
  6: 'TCP',
  17: 'UDP',
  41: 'IPv6',
  47: 'GRE',
  58: 'ICMPv6',
  89: 'OSPF'
}
const otherIpProtocols: Names = {
  2: 'IGMP',
  50: 'ESP',
  51: 'AH',
  88: 'EIGRP',
  103: 'PIM',
  112: 'VRRP',
  132: 'SCTP'
}
const extensionHeaders: Names = {
  0: 'hop-by-hop options',
  43: 'routing',
  44: 'fragment',
  60: 'destination options'
}
const protocolField = [8, { ...ipProtocols, ...otherIpProtocols, ...extensionHeaders }] as const
const ecnField = [2, { 1: 'ECT(1)', 2: 'ECT(0)', 3: 'congestion experienced' }] as const

export const ipv4Header: Layout = {
  Version: 4,
  'Header length': [4, unitsOf(4)],
  DSCP: 6,
  ECN: ecnField,
  'Total length': 16,
  Identification: [16, 'hex'],
  Flags: [3, flagsOf('more fragments', 'do not fragment')],
  'Fragment offset': [13, unitsOf(8)],
  TTL: 8,
  Protocol: protocolField,
  Checksum: [16, 'hex'],
  Source: [32, 'ipv4'],
  Destination: [32, 'ipv4']
}
export const ipv6Header: Layout = {
  Version: 4,
  DSCP: 6,
  ECN: ecnField,
  'Flow label': [20, 'hex'],
  'Payload length': 16,
  'Next header': protocolField,
  'Hop limit': 8,
  Source: [128, 'ipv6'],
  Destination: [128, 'ipv6']
}
const fragmentFields: Layout = {
  Reserved: 8,
  'Fragment offset': [13, unitsOf(8)],
  Flags: [3, flagsOf('more fragments')],
  Identification: [32, 'hex']
}

/** Only the first fragment contains the header of its payload. */
function payloadOfProtocol(number: number, payload: Bytes, fragmentOffset: number): Layer {
  const protocol = ipProtocols[number]
  const summary = `IP protocol ${number}`
  if (fragmentOffset > 0) return { summary: `fragment of ${protocol ?? summary} at offset ${fragmentOffset}` }
  if (protocol === undefined) return { summary, payloadName: otherIpProtocols[number] }
  const isWrapper = protocol === 'IPv4' || protocol === 'IPv6'
  return { summary: isWrapper ? 'IP in IP' : summary, isWrapper, next: [protocol, payload] }
}

export function readIpv4(bytes: Bytes): Layer {
  bytes.fields(ipv4Header)
  const headerBytes = (bytes.u8(0) & 0xf) * 4
  if (bytes.u8(0) >> 4 !== 4 || headerBytes < 20) throw new MalformedPacketError()
  bytes.field('Options', `${headerBytes - 20} bytes`, 20, headerBytes - 20)
  const payload = bytes.slice(headerBytes, bytes.u16(2))
  return {
    ...payloadOfProtocol(bytes.u8(9), payload, (bytes.u16(6) & 0x1fff) * 8),
    addresses: [bytes.ipv4(12), bytes.ipv4(16)]
  }
}

const fragmentHeader = 44
const maxExtensionHeaders = 8

export function readIpv6(bytes: Bytes): Layer {
  bytes.fields(ipv6Header)
  if (bytes.u8(0) >> 4 !== 6) throw new MalformedPacketError()
  let number = bytes.u8(6)
  let payload = bytes.slice(40, 40 + bytes.u16(4))
  let offset = 0
  for (let count = 0; count < maxExtensionHeaders && number in extensionHeaders && offset === 0; count++) {
    const isFragment = number === fragmentHeader
    payload.fields({
      'Next header': protocolField,
      ...(isFragment ? fragmentFields : { 'Extension length': 8 })
    })
    if (isFragment) offset = payload.u16(2) & 0xfff8
    number = payload.u8(0)
    payload = payload.slice(isFragment ? 8 : 8 + payload.u8(1) * 8)
  }
  return { ...payloadOfProtocol(number, payload, offset), addresses: [bytes.ipv6(8), bytes.ipv6(24)] }
}

export function readGre(bytes: Bytes): Layer {
  bytes.fields({ Flags: [16, 'hex'], Type: [16, describeEtherType] })
  const bytesOf = (flag: number): number => ((bytes.u8(0) & flag) === 0 ? 0 : 4)
  const checksum = bytesOf(0x80)
  const key = bytesOf(0x20)
  const sequence = bytesOf(0x10)
  if (checksum > 0) bytes.fields({ Checksum: [16, 'hex'] }, 4)
  if (key > 0) bytes.fields({ Key: 32 }, 4 + checksum)
  if (sequence > 0) bytes.fields({ 'Sequence number': 32 }, 4 + checksum + key)
  const label = key === 0 ? 'GRE' : `GRE key ${bytes.u32(4 + checksum)}`
  if (bytes.u16(2) === 0) return { summary: `${label}: keepalive` }
  return wrapping(label, payloadOfType(bytes.u16(2), bytes.slice(4 + checksum + key + sequence)))
}
