/** Reads IPv4, IPv6 and GRE. */
import { type Bytes, type Layer, MalformedPacketError, type Names, type Protocol } from './layer.ts'
import { payloadOfType, wrapping } from './link.ts'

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
  const headerBytes = (bytes.u8(0) & 0xf) * 4
  if (bytes.u8(0) >> 4 !== 4 || headerBytes < 20) throw new MalformedPacketError()
  const payload = bytes.slice(headerBytes, bytes.u16(2))
  return {
    ...payloadOfProtocol(bytes.u8(9), payload, (bytes.u16(6) & 0x1fff) * 8),
    addresses: [bytes.ipv4(12), bytes.ipv4(16)]
  }
}

const fragmentHeader = 44
/** Hop-by-hop options, routing, fragment and destination options. */
const extensionHeaders: ReadonlySet<number> = new Set([0, 43, fragmentHeader, 60])
const maxExtensionHeaders = 8

export function readIpv6(bytes: Bytes): Layer {
  if (bytes.u8(0) >> 4 !== 6) throw new MalformedPacketError()
  let number = bytes.u8(6)
  let payload = bytes.slice(40, 40 + bytes.u16(4))
  let offset = 0
  for (let count = 0; count < maxExtensionHeaders && extensionHeaders.has(number) && offset === 0; count++) {
    const isFragment = number === fragmentHeader
    if (isFragment) offset = payload.u16(2) & 0xfff8
    number = payload.u8(0)
    payload = payload.slice(isFragment ? 8 : 8 + payload.u8(1) * 8)
  }
  return { ...payloadOfProtocol(number, payload, offset), addresses: [bytes.ipv6(8), bytes.ipv6(24)] }
}

export function readGre(bytes: Bytes): Layer {
  const bytesOf = (flag: number): number => ((bytes.u8(0) & flag) === 0 ? 0 : 4)
  const [checksum, key, sequence] = [bytesOf(0x80), bytesOf(0x20), bytesOf(0x10)]
  const label = key === 0 ? 'GRE' : `GRE key ${bytes.u32(4 + checksum)}`
  if (bytes.u16(2) === 0) return { summary: `${label}: keepalive` }
  return wrapping(label, payloadOfType(bytes.u16(2), bytes.slice(4 + checksum + key + sequence)))
}
