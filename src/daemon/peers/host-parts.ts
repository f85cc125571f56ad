/** Declares the basic objects of a daemon, on which most of its classes depend. */
import type { Log } from '#core/base/log.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { Store } from '#store/contract.ts'
import type { EventLog } from '../events/event-log.ts'
import type { Settings } from '../local/settings.ts'
import type { Records } from '../records/records.ts'
import type { Slices } from '../slices/slices.ts'
import type { Host } from './host.ts'
import type { Peers } from './peers.ts'

export interface Basics {
  /** The folder of this host. */
  readonly dir: string
  readonly host: Host
  readonly records: Records
  readonly store: Store
  readonly mesh: Mesh
  readonly peers: Peers
  readonly slices: Slices
  readonly settings: Settings
  readonly eventLog: EventLog
  readonly log: Log
}

/** The named objects. A class lists those that it uses, so that its test needs no others. */
export type HostParts<Name extends keyof Basics> = Pick<Basics, Name>
