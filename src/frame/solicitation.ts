/** Reads and answers the broadcast frames of ARP and neighbour discovery that ask for the MAC of an address. */
import { arpOperation, arpReply, neighbourReply } from './announcement.ts'
import { etherType } from './ethernet.ts'
import { ipProtocol } from './filter/headers.ts'
import { neighbourSolicitation } from './filter/neighbours.ts'

/** Offsets in a frame, and the length of the frame with the MAC of the sender. An answer is as long. */
const arp = { operation: 20, source: 28, target: 38, addressBytes: 4, frameBytes: 42 } as const
const discovery = {
  nextHeader: 20,
  source: 22,
  type: 54,
  target: 62,
  addressBytes: 16,
  frameBytes: 86
} as const
/** An IPv4 address is mapped as in RFC 4291, 2.5.5.2. */
const ipv4Base = 0xffff_0000_0000n

/**
 * Returns the address for which the frame at `at` asks; null: it is no such request. Probes for duplicates and
 * announcements are none, because every station must see them.
 */
export function solicitedAddress(view: DataView, at: number, length: number): bigint | null {
  const type = view.getUint16(at + 12)
  if (type === etherType.arp && length >= arp.frameBytes) {
    const source = view.getUint32(at + arp.source)
    const target = view.getUint32(at + arp.target)
    const isRequest = view.getUint16(at + arp.operation) === arpOperation.request
    return isRequest && source !== 0 && source !== target ? ipv4Base + BigInt(target) : null
  }
  const isSolicitation =
    type === etherType.ip6 &&
    length >= discovery.frameBytes &&
    view.getUint8(at + discovery.nextHeader) === ipProtocol.icmp6 &&
    view.getUint8(at + discovery.type) === neighbourSolicitation
  const hasSource = isSolicitation && ipv6At(view, at + discovery.source) !== 0n
  return hasSource ? ipv6At(view, at + discovery.target) : null
}

/** Returns the answer of the station with this MAC to a frame that has a {@link solicitedAddress}. */
export function answerTo(request: Uint8Array, mac: Uint8Array): Uint8Array {
  const isArp = request[13] === (etherType.arp & 0xff)
  const { source, target, addressBytes } = isArp ? arp : discovery
  const from = { mac, address: request.subarray(target, target + addressBytes) }
  const to = { mac: request.subarray(6, 12), address: request.subarray(source, source + addressBytes) }
  return isArp ? arpReply(from, to) : neighbourReply(from, to)
}

function ipv6At(view: DataView, at: number): bigint {
  return (view.getBigUint64(at) << 64n) | view.getBigUint64(at + 8)
}
