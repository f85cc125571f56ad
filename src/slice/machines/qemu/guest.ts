/** The interface between a QEMU machine and the system in it: one of VIOLIN's images, or a disk image. */
import type { Duplex } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import type { SessionCommand } from '#core/base/session.ts'
import type { Layer, MachineSetup, OutsideDisk } from '../contract.ts'
import type { HostFolder } from '../stored-files.ts'
import type { ErofsDisk } from '../virtual/erofs/disk.ts'
import type { Lifecycle } from '../virtual/lifecycle.ts'
import type { Sessions } from '../virtual/sessions.ts'
import type { Commands } from './commands.ts'
import type { Pauses } from './saving/pauses.ts'
import type { GuestState, SavedMachine } from './saving/saved-folder.ts'
import type { SessionPorts } from './session-ports.ts'

/** The parts of a machine that can change while it runs. */
export type LiveState = Pick<MachineSetup, 'entity' | 'macs' | 'names'>

/** The slice reports only the message of an error, so that has the remedy, too. */
export function refuse(problem: string, remedy: string): never {
  throw new ViolinError('boot-failed', `${problem}; ${remedy}`, remedy)
}

/** The parts of a machine that depend on its system. */
export interface PreparedGuest {
  readonly mounts: readonly HostFolder[]
  /** Further arguments of bubblewrap. */
  readonly jailOptions?: readonly string[]
  readonly argv: readonly string[]
  /** The disk to serve at `imageFd`. */
  readonly image?: ErofsDisk
  /** The overlay of a disk image, unless it is kept. */
  readonly ownOverlay?: string
  connect(connections: Connections, lifecycle: Lifecycle): Guest
}

/** The connections to a running QEMU. */
export interface Connections {
  /** The process outside of the jail. */
  readonly pid: number | undefined
  readonly monitor: Commands
  readonly serial: Duplex
  /** The port with the protocol of virtual/agent.ts. */
  readonly control: Duplex
  /** The port of QEMU's guest agent. */
  readonly guestAgent: Duplex
  readonly ports: SessionPorts
  readonly pauses: Pauses
  /** Null: the guest boots. */
  readonly saved: SavedMachine | null
  /** The factor for the time-outs of sessions. */
  readonly slowness: number
  /** Returns the last lines of the serial port and of QEMU's messages. */
  readonly lastLines: () => string
}

export interface Guest {
  readonly sessions: Sessions
  readonly layer: Layer
  readonly outsideDisk?: OutsideDisk
  saved(): GuestState
  /** Runs a short script (`sh -e`). Throws ViolinError. */
  run(script: string): Promise<void>
  /** Serves a session. Never throws. */
  session(request: SessionCommand, stream: Duplex): void
  /** Runs a script (`sh -e`) of a live change. Throws if the machine must restart. */
  change(script: string, state: LiveState): Promise<void>
  checkRawReader(): void
  /** Handles that a vNIC could not be added or removed. Throws if the machine must restart. */
  handleNicFailure(error: unknown): void
  /** Asks the system to power off. Returns the time that it may take, ms. */
  halt(): number
  /** Ends all sessions, because the machine has ended. */
  end(reason: string): void
}
