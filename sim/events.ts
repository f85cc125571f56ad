/** Events that a world emits to invariants, measurements and the trace. */
import type { ElectionEffect, SwitchView } from '#core/election/types.ts'
import type { ElectionMessage } from '#core/election/message.ts'
import type { PeerState } from '#core/liveness/liveness.ts'
import type { Mac, ViolinId } from '#core/base/ids.ts'
import type { RunState } from '#core/records/format/bodies.ts'
import type { SignedRecord } from '#core/records/record.ts'
import type { Fault } from './faults.ts'
import type { Grant } from './tags.ts'

/** A test frame from one port of a vLAN. */
export interface Frame {
  readonly id: number
  readonly lan: number
  readonly source: number
  /** Null: broadcast. */
  readonly target: number | null
  readonly sentAt: number
  readonly bytes: Uint8Array
  /** Hosts that delivered it, once per delivery. */
  readonly reached: number[]
  /** The MACs of a frame of flows.ts, which has no `target`. */
  readonly flow?: { readonly from: Mac; readonly to: Mac }
}

export type WorldEvent =
  | { readonly kind: 'fault'; readonly fault: Fault; readonly began: boolean }
  /** An election requested an effect. */
  | {
      readonly kind: 'effect'
      readonly host: number
      readonly lan: number
      readonly effect: ElectionEffect<ElectionMessage>
    }
  | {
      readonly kind: 'view'
      readonly host: number
      readonly lan: number
      readonly before: SwitchView
      readonly view: SwitchView
    }
  /**
   * A worker accepted a frame from a trunk. `sentUnder` and `acceptedUnder` are the grants of its tag at both
   * ends.
   */
  | {
      readonly kind: 'frame-received'
      readonly host: number
      readonly from: number
      /** The host that sent the datagram: `from`, or a replicator at this host's site. */
      readonly sender: number
      readonly lan: number
      readonly tag: number
      readonly up: boolean
      readonly sentUnder: Grant | null
      readonly acceptedUnder: Grant | null
      readonly frame: Frame
      /** Hosts that the frame passed, the source first. */
      readonly path: readonly number[]
    }
  /** A machine sent a frame. */
  | { readonly kind: 'frame-sent'; readonly frame: Frame }
  /** A port delivered a frame. */
  | { readonly kind: 'frame-delivered'; readonly host: number; readonly lan: number; readonly frame: Frame }
  | { readonly kind: 'flow-sent'; readonly frame: Frame }
  /** The port with the destination MAC delivered it. `isDirect`: it came on a shortcut. */
  | {
      readonly kind: 'flow-delivered'
      readonly host: number
      readonly frame: Frame
      readonly isDirect: boolean
    }
  /** The flow cache has chosen `port` for a frame, and the fabric `targets`. */
  | {
      readonly kind: 'flow-cached'
      readonly host: number
      readonly port: number
      readonly targets: readonly number[]
    }
  | { readonly kind: 'trunk'; readonly host: number; readonly peer: number; readonly up: boolean }
  | { readonly kind: 'record'; readonly host: number; readonly record: SignedRecord }
  /** A host changed its view of another host's liveness. */
  | { readonly kind: 'liveness'; readonly host: number; readonly about: number; readonly state: PeerState }
  /** A host claimed an entity (`pending`), or its machine changed state. */
  | {
      readonly kind: 'entity'
      readonly host: number
      readonly violin: ViolinId
      readonly name: string
      readonly claim: number
      readonly state: RunState
    }
  /** The owner of a VIOLIN signed the migration of an entity. */
  | {
      readonly kind: 'migrated'
      readonly violin: ViolinId
      readonly name: string
      readonly to: number
      readonly generation: number
    }
  | { readonly kind: 'joined'; readonly host: number; readonly at: number; readonly slot: number }
  | { readonly kind: 'slot-lost'; readonly host: number }
