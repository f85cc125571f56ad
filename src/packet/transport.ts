/** Reads TCP, UDP and VXLAN, and chooses the protocol of a payload by its ports. */
import { startsBgpMessage } from './bgp.ts'
import { type Bytes, joined, type Layer, MalformedPacketError, type Protocol } from './layer.ts'

const tcpFlags = ['FIN', 'SYN', 'RST', 'PSH', 'ACK', 'URG', 'ECE', 'CWR'] as const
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
  4789: 'VXLAN',
  5353: 'DNS',
  // The default port of Linux.
  8472: 'VXLAN'
}

export function readTcp(bytes: Bytes): Layer {
  const ports = [bytes.u16(0), bytes.u16(2)] as const
  const headerBytes = (bytes.u8(12) >> 4) * 4
  if (headerBytes < 20) throw new MalformedPacketError()
  const payload = bytes.slice(headerBytes)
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

export function readUdp(bytes: Bytes): Layer {
  const ports = [bytes.u16(0), bytes.u16(2)] as const
  const payload = bytes.slice(8, bytes.u16(4))
  // The lower port is more likely that of the service.
  const protocol = udpServices[Math.min(...ports)] ?? udpServices[Math.max(...ports)]
  const summary = `${ports.join(' → ')}, length ${bytes.u16(4) - 8}`
  return { summary, ports, next: protocol === undefined ? undefined : [protocol, payload] }
}

export function readVxlan(bytes: Bytes): Layer {
  return { summary: `VXLAN ${bytes.u32(4) >>> 8}`, isWrapper: true, next: ['Ethernet', bytes.slice(8)] }
}
