/** Builds the frames that make neighbours replace the MAC which they have stored for an address. */
import { onesComplement } from './checksum.ts'
import { etherType } from './ethernet.ts'
import { neighbourAdvertisement } from './filter/neighbours.ts'

const icmpv6 = 58
const broadcast = [255, 255, 255, 255, 255, 255]
const allNodes = [0xff, 2, ...new Uint8Array(13), 1]
const allNodesMac = [0x33, 0x33, 0, 0, 0, 1]
const flags = { router: 0x80, override: 0x20 } as const

/** Returns a gratuitous ARP request (RFC 5227, 2.3). */
export function arpAnnouncement(mac: Uint8Array, address: Uint8Array): Uint8Array {
  const request = [0, 1, 8, 0, mac.length, address.length, 0, 1]
  return frameOf(broadcast, mac, etherType.arp, [
    ...request,
    ...mac,
    ...address,
    ...new Uint8Array(6),
    ...address
  ])
}

/** Returns an unsolicited neighbour advertisement (RFC 4861, 7.2.6). */
export function neighbourAnnouncement(mac: Uint8Array, address: Uint8Array, isRouter: boolean): Uint8Array {
  const targetMac = [2, 1, ...mac]
  const bits = flags.override | (isRouter ? flags.router : 0)
  const message = [neighbourAdvertisement, 0, 0, 0, bits, 0, 0, 0, ...address, ...targetMac]
  const summed = Uint8Array.from([...address, ...allNodes, 0, message.length, 0, icmpv6, ...message])
  const checksum = onesComplement(summed, 0, summed.length)
  message.splice(2, 2, checksum >>> 8, checksum & 255)
  const header = [0x60, 0, 0, 0, 0, message.length, icmpv6, 255, ...address, ...allNodes]
  return frameOf(allNodesMac, mac, etherType.ip6, [...header, ...message])
}

function frameOf(
  destination: readonly number[],
  source: Uint8Array,
  type: number,
  payload: readonly number[]
): Uint8Array {
  return Uint8Array.from([...destination, ...source, type >>> 8, type & 255, ...payload])
}
