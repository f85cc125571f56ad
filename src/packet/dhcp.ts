/** Reads DHCP (RFC 2131) and DHCPv6 (RFC 8415). */
import { type Bytes, hex, joined, type Layer, type Names } from './layer.ts'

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
const magicCookie = 0x63825363
const maxOptions = 64

export function readDhcp(bytes: Bytes): Layer {
  const options = bytes.u32(236) === magicCookie ? readOptions(bytes.slice(240)) : new Map<number, Bytes>()
  const type = options.get(option.type)?.u8(0)
  const address = bytes.u32(16) === 0 ? options.get(option.requestedAddress)?.ipv4(0) : bytes.ipv4(16)
  const [name, lease] = [options.get(option.hostName)?.text(), options.get(option.leaseTime)?.u32(0)]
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
    options.set(code, bytes.slice(at + 1, end))
    at = end
  }
  return options
}

export function readDhcp6(bytes: Bytes): Layer {
  const type = bytes.u8(0)
  const transaction = type < 12 && `transaction 0x${hex(bytes.u32(0) & 0xffffff, 6)}`
  return { summary: joined(types6[type] ?? `type ${type}`, transaction) }
}
