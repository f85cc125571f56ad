/** Reads and sets the ECN field of an IP packet in an Ethernet frame (RFC 3168, 5). */
import { etherType, ipHeaderAt } from '../ethernet.ts'

const congestionExperienced = 3
const minIpBytes = 20
/** The frame of the shortest packet without VLAN tags. */
const minFrameBytes = 14 + minIpBytes
const ip4ChecksumAt = 10

/** Returns whether a frame has an IP packet whose sender has announced ECN. */
export function isEcnCapable(view: DataView, frame: number, length: number): boolean {
  if (length < minFrameBytes) return false
  const ip = frame + ipHeaderAt(view, frame)
  const type = view.getUint16(ip - 2)
  if ((type !== etherType.ip4 && type !== etherType.ip6) || ip + minIpBytes > frame + length) return false
  return (view.getUint16(ip) & fieldOf(type)) !== 0
}

/** Sets "congestion experienced". Returns false, and changes nothing, unless the sender has announced ECN. */
export function markCongestion(view: DataView, frame: number, length: number): boolean {
  if (!isEcnCapable(view, frame, length)) return false
  const ip = frame + ipHeaderAt(view, frame)
  const type = view.getUint16(ip - 2)
  const word = view.getUint16(ip)
  const field = fieldOf(type)
  view.setUint16(ip, word | field)
  if (type === etherType.ip4) {
    // The incremental update of RFC 1624.
    const sum = (~view.getUint16(ip + ip4ChecksumAt) & 0xffff) + ((word | field) - word)
    view.setUint16(ip + ip4ChecksumAt, ~((sum & 0xffff) + (sum >>> 16)) & 0xffff)
  }
  return true
}

/** Returns the bits of the ECN field in the first word of an IP header. */
function fieldOf(type: number): number {
  return type === etherType.ip4 ? congestionExperienced : congestionExperienced << 4
}
