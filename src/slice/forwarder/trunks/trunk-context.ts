/** What the parts of a trunk share. */
import type { ControlItem } from '#frame/trunk/control.ts'
import type { Packer } from '#frame/trunk/packer.ts'
import type { FragmentPool } from '#frame/trunk/fragment-pool.ts'
import type { HostKey } from '#core/base/ids.ts'
import type { Buffers } from '../base/buffers.ts'
import type { DataPort } from '#frame/paths/data-port.ts'
import type { SessionSet } from '../crypto/session-set.ts'
import type { TrunkSocket } from './trunk-socket.ts'
import type { UnderlayPaths } from '#frame/paths/underlay-paths.ts'
import type { UplinkQueue } from './uplink-queue.ts'

/** Services that all trunks of a worker share. */
export interface TrunkServices {
  readonly buffers: Buffers
  readonly wire: TrunkSocket
  readonly uplink: UplinkQueue
  readonly pool: FragmentPool
  readonly random: () => number
  /** Time of this turn, on the monotonic clock and on the stall-compensated clock. Paths use the latter. */
  readonly nowMs: number
  readonly unstalledMs: number
  /** Difference between the two clocks. */
  readonly stallMs: number
  /** The hosts at the site of this host, for its peers. */
  readonly encodedNeighbours: Uint8Array
  /** Announces this thread's own port to peers; empty: it has none. */
  readonly ownDataPort: readonly ControlItem[]
  /** Closes all open datagrams and sends them. */
  flushData(): void
  /** A deadline may have changed. */
  deadlineChanged(): void
  /** The packer has an open datagram, which must be flushed at the end of the turn. */
  opened(packer: Packer): void
  /** Sends a sealed datagram to the host `to`. The peer of trunk `relay` forwards it. */
  relay(relay: number, to: HostKey, at: number, length: number): void
  /** Returns the peer of a trunk. */
  peerOf(trunk: number): HostKey
}

/** One trunk. */
export interface TrunkContext {
  readonly env: TrunkServices
  readonly peer: HostKey
  readonly sessions: SessionSet
  readonly paths: UnderlayPaths
  readonly dataPort: DataPort
}
