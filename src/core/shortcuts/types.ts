/** What the shortcuts of one vLAN need of their host, and their times in ms. */
import type { HostKey, Mac } from '../base/ids.ts'
import type { Tag, Tags } from '../election/types.ts'
import type { ShortcutMessage } from './message.ts'

/** How long a grant is valid: longer than a failover of the vSwitch, and much shorter than one of an entity. */
export const leaseMs = 3_000
/** Interval at which an edge renews its grants. */
export const renewMs = 500
/** The same while a grant is overdue. A lossy vSwitch then gets twenty more requests before the lease ends. */
export const retryMs = 100
/** A shortcut without frames is renewed for this long. */
export const idleMs = 10_000
export const helloMs = 100
/** An edge sends directly while the peer has echoed a hello of this age, plus a round trip. Two hellos can get lost. */
export const echoTimeoutMs = 400
/** How long an edge accepts frames after a grant has ended: until the peer has noticed it. */
export const lingerMs = 1_000

/** What the fabric must know of the shortcut to another edge. */
export interface Shortcut {
  /** The only sources that are accepted from the peer, and the destinations that are behind it. */
  readonly macs: readonly Mac[]
  /** Frames from the peer with this tag are delivered to a local port, and to nothing else. */
  readonly receiveTag: Tag
  /** Null: frames to the peer pass the vSwitch. */
  readonly sendTag: Tag | null
}

export interface ShortcutEnvironment {
  readonly self: HostKey
  readonly tags: Tags
  send(to: HostKey, message: ShortcutMessage): void
  /** Null: the shortcut has ended. */
  setShortcut(peer: HostKey, shortcut: Shortcut | null): void
  /** Returns whether a port has exchanged a frame with the peer since the last call. */
  takeUse(peer: HostKey): boolean
  /** Returns the round trip of the trunk to a host; null: it has no path. */
  roundTripMs(host: HostKey): number | null
  /** Repeated with each grant. Edges of a large vLAN have no trunk to each other otherwise. */
  needTrunk(host: HostKey): void
}
