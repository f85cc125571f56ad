/**
 * Reads Ethernet frames without FCS (IEEE 802.3) at an offset in a memory. A MAC is stored as two numbers, its upper
 * 16 and its lower 32 bits, so that MAC tables need no objects.
 */

/** Destination, source, type. */
export const ethernetHeaderBytes = 14

/** Largest MTU that Linux allows on a TAP (tun.c). A machine can set this MTU at any time, so vLANs support it. */
export const maxTapMtu = 65_521
/** Longest frame that is forwarded: {@link maxTapMtu} after a header and two VLAN tags. */
export const maxFrameBytes: number = ethernetHeaderBytes + 8 + maxTapMtu

export const etherType = { ip4: 0x0800, arp: 0x0806, ip6: 0x86dd, vlan: 0x8100, serviceVlan: 0x88a8 } as const

/** Returns the upper 16 bits of the MAC at `at`. The destination MAC is at offset 0 of a frame, the source MAC at 6. */
export function macHigh(memory: Uint8Array, at: number): number {
  return ((memory[at] as number) << 8) | (memory[at + 1] as number)
}

/** Returns the lower 32 bits of the MAC at `at`, unsigned. */
export function macLow(memory: Uint8Array, at: number): number {
  return (
    (((memory[at + 2] as number) << 24) |
      ((memory[at + 3] as number) << 16) |
      ((memory[at + 4] as number) << 8) |
      (memory[at + 5] as number)) >>>
    0
  )
}

/** Returns the MAC at `at` as one number of 48 bits. */
export function macAt(view: DataView, at: number): number {
  return view.getUint16(at) * 2 ** 32 + view.getUint32(at + 2)
}

/** As {@link macAt}, for a memory without a view. */
export function macKey(memory: Uint8Array, at: number): number {
  return macHigh(memory, at) * 2 ** 32 + macLow(memory, at)
}

/** Returns whether the group bit is set, as in broadcast, multicast and reserved addresses (01:80:c2:…). */
export function isGroup(high: number): boolean {
  return (high & 0x0100) !== 0
}

/** Parses `02:xx:xx:xx:xx:xx`; null if `text` is not a MAC. */
export function parseMac(text: string): { readonly high: number; readonly low: number } | null {
  if (!/^[0-9a-f]{2}(:[0-9a-f]{2}){5}$/i.test(text)) return null
  const digits = text.replaceAll(':', '')
  return { high: Number.parseInt(digits.slice(0, 4), 16), low: Number.parseInt(digits.slice(4), 16) }
}

/** Returns the 48 bits of a valid MAC as one number. */
export function macNumber(mac: string): number {
  return Number.parseInt(mac.replaceAll(':', ''), 16)
}

/** Formats a MAC in lower case. */
export function formatMac(high: number, low: number): string {
  const digits = high.toString(16).padStart(4, '0') + low.toString(16).padStart(8, '0')
  return (digits.match(/../g) as string[]).join(':')
}

/** Returns the offset of the IP header in a frame, after at most two VLAN tags. */
export function ipHeaderAt(view: DataView, frame: number): number {
  let at = 14
  for (let tags = 0; tags < 2; tags++) {
    const type = view.getUint16(frame + at - 2)
    if (type !== etherType.vlan && type !== etherType.serviceVlan) break
    at += 4
  }
  return at
}
