/**
 * Inputs and effects of a vSwitch election, one per vLAN. Hosts are named by their HostKeys. `Election` in
 * election.ts is the state machine; the slice's worker and the simulator drive it.
 */
import type { Brand, HostKey, Instant, Mac } from '#core/base/ids.ts'
import type { MacOwners, Port, SupersededPort } from './ports.ts'

/** 16-bit label of a frame on one trunk: stands for (vLAN, term), assigned by the active. 1..65535. */
export type Tag = Brand<number, 'Tag'>

/** Terms are compared by counter, then by host, so two hosts never have the same term. */
export interface Term {
  readonly counter: number
  readonly host: HostKey
}

/** The trunk and tag for a vLAN's frames. */
export interface Uplink {
  readonly peer: HostKey
  readonly tag: Tag
}

/**
 * How this host forwards the vLAN's frames; replaces the previous role at once. Frames under a tag that a
 * peer assigned go to this host's ports only; frames under a tag that this host assigned are switched to its
 * ports and downlinks. So each frame is switched once, and no loop can form even while several hosts are
 * active.
 */
export type ForwardingRole =
  /**
   * An edge (also the standby): sends its own frames to the uplink, or drops them while there is no active.
   */
  | { readonly kind: 'edge'; readonly uplink: Uplink | null }
  /** The vSwitch: also sends its own frames to the downlinks. */
  | { readonly kind: 'active'; readonly downlinks: ReadonlyMap<HostKey, Tag> }
  /** One of the two hosts of a handover: switches the frames of others, and sends its own frames to the uplink. */
  | { readonly kind: 'handover'; readonly downlinks: ReadonlyMap<HostKey, Tag>; readonly uplink: Uplink }

/** Public view of a vLAN's switch. */
export interface SwitchView {
  readonly active: HostKey | null
  readonly standby: HostKey | null
  readonly term: number
  readonly role: 'active' | 'standby' | 'edge'
}

/** The hosts whose trunks an election needs to be probed rapidly. The other trunks can rest. */
export type AwakePeers = readonly HostKey[] | 'all'

export type ElectionInput<M> =
  /** Time has passed; required when `deadline` is reached. */
  | { readonly kind: 'tick' }
  /** The desired state: the hosts that may become the vSwitch, in order, and all hosts with a port on the vLAN (members). */
  | {
      readonly kind: 'configure'
      readonly eligible: readonly HostKey[]
      /** First candidates whose daemons are connected to this host's: they live, even without a trunk. */
      readonly connected?: readonly HostKey[]
      /** Eligible hosts that leave their roles to earlier ones (last-choice.ts). */
      readonly lastChoices?: readonly HostKey[]
      readonly members: readonly HostKey[]
      /** Hosts that may announce a MAC; absent: every member may announce any. */
      readonly owners?: MacOwners
      /** Whether hosts without traffic stop their beats (rest.ts). */
      readonly mayRest?: boolean
      /** Factor for all intervals and time-outs (slow-clock.ts); absent: 1. */
      readonly slowdown?: number
    }
  /** This host has much traffic through the vSwitch (`BusyReports`), or has reason to doubt it. Required only with `mayRest`. */
  | { readonly kind: 'busy' }
  /** All ports of this host on the vLAN. */
  | { readonly kind: 'ports'; readonly ports: readonly Port[] }
  /** `rttMs`: the smoothed round trip of the trunk, if it is known. */
  | { readonly kind: 'message'; readonly from: HostKey; readonly message: M; readonly rttMs?: number | null }
  /** An authentic datagram of any kind arrived from the peer. */
  | { readonly kind: 'alive'; readonly from: HostKey }
  /** The peer's kernel reported that its trunk port is closed (IP_RECVERR). */
  | { readonly kind: 'refused'; readonly from: HostKey }
  /** A trunk gained a path (`rttMs`: measured, or null) or lost all. `fresh`: a new session. */
  | {
      readonly kind: 'trunk'
      readonly peer: HostKey
      readonly up: boolean
      readonly rttMs: number | null
      readonly fresh: boolean
    }
  /**
   * Request of the owner or operator to move the switch; ignored unless this host is the active. A handoff to the active
   * itself pins the switch there.
   */
  | { readonly kind: 'handoff'; readonly to: HostKey | null }
  /** The last input: this host leaves the vLAN. Retires its tags and notifies its followers. */
  | { readonly kind: 'leave' }

export type ElectionEffect<M> =
  | { readonly kind: 'send'; readonly to: HostKey; readonly message: M }
  /** Frames with this tag from this trunk now belong to this vLAN. */
  | { readonly kind: 'accept'; readonly from: HostKey; readonly tag: Tag }
  /** Frames with this tag from this trunk no longer belong to this vLAN. */
  | { readonly kind: 'retire'; readonly from: HostKey; readonly tag: Tag }
  | { readonly kind: 'role'; readonly role: ForwardingRole }
  /** All MACs behind a trunk: preloads the FDB of the active and of the standby. */
  | { readonly kind: 'fdb'; readonly peer: HostKey; readonly macs: readonly Mac[] }
  /** A local port must be closed at once: another host runs the entity under a higher claim. */
  | ({ readonly kind: 'superseded' } & SupersededPort)
  /** The candidates as this host sees them, and all hosts to which the vLAN needs a trunk. */
  | {
      readonly kind: 'candidates'
      readonly candidates: readonly HostKey[]
      readonly peers: readonly HostKey[]
    }
  | { readonly kind: 'view'; readonly view: SwitchView }

/** When the next `tick` is due, and the reason (for the diagram of a failed run). */
export interface Deadline {
  readonly at: Instant
  readonly reason: string
}

/** Allocates free tags of the trunk to `peer`; the worker owns a trunk's tag numbers. */
export interface Tags {
  allocate(peer: HostKey): Tag
  release(peer: HostKey, tag: Tag): void
}
