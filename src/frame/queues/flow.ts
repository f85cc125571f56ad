/** Assigns frames to flows: the frames between two programs. */
import { etherType, ipHeaderAt } from '../ethernet.ts'

const minIp4Bytes = 20
const ip6Bytes = 40
/** Protocols whose header starts with two ports: TCP, UDP, DCCP, SCTP and UDP-Lite. */
export const protocolsWithPorts: ReadonlySet<number> = new Set([6, 17, 33, 132, 136])

/**
 * Returns a hash of the flow of the Ethernet frame at `frame`: of its IP addresses, protocol and ports. All frames of
 * other protocols are one flow.
 */
export function flowOf(view: DataView, frame: number, length: number): number {
  if (length < ip6Bytes) return 0
  const ip = ipHeaderAt(view, frame)
  const at = frame + ip
  const type = view.getUint16(at - 2)
  if (type === etherType.ip4 && length >= ip + minIp4Bytes) {
    // Only the first fragment of a packet has the ports.
    const isFragment = (view.getUint16(at + 6) & 0x3fff) !== 0
    const headerBytes = (view.getUint8(at) & 0xf) * 4
    const protocol = isFragment ? 0 : view.getUint8(at + 9)
    return hashOf(view, at + 12, 2, protocol, at + headerBytes, frame + length)
  }
  if (type === etherType.ip6 && length >= ip + ip6Bytes)
    return hashOf(view, at + 8, 8, view.getUint8(at + 6), at + ip6Bytes, frame + length)
  return 0
}

function hashOf(
  view: DataView,
  addresses: number,
  words: number,
  protocol: number,
  ports: number,
  end: number
): number {
  let hash = protocol + 1
  for (let word = 0; word < words; word++) hash = mix(hash ^ view.getUint32(addresses + 4 * word))
  if (protocolsWithPorts.has(protocol) && ports + 4 <= end) hash = mix(hash ^ view.getUint32(ports))
  return hash
}

/** Changes about half of all bits for each changed bit (the finalizer of MurmurHash3, shortened). */
function mix(value: number): number {
  const mixed = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  return Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35)
}
