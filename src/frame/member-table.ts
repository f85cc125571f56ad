/** The members of a private network and their multicast groups on one host, for the fabric. core/members decides them. */
import { etherType, macHigh, macKey } from './ethernet.ts'
import { ShortcutTable } from './shortcut-table.ts'

/** The group of frames that reach every host: broadcast, link-local and unicast frames. */
export const noGroup = 0

export interface MemberTableEvents {
  /** A local member has a frame for the peer of a trunk. */
  frameTo(trunk: number): void
  /** A local member has a frame for a group. This call can change the group's listeners. */
  frameToGroup(group: number): void
}

export class MemberTable {
  readonly events: MemberTableEvents
  /** It has an entry for each other member, also while its frames pass the vSwitch. */
  readonly shortcuts: ShortcutTable = new ShortcutTable()
  /** The local MACs that other members accept on these shortcuts. */
  ownMacs: ReadonlySet<number> = new Set()
  /** For the vSwitch: the groups behind each trunk; absent: all. */
  readonly groups: Map<number, ReadonlySet<number>> = new Map()
  /** For a sender: the trunks to the listeners of each group; absent: its frames pass the vSwitch. */
  readonly listeners: Map<number, readonly number[]> = new Map()

  constructor(events: MemberTableEvents) {
    this.events = events
  }
}

/** Returns the MAC of the frame at `at` if it is IP multicast that only listeners get (RFC 4541), or else {@link noGroup}. */
export function groupOf(memory: Uint8Array, at: number): number {
  const high = macHigh(memory, at)
  const type = macHigh(memory, at + 12)
  const isIpv4 = high === 0x0100 && memory[at + 2] === 0x5e && type === etherType.ip4
  const isIpv6 = high === 0x3333 && type === etherType.ip6
  if (isIpv4) return isLinkLocalIpv4(memory, at + 30) ? noGroup : macKey(memory, at)
  return isIpv6 && !isLinkLocalIpv6(memory, at + 38) ? macKey(memory, at) : noGroup
}

/** Returns whether the frame at `at` is IGMP or MLD, with which a kernel reports that it joins or leaves a group. */
export function isMembershipReport(memory: Uint8Array, at: number): boolean {
  const type = macHigh(memory, at + 12)
  if (type === etherType.ip4) return memory[at + 23] === 2
  // Of the packets to a group, only those of MLD begin with a hop-by-hop header.
  return type === etherType.ip6 && memory[at + 20] === 0
}

/** 224.0.0.0/24. */
function isLinkLocalIpv4(memory: Uint8Array, address: number): boolean {
  return memory[address] === 224 && memory[address + 1] === 0 && memory[address + 2] === 0
}

/** A scope of up to 2, as in ff02::/16. */
function isLinkLocalIpv6(memory: Uint8Array, address: number): boolean {
  return ((memory[address + 1] as number) & 0x0f) <= 2
}
