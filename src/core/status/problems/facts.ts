/** What a daemon knows when it lists problems. The fields are those of the API's results (src/api/results.ts). */
import type { Diagnosis } from '../../base/diagnosis.ts'
import type { MachineFaults } from '../../faults/machine-faults.ts'
import type { PathRule } from '../../spec/path-rules.ts'
import type { ProgramStatus } from '../program.ts'
import type { Path } from '../unwell-hosts.ts'
import type { Check } from './check.ts'
import type { Problem } from './problem.ts'

export interface Facts {
  /** Name of this host. */
  readonly self: string
  /** Id of this host. */
  readonly id: string
  readonly isRevoked: boolean
  readonly lendsByDefault: boolean
  readonly hosts: readonly HostFacts[]
  /** Null: no member has rejected the network key since the daemon started. */
  readonly keyMismatch: Diagnosis | null
  readonly networks: readonly NetworkFacts[]
  readonly sentRequests: readonly SentRequestFacts[]
  readonly firewalls: readonly Problem[]
  /** A check for each class whose pages the daemon is to serve. */
  readonly pages: readonly Check[]
  /** Null: this host uses no exit. */
  readonly exit: ExitFacts | null
  /** Each has a name that commands accept, even if several VIOLINs have the same plain name. */
  readonly violins: readonly ViolinFacts[]
}

export interface HostFacts {
  readonly name: string
  readonly self: boolean
  readonly state: 'alive' | 'frames-only' | 'suspect' | 'dead' | 'left' | 'revoked' | 'displaced' | 'unknown'
  readonly role: 'member' | 'admin'
  readonly version: string | null
  readonly draining: boolean
  readonly clockAheadMs: number
  readonly membershipEndsAt: string | null
  readonly hasBackup: boolean
  readonly isAbsent: boolean
  readonly hasNotStarted?: true
  readonly withoutJail?: true
  readonly isTooOld?: true
}

export interface NetworkFacts {
  readonly id: string
  readonly name: string
  readonly address: string | null
  readonly detached: string | null
  readonly requests?: readonly ReceivedRequestFacts[]
  readonly diagnoses?: {
    readonly trouble?: Diagnosis
    readonly failures?: readonly Problem[]
    readonly routeWarnings?: readonly Diagnosis[]
  }
}

/** A host that asks to join a private network of this owner. */
export interface ReceivedRequestFacts {
  readonly name: string
  readonly id: string
  readonly lan: string
  readonly expiresAt: string
}

/** A private network that this host has asked to join. */
export interface SentRequestFacts {
  readonly name: string
  readonly owner: string
  readonly expiresAt: string
}

export interface ExitFacts {
  readonly network: string
  readonly through: string | null
  readonly blocked: string | null
}

export interface ViolinFacts {
  readonly id: string
  readonly name: string
  readonly entities: readonly MachineFacts[]
  readonly jetways: readonly PartFacts[]
  readonly paths?: readonly (Path & {
    readonly datagramBytes?: number | null
    readonly onBackupUplink?: readonly string[]
  })[]
  readonly trouble?: string
  readonly olderSlices?: readonly string[]
  readonly lost: string | null
  readonly faults?: readonly PathRule[]
  /** The shared folders of which its machines have separate copies. */
  readonly separatedFolders?: readonly Diagnosis[]
}

export interface MachineFacts extends PartFacts {
  readonly warnings?: readonly string[]
  readonly keep?: true
  readonly program?: ProgramStatus
  readonly isDiskFull?: true
  readonly faults?: MachineFaults
}

/** A machine or a jetway. */
interface PartFacts {
  readonly name: string
  readonly state: string
  readonly reason: string
}
