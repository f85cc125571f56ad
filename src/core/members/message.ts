/** The messages between the members of a private network, and their encoding: a kind, and then its fields. */
import type { HostKey } from '../base/ids.ts'
import { unreachable } from '../base/ids.ts'
import { Reader, Writer } from '../election/bytes.ts'
import type { Tag } from '../election/types.ts'

/** The MAC of a multicast group, as a number of 48 bits. */
export type Group = number

/** Maximum number of groups in a message, which every path carries. A member with more groups gets all. */
export const maxGroups = 90
/** A sender makes at most this many copies of a frame, to spare its uplink. The vSwitch serves larger groups. */
export const maxListeners = 8

export type MemberMessage =
  /** The sender accepts the receiver's frames under this tag. `digest`: of the MACs that its records give to both. */
  | { readonly kind: 'offer'; readonly tag: Tag; readonly digest: number; readonly isRequest: boolean }
  /** To the vSwitch: the sender listens to these groups; null: to all. */
  | { readonly kind: 'groups'; readonly groups: readonly Group[] | null }
  /** The vSwitch has stored the groups with this digest. */
  | { readonly kind: 'groups-ack'; readonly digest: number }
  /** To the vSwitch: the sender has frames for a group. */
  | { readonly kind: 'stream'; readonly group: Group }
  /** From the vSwitch: the other hosts that listen to a group; null: there are too many. */
  | { readonly kind: 'listeners'; readonly group: Group; readonly hosts: readonly HostKey[] | null }

export type MessageOf<Kind extends MemberMessage['kind']> = Extract<MemberMessage, { kind: Kind }>

const kinds = ['offer', 'groups', 'groups-ack', 'stream', 'listeners'] as const

export function encodeMemberMessage(message: MemberMessage): Uint8Array {
  const out = new Writer()
  out.u8(kinds.indexOf(message.kind))
  switch (message.kind) {
    case 'offer':
      out.u16(message.tag)
      out.u32(message.digest)
      out.u8(Number(message.isRequest))
      break
    case 'groups':
      writeList(out, message.groups, (group) => writeGroup(out, group))
      break
    case 'groups-ack':
      out.u32(message.digest)
      break
    case 'stream':
      writeGroup(out, message.group)
      break
    case 'listeners':
      writeGroup(out, message.group)
      writeList(out, message.hosts, (host) => out.host(host))
      break
    default:
      unreachable(message)
  }
  return out.done()
}

/** Returns null for bytes that {@link encodeMemberMessage} cannot produce. */
export function decodeMemberMessage(bytes: Uint8Array): MemberMessage | null {
  const input = new Reader(bytes)
  const message = readMessage(input)
  const hasNoTag = message?.kind === 'offer' && message.tag === 0
  return input.ended && !hasNoTag ? message : null
}

function readMessage(input: Reader): MemberMessage | null {
  const kind = kinds[input.u8()]
  switch (kind) {
    case 'offer':
      return { kind, tag: input.u16() as Tag, digest: input.u32(), isRequest: input.flag() }
    case 'groups':
      return { kind, groups: readList(input, maxGroups, () => readGroup(input)) }
    case 'groups-ack':
      return { kind, digest: input.u32() }
    case 'stream':
      return { kind, group: readGroup(input) }
    case 'listeners':
      return { kind, group: readGroup(input), hosts: readList(input, maxListeners, () => input.host()) }
    default:
      return null
  }
}

function writeGroup(out: Writer, group: Group): void {
  out.u16(Math.floor(group / 2 ** 32))
  out.u32(group % 2 ** 32)
}

function readGroup(input: Reader): Group {
  return input.u16() * 2 ** 32 + input.u32()
}

function writeList<T>(out: Writer, items: readonly T[] | null, write: (item: T) => void): void {
  out.u8(Number(items !== null))
  if (items === null) return
  out.u8(items.length)
  for (const item of items) write(item)
}

function readList<T>(input: Reader, maxLength: number, read: () => T): T[] | null {
  if (!input.flag()) return null
  const length = input.u8()
  input.bad ||= length > maxLength
  return input.many(length, read)
}
