/** What the traffic between the members of a private network needs of its host, and its times in ms. */
import type { HostKey } from '../base/ids.ts'
import type { Tags } from '../election/types.ts'
import type { Shortcut } from '../shortcuts/types.ts'
import type { Group, MemberMessage } from './message.ts'

/** While frames flow, a member asks again for a tag or for the listeners of a group at this interval. */
export const renewMs = 5_000
/** The vSwitch notifies a sender of changed listeners for this long after its request. One renewal can fail. */
export const listenersLeaseMs = 12_000
/** A request without an answer is overdue after this time, which exceeds the longest round trip. */
export const overdueMs = 2_000
/** A member that has been out of reach for this long may have lost its address to another one. ARP repeats after 1 s. */
export const unreachableMs = 900
/** The groups to which one member can send directly at a time. Frames to further groups pass the vSwitch. */
export const maxStreams = 64

export interface MembersEnvironment {
  readonly self: HostKey
  readonly tags: Tags
  send(to: HostKey, message: MemberMessage): void
  /** Returns whether the trunk to a host has a path. */
  isUp(host: HostKey): boolean
  /** Returns whether that path has also answered its last probe. */
  isAnswering(host: HostKey): boolean
  /** Opens the trunk to a host, or keeps it open for a while. */
  needTrunk(host: HostKey): void
  /** Null: the records no longer give the peer a port. */
  setShortcut(peer: HostKey, shortcut: Shortcut | null): void
  /** Sets the only groups that this host sends to another one as the vSwitch; null: all. */
  setGroups(host: HostKey, groups: readonly Group[] | null): void
  /** Sets the hosts that get this host's frames to a group on shortcuts; null: the frames pass the vSwitch. */
  setListeners(group: Group, hosts: readonly HostKey[] | null): void
  /** Wakes the election, because the vSwitch has stopped answering. */
  suspectActive(): void
}
