/** Reads the protocols of the link layer: Ethernet, VLAN tags, LLC, ARP, STP and LLDP. */
import { etherType } from '#frame/ethernet.ts'
import {
  type Bytes,
  explained,
  flagsOf,
  hex,
  joined,
  type Layer,
  type Names,
  type Protocol
} from './layer.ts'

const etherTypes: Readonly<Record<number, Protocol>> = {
  [etherType.ip4]: 'IPv4',
  [etherType.ip6]: 'IPv6',
  [etherType.vlan]: 'VLAN',
  [etherType.serviceVlan]: 'VLAN',
  0x0806: 'ARP',
  0x6558: 'Ethernet',
  0x8870: 'LLC',
  0x88cc: 'LLDP'
}
const otherEtherTypes: Names = { 0x8809: 'LACP', 0x8847: 'MPLS', 0x888e: 'EAPOL', 0x88f7: 'PTP' }
/** Up to this value, the field of the type is a length (IEEE 802.3). */
const maxLengthField = 1500

export function describeEtherType(type: number): string {
  if (type <= maxLengthField) return explained(type, 'length')
  return explained(`0x${hex(type, 4)}`, etherTypes[type] ?? otherEtherTypes[type])
}

/** Returns the payload that an EtherType announces. */
export function payloadOfType(type: number, payload: Bytes): Layer {
  const summary = `EtherType 0x${hex(type, 4)}`
  if (type <= maxLengthField) return { summary, next: ['LLC', payload.slice(0, type)] }
  const protocol = etherTypes[type]
  return protocol === undefined
    ? { summary, payloadName: otherEtherTypes[type] }
    : { summary, next: [protocol, payload] }
}

/** Returns the layer of a tag or tunnel, whose `label` precedes the summary of its payload. */
export function wrapping(label: string, payload: Layer): Layer {
  const summary = payload.next === undefined ? `${label}: ${payload.summary}` : label
  return { ...payload, summary, isWrapper: true }
}

export function readEthernet(bytes: Bytes): Layer {
  bytes.fields({ Destination: [48, 'mac'], Source: [48, 'mac'], Type: [16, describeEtherType] })
  return { ...payloadOfType(bytes.u16(12), bytes.slice(14)), addresses: [bytes.mac(6), bytes.mac(0)] }
}

export function readVlan(bytes: Bytes): Layer {
  bytes.fields({ Priority: 3, 'Drop eligible': 1, ID: 12, Type: [16, describeEtherType] })
  return wrapping(`VLAN ${bytes.u16(0) & 0xfff}`, payloadOfType(bytes.u16(2), bytes.slice(4)))
}

export function readLlc(bytes: Bytes): Layer {
  bytes.fields({ DSAP: [8, 'hex'], SSAP: [8, 'hex'], Control: [8, 'hex'] })
  const service = bytes.u8(0)
  const summary = `DSAP 0x${hex(service, 2)}`
  if (service === 0x42) return { summary, next: ['STP', bytes.slice(3)] }
  if (service === 0xfe && bytes.u8(3) === 0x83) return { summary, next: ['IS-IS', bytes.slice(3)] }
  return { summary }
}

export function readArp(bytes: Bytes): Layer {
  bytes.fields({
    'Hardware type': [16, { 1: 'Ethernet' }],
    'Protocol type': [16, describeEtherType],
    'Hardware size': 8,
    'Protocol size': 8,
    Operation: [16, { 1: 'request', 2: 'reply' }]
  })
  const operation = bytes.u16(6)
  const isIpv4OverEthernet = bytes.u16(2) === etherType.ip4 && bytes.u16(4) === 0x0604
  if (!isIpv4OverEthernet || operation < 1 || operation > 2) return { summary: `operation ${operation}` }
  bytes.fields(
    {
      'Sender MAC': [48, 'mac'],
      'Sender IP': [32, 'ipv4'],
      'Target MAC': [48, 'mac'],
      'Target IP': [32, 'ipv4']
    },
    8
  )
  const sender = bytes.ipv4(14)
  const target = bytes.ipv4(24)
  const isQuestion = operation === 1 && sender !== target
  return {
    summary: isQuestion
      ? `who has ${target}? tell ${sender}`
      : `${sender} is at ${bytes.mac(8)}${sender === target ? ' (gratuitous)' : ''}`,
    addresses: [sender, target]
  }
}

export function readStp(bytes: Bytes): Layer {
  bytes.fields({ Protocol: 16, Version: 8, Type: [8, 'hex'] })
  const type = bytes.u8(3)
  if (type === 0x80) return { summary: 'topology change notification' }
  const time = [16, (value: number): string => `${value / 256} s`] as const
  bytes.fields(
    { Flags: [8, flagsOf('topology change')], 'Root priority': 16, Root: [48, 'mac'], 'Root path cost': 32 },
    4
  )
  bytes.fields({ 'Bridge priority': 16, Bridge: [48, 'mac'], Port: [16, 'hex'] }, 17)
  bytes.fields({ 'Message age': time, 'Maximum age': time, 'Hello time': time, 'Forward delay': time }, 27)
  const bridge = (at: number): string => `${hex(bytes.u16(at), 4)}.${bytes.mac(at + 2)}`
  return {
    summary: joined(
      type === 0 ? 'configuration' : bytes.u8(2) === 3 ? 'MST' : 'rapid',
      `root ${bridge(5)}`,
      `cost ${bytes.u32(13)}`,
      `bridge ${bridge(17)}`,
      `port 0x${hex(bytes.u16(25), 4)}`,
      (bytes.u8(4) & 1) !== 0 && 'topology change'
    )
  }
}

/** Chassis, port and TTL come first, and the name of the system soon after them. */
const maxLldpFields = 16

export function readLldp(bytes: Bytes): Layer {
  const parts: string[] = []
  const id = (value: Bytes, macSubtype: number): string =>
    value.u8(0) === macSubtype ? value.mac(1) : value.slice(1).text()
  for (let at = 0, count = 0; at < bytes.length && count < maxLldpFields; count++) {
    const type = bytes.u8(at) >> 1
    const length = bytes.u16(at) & 0x1ff
    const value = bytes.slice(at + 2, at + 2 + length)
    const field = (name: string, text: string): string => bytes.field(name, text, at, 2 + length)
    if (type === 0) break
    if (type === 1) parts.push(`chassis ${field('Chassis', id(value, 4))}`)
    if (type === 2) parts.push(`port ${field('Port', id(value, 3))}`)
    if (type === 3) parts.push(`TTL ${field('TTL', String(value.u16(0)))} s`)
    if (type === 5) parts.unshift(`system ${field('System', value.text())}`)
    if (type === 4 || type === 6) field(`${type === 4 ? 'Port' : 'System'} description`, value.text())
    at += 2 + length
  }
  return { summary: joined(...parts) }
}
