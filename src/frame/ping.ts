/**
 * The frames of `violin ping`. They go from port to port like those of machines, but forwarders send and answer them, as
 * with the loopback messages of IEEE 802.1ag. So they need no address, and no machine receives them.
 *
 * After the Ethernet header: `magic 8 bytes │ id u32 │ flags u8 │ rule i16`, big-endian.
 */
import { ethernetHeaderBytes, macAt } from './ethernet.ts'

/** Local Experimental EtherType 1 of IEEE 802. Machines can use it, too; the magic ("VIOLPING") tells the frames apart. */
const pingType = 0x88b5
const magic = [0x5649_4f4c, 0x5049_4e47] as const
const fieldAt = { id: 22, flags: 26, rule: 27 } as const
const flag = { reply: 1, down: 2, denied: 4 } as const
/** The shortest Ethernet frame. */
export const pingFrameBytes = 60

/** What the destination's host knows about its port. */
export interface PingVerdict {
  /** Whether the link is cut, or the interface is down. */
  readonly isDown: boolean
  /** Index of the access rule that denies ICMP from the source, negative if no rule matches; null: it is allowed. */
  readonly deniedBy: number | null
}

/** A MAC is a number of 48 bits. */
export interface Ping {
  readonly source: number
  readonly destination: number
  readonly id: number
  /** Null in a request. */
  readonly verdict: PingVerdict | null
}

export function isPing(view: DataView, at: number, length: number): boolean {
  return (
    length === pingFrameBytes &&
    view.getUint16(at + 12) === pingType &&
    view.getUint32(at + ethernetHeaderBytes) === magic[0] &&
    view.getUint32(at + ethernetHeaderBytes + 4) === magic[1]
  )
}

/** Reads a frame that {@link isPing} has accepted. */
export function readPing(view: DataView, at: number): Ping {
  const flags = view.getUint8(at + fieldAt.flags)
  const deniedBy = (flags & flag.denied) === 0 ? null : view.getInt16(at + fieldAt.rule)
  return {
    destination: macAt(view, at),
    source: macAt(view, at + 6),
    id: view.getUint32(at + fieldAt.id),
    verdict: (flags & flag.reply) === 0 ? null : { isDown: (flags & flag.down) !== 0, deniedBy }
  }
}

/** Writes a frame into zeroed memory. */
export function writePing(view: DataView, at: number, { source, destination, id, verdict }: Ping): void {
  writeMac(view, at, destination)
  writeMac(view, at + 6, source)
  view.setUint16(at + 12, pingType)
  view.setUint32(at + ethernetHeaderBytes, magic[0])
  view.setUint32(at + ethernetHeaderBytes + 4, magic[1])
  view.setUint32(at + fieldAt.id, id)
  if (verdict === null) return
  const { isDown, deniedBy } = verdict
  view.setUint8(
    at + fieldAt.flags,
    flag.reply | (isDown ? flag.down : 0) | (deniedBy === null ? 0 : flag.denied)
  )
  view.setInt16(at + fieldAt.rule, deniedBy ?? 0)
}

function writeMac(view: DataView, at: number, mac: number): void {
  view.setUint16(at, Math.floor(mac / 2 ** 32))
  view.setUint32(at + 2, mac % 2 ** 32)
}
