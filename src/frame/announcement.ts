/** Builds the frames of ARP and neighbour discovery that give neighbours the MAC of an address. */
import { onesComplement } from './checksum.ts'
import { etherType } from './ethernet.ts'
import { neighbourAdvertisement } from './filter/neighbours.ts'

const icmpv6 = 58
const broadcast = [255, 255, 255, 255, 255, 255]
const allNodes = [0xff, 2, ...new Uint8Array(13), 1]
const allNodesMac = [0x33, 0x33, 0, 0, 0, 1]
export const arpOperation = { request: 1, reply: 2 } as const
const flags = { router: 0x80, solicited: 0x40, override: 0x20 } as const

/** An interface on a vLAN. */
export interface Station {
  readonly mac: Iterable<number>
  readonly address: Iterable<number>
}

/** Returns a gratuitous ARP request (RFC 5227, 2.3). */
export function arpAnnouncement(mac: Uint8Array, address: Uint8Array): Uint8Array {
  const packet = arpPacket(arpOperation.request, { mac, address }, { mac: new Uint8Array(6), address })
  return frameOf(broadcast, mac, etherType.arp, packet)
}

export function arpReply(from: Station, to: Station): Uint8Array {
  return frameOf(to.mac, from.mac, etherType.arp, arpPacket(arpOperation.reply, from, to))
}

/** Returns an unsolicited neighbour advertisement (RFC 4861, 7.2.6). */
export function neighbourAnnouncement(mac: Uint8Array, address: Uint8Array, isRouter: boolean): Uint8Array {
  const bits = flags.override | (isRouter ? flags.router : 0)
  return advertisement({ mac, address }, { mac: allNodesMac, address: allNodes }, bits)
}

export function neighbourReply(from: Station, to: Station): Uint8Array {
  return advertisement(from, to, flags.override | flags.solicited)
}

function arpPacket(operation: number, from: Station, to: Station): number[] {
  return [0, 1, 8, 0, 6, 4, 0, operation, ...from.mac, ...from.address, ...to.mac, ...to.address]
}

function advertisement(from: Station, to: Station, bits: number): Uint8Array {
  const targetMac = [2, 1, ...from.mac]
  const message = [neighbourAdvertisement, 0, 0, 0, bits, 0, 0, 0, ...from.address, ...targetMac]
  const addresses = [...from.address, ...to.address]
  const summed = Uint8Array.from([...addresses, 0, message.length, 0, icmpv6, ...message])
  const checksum = onesComplement(summed, 0, summed.length)
  message.splice(2, 2, checksum >>> 8, checksum & 255)
  const header = [0x60, 0, 0, 0, 0, message.length, icmpv6, 255, ...addresses]
  return frameOf(to.mac, from.mac, etherType.ip6, [...header, ...message])
}

function frameOf(
  destination: Iterable<number>,
  source: Iterable<number>,
  type: number,
  payload: readonly number[]
): Uint8Array {
  return Uint8Array.from([...destination, ...source, type >>> 8, type & 255, ...payload])
}
