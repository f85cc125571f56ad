/** Requests and results about the access rules of a private network. */
import type { Diagnoses } from './diagnoses.ts'
import type { AccessDecision } from '#core/access/explain.ts'

export interface AccessQuestion {
  /** Default: the only private network of this host. */
  readonly name?: string
  /** Name or address of a member or a device. */
  readonly from: string
  /** As `from`; also `internet`, or an address behind a router or an exit. */
  readonly to: string
  /** Such as `22`, `53/udp` or `icmp`. */
  readonly port: string
}

export interface AccessExplanation extends Required<AccessQuestion>, AccessDecision {}

export interface NetworkRules {
  readonly name: string
  /** Null: it has no rules, and everything passes. */
  readonly access: {
    readonly groups: Readonly<Record<string, readonly string[]>>
    /** `frames`: those to this host and its devices that the rule allowed or denied; null: this host has no filter. */
    readonly rules: readonly {
      readonly text: string
      readonly allows: boolean
      readonly frames: number | null
    }[]
    /** Frames that this host dropped for other reasons; null: it has no filter. */
    readonly drops: {
      readonly unmatched: number
      readonly forged: number
      readonly unsupported: number
    } | null
    /** The members that may run the vSwitch; null: all. */
    readonly vswitch: readonly string[] | null
    readonly warnings: readonly string[]
    readonly diagnoses?: Diagnoses
  } | null
}
