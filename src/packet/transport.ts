/** Reads TCP, UDP and VXLAN, and chooses the protocol of a payload by its ports. */
import { startsBgpMessage } from './bgp.ts'
import {
  type Bytes,
  flagsOf,
  joined,
  type Layer,
  type Layout,
  listItems,
  MalformedPacketError,
  type Protocol,
  unitsOf
} from './layer.ts'

const tcpFlags = ['FIN', 'SYN', 'RST', 'PSH', 'ACK', 'URG', 'ECE', 'CWR'] as const
const tcpHeader: Layout = {
  'Source port': 16,
  'Destination port': 16,
  'Sequence number': 32,
  Acknowledgement: 32,
  'Header length': [4, unitsOf(4)],
  Flags: [12, flagsOf(...tcpFlags)],
  Window: 16,
  Checksum: [16, 'hex'],
  'Urgent pointer': 16
}
const dnsPort = 53
const bgpPort = 179
const udpServices: Readonly<Record<number, Protocol>> = {
  [dnsPort]: 'DNS',
  67: 'DHCP',
  68: 'DHCP',
  520: 'RIP',
  521: 'RIPng',
  546: 'DHCPv6',
  547: 'DHCPv6',
  3784: 'BFD',
  4784: 'BFD',
  4789: 'VXLAN',
  5353: 'DNS',
  // The default port of Linux.
  8472: 'VXLAN'
}

export function readTcp(bytes: Bytes): Layer {
  bytes.fields(tcpHeader)
  const ports = [bytes.u16(0), bytes.u16(2)] as const
  const headerBytes = (bytes.u8(12) >> 4) * 4
  if (headerBytes < 20) throw new MalformedPacketError()
  const payload = bytes.slice(headerBytes)
  bytes.whenOpened(() =>
    listItems(bytes.slice(20, headerBytes), 'Option', (at) =>
      readTcpOption(bytes.slice(20 + at, headerBytes))
    )
  )
  const flags = tcpFlags.filter((_, bit) => (bytes.u8(13) & (1 << bit)) !== 0)
  const summary = joined(
    `${ports.join(' → ')} [${flags.join(', ')}] seq ${bytes.u32(4)}`,
    flags.includes('ACK') && `ack ${bytes.u32(8)}`,
    `window ${bytes.u16(14)}`,
    `length ${payload.length}`
  )
  if (ports.includes(bgpPort) && startsBgpMessage(payload)) return { summary, ports, next: ['BGP', payload] }
  if (ports.includes(dnsPort) && payload.length > 2 && payload.u16(0) === payload.length - 2)
    return { summary, ports, next: ['DNS', payload.slice(2)] }
  return { summary, ports }
}

function readTcpOption(bytes: Bytes): readonly [string, number] {
  const kind = bytes.u8(0)
  if (kind < 2) return [kind === 0 ? 'end' : 'no operation', 1]
  const value = bytes.slice(2, bytes.u8(1))
  const texts: Readonly<Record<number, () => string>> = {
    2: () => `MSS ${value.u16(0)}`,
    3: () => `window scale ${value.u8(0)}`,
    4: () => 'SACK permitted',
    5: () => `SACK ${listItems(value, 'Block', (at) => [`${value.u32(at)}-${value.u32(at + 4)}`, 8])}`,
    8: () => `timestamp ${value.u32(0)}, echo ${value.u32(4)}`
  }
  return [texts[kind]?.() ?? `kind ${kind}`, bytes.u8(1)]
}

export function readUdp(bytes: Bytes): Layer {
  bytes.fields({ 'Source port': 16, 'Destination port': 16, Length: 16, Checksum: [16, 'hex'] })
  const ports = [bytes.u16(0), bytes.u16(2)] as const
  const payload = bytes.slice(8, bytes.u16(4))
  // The lower port is more likely that of the service.
  const protocol = udpServices[Math.min(...ports)] ?? udpServices[Math.max(...ports)]
  const summary = `${ports.join(' → ')}, length ${bytes.u16(4) - 8}`
  return { summary, ports, next: protocol === undefined ? undefined : [protocol, payload] }
}

export function readVxlan(bytes: Bytes): Layer {
  bytes.fields({ Flags: [16, 'hex'], Group: 16, VNI: 24, Reserved: 8 })
  return { summary: `VXLAN ${bytes.u32(4) >>> 8}`, isWrapper: true, next: ['Ethernet', bytes.slice(8)] }
}
