/** Reads and sets the ECN field of an IP packet in an Ethernet frame (RFC 3168, 5). */
import { etherType, ipHeaderAt } from '../ethernet.ts'

const congestionExperienced = 3
const minIpBytes = 20
/** The frame of the shortest packet without VLAN tags. */
const minFrameBytes = 14 + minIpBytes
const ip4ChecksumAt = 10

/** Sets "congestion experienced". Returns false, and changes nothing, unless the sender has announced ECN. */
export function markCongestion(view: DataView, frame: number, length: number): boolean {
  if (length < minFrameBytes) return false
  const ip = frame + ipHeaderAt(view, frame)
  const type = view.getUint16(ip - 2)
  if ((type !== etherType.ip4 && type !== etherType.ip6) || ip + minIpBytes > frame + length) return false
  const word = view.getUint16(ip)
  const field = type === etherType.ip4 ? congestionExperienced : congestionExperienced << 4
  if ((word & field) === 0) return false
  view.setUint16(ip, word | field)
  if (type === etherType.ip4) {
    // The incremental update of RFC 1624.
    const sum = (~view.getUint16(ip + ip4ChecksumAt) & 0xffff) + ((word | field) - word)
    view.setUint16(ip + ip4ChecksumAt, ~((sum & 0xffff) + (sum >>> 16)) & 0xffff)
  }
  return true
}
