/** Reads DHCP (RFC 2131) and DHCPv6 (RFC 8415). */
import { type Bytes, hex, joined, type Layer, type Layout, type Names } from './layer.ts'

const types: Names = {
  1: 'discover',
  2: 'offer',
  3: 'request',
  4: 'decline',
  5: 'ACK',
  6: 'NAK',
  7: 'release',
  8: 'inform'
}
const types6: Names = {
  1: 'solicit',
  2: 'advertise',
  3: 'request',
  4: 'confirm',
  5: 'renew',
  6: 'rebind',
  7: 'reply',
  8: 'release',
  9: 'decline',
  10: 'reconfigure',
  11: 'information request',
  12: 'relay forward',
  13: 'relay reply'
}
const option = { pad: 0, hostName: 12, requestedAddress: 50, leaseTime: 51, type: 53, end: 255 } as const
const header: Layout = {
  Operation: [8, { 1: 'request', 2: 'reply' }],
  'Hardware type': 8,
  'Hardware size': 8,
  Hops: 8,
  Transaction: [32, 'hex'],
  Seconds: 16,
  Flags: [16, 'hex'],
  'Client IP': [32, 'ipv4'],
  'Your IP': [32, 'ipv4'],
  'Next server': [32, 'ipv4'],
  Relay: [32, 'ipv4'],
  'Client MAC': [48, 'mac']
}
const optionValues: Readonly<Record<number, Layout>> = {
  1: { 'Subnet mask': [32, 'ipv4'] },
  3: { Router: [32, 'ipv4'] },
  6: { 'Name server': [32, 'ipv4'] },
  28: { Broadcast: [32, 'ipv4'] },
  [option.requestedAddress]: { 'Requested IP': [32, 'ipv4'] },
  [option.leaseTime]: { 'Lease time': 32 },
  [option.type]: { 'Message type': [8, types] },
  54: { Server: [32, 'ipv4'] },
  58: { 'Renewal time': 32 },
  59: { 'Rebinding time': 32 }
}
const magicCookie = 0x63825363
const maxOptions = 64

export function readDhcp(bytes: Bytes): Layer {
  bytes.fields(header)
  bytes.fields({ 'Magic cookie': [32, 'hex'] }, 236)
  const options = bytes.u32(236) === magicCookie ? readOptions(bytes.slice(240)) : new Map<number, Bytes>()
  const type = options.get(option.type)?.u8(0)
  const address = bytes.u32(16) === 0 ? options.get(option.requestedAddress)?.ipv4(0) : bytes.ipv4(16)
  const name = options.get(option.hostName)?.text()
  const lease = options.get(option.leaseTime)?.u32(0)
  const kind = type === undefined ? 'BOOTP' : (types[type] ?? `type ${type}`)
  return {
    summary: joined(
      address === undefined ? kind : `${kind} ${address}`,
      `client ${bytes.mac(28)}`,
      name !== undefined && `name ${name}`,
      lease !== undefined && `lease ${lease} s`,
      `transaction 0x${hex(bytes.u32(4), 8)}`
    )
  }
}

function readOptions(bytes: Bytes): Map<number, Bytes> {
  const options = new Map<number, Bytes>()
  for (let at = 0, count = 0; at < bytes.length && count < maxOptions; count++) {
    const code = bytes.u8(at++)
    if (code === option.end) break
    if (code === option.pad) continue
    const end = at + 1 + bytes.u8(at)
    const value = bytes.slice(at + 1, end)
    bytes.field('Option', String(code), at - 1, 2)
    value.fields(
      code === option.hostName ? { 'Host name': [value.length * 8, 'text'] } : (optionValues[code] ?? {})
    )
    options.set(code, value)
    at = end
  }
  return options
}

export function readDhcp6(bytes: Bytes): Layer {
  const type = bytes.u8(0)
  bytes.fields({ Type: [8, types6], ...(type < 12 && { Transaction: [24, 'hex'] }) })
  const transaction = type < 12 && `transaction 0x${hex(bytes.u32(0) & 0xffffff, 6)}`
  return { summary: joined(types6[type] ?? `type ${type}`, transaction) }
}
