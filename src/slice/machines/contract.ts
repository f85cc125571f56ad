/**
 * The interface between a slice and the driver of an entity (`uml/`, `qemu/`, `netns/`, `tap.ts`). The slice starts, changes
 * and stops the machine on its main thread. Drivers do not depend on vLANs, trunks or the daemon.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Duplex, Readable } from 'node:stream'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { Mac, ViolinId } from '#core/base/ids.ts'
import { printable } from '#core/base/printable.ts'
import type { SessionCommand } from '#core/base/session.ts'
import type { DiskFault } from '#core/faults/machine-faults.ts'
import type { CopyContent } from '#core/files/copies.ts'
import type { OutputSource } from '#core/run/machine-output.ts'
import { maxWarnings } from '#core/spec/limits.ts'
import { type ImageProgram, withSettings } from '#images/container/program.ts'
import { findDisk, type StoredDisk } from '#images/disk/find.ts'
import { readProgram } from '#images/container/stored-program.ts'
import { assertDriverBoots } from '#core/layout/placement/image-needs.ts'
import { diskImageFormat } from '#core/spec/image.ts'
import type { Acceleration } from '#core/spec/drivers.ts'
import type { EntityFile, SpecEntity } from '#core/spec/spec.ts'
import type { ProgramReport, StartCheck } from '#core/status/program.ts'
import type { TreeSender } from '#process/copy/rounds.ts'
import type { ProgramResult, RunOptions } from '#process/sessions/program-result.ts'
import type { SliceEntity, SliceSpec } from '#slice/contract.ts'
import type { EntityState } from '#slice/status.ts'
import type { PortSource } from '#slice/forwarder/base/contract.ts'

/** The inputs of a driver. It creates files in `folder` and `kept` only, and {@link Machine.stop} releases all its resources. */
export interface MachineSetup {
  readonly violin: ViolinId
  readonly entity: SpecEntity & Pick<SliceEntity, 'start' | 'generated'>
  /** MAC of each vNIC, by its name. */
  readonly macs: ReadonlyMap<string, Mac>
  /** For /etc/hosts. */
  readonly names: SliceSpec['names']
  /** The machine's own runtime folder, empty at its start; the caller removes it after `stop`. */
  readonly folder: string
  /** Guest images of this host, read-only (`tiny/current/…`, `HASH/…`). */
  readonly images: string
  /** Absent: it starts from its image, or with `kept`. */
  readonly copy?: IncomingCopy | undefined
  /** Archive of the programs that ran in the machine on its former host, with their memory; null: none. */
  readonly movedMemory: string | null
  /** The folder (`netns`) or disk (`uml`, `qemu`) for its changed files; absent: they are in memory. */
  readonly kept?: string | undefined
  /** The folder (`netns`) or disk for its writable binds; absent: they are in memory. A machine with `kept` has none. */
  readonly bindStore?: string | undefined
  /**
   * A folder that {@link Machine.save} has written; absent: the machine boots. The machine loads it, reports `up` and
   * `running`, and stays paused until {@link Machine.resume}. `kept` is as it was during the save. The driver may move
   * files out of the folder, which is on the file system of `kept` and is removed after `running`.
   */
  readonly saved?: string | undefined
  /** How QEMU runs guests on this host; absent: by software emulation. */
  readonly acceleration?: Acceleration | undefined
  /** Folder with the contents of its stored files, by hash. */
  readonly contents?: string
  /** The folder for each of the entity's `shared`. */
  readonly shared?: readonly string[]
  /** The folder or disk for each of the entity's volumes, in the order of `volumesOf`. */
  readonly volumes?: readonly string[]
  /** The mount for each of the entity's `binds`. */
  readonly binds?: readonly string[]
  /**
   * Called when the files are in place, unless the machine starts from `saved`. The machine serves sessions meanwhile. Its programs
   * start when this resolves, with warnings.
   */
  readonly beforePrograms?: (() => Promise<readonly string[]>) | undefined
  /**
   * Called with `health` after the start of the program or init, and with `stability` after `run:`. The machine serves sessions meanwhile.
   * Its start continues when this resolves, with warnings. It never resolves for a machine that has failed or stops.
   */
  readonly checkStart?: (check: StartCheck) => Promise<readonly string[]>
  /** Returns the seconds by which a fault has set its clock ahead; absent: 0. */
  readonly clockOffsetS?: () => number
  /** Connects a vNIC to the forwarder; called once for each. */
  readonly attach: (nic: string, source: PortSource) => void
  /** Disconnects a vNIC from the forwarder. */
  readonly detach: (nic: string) => void
  /**
   * Returns the open descriptor of a TAP that the root daemon creates in the given network namespace. Null: the daemon
   * chooses the namespace.
   */
  readonly tap: (namespaceFd: number | null, nic: string) => Promise<number>
  /** Creates a vNIC as a veth in a network namespace. Null or absent: it cannot use the flow cache, and has to be a TAP. */
  readonly veth?: (namespaceFd: number, nic: string) => Promise<PortSource | null>
  /** Returns the descriptor of a detached mount with the /sys of a network namespace. Absent: /sys stays empty. */
  readonly sysfs?: (namespaceFd: number) => Promise<number>
  /** Reports all vNICs on cables that are down, for a driver whose ports cannot see that. */
  readonly interfacesDown?: (nics: readonly string[]) => void
  /** Reports the result of `checkRawReader`. */
  readonly rawReader?: (isPresent: boolean) => void
  /** Reports that a program, a script or a session is about to run. It can listen to any frame, or change the network. */
  readonly programStarts?: () => void
  readonly events: MachineEvents
}

/** The copy of a layer from which a machine starts, after a move or with `snapshot:`. With `keep:`, it replaces the kept files. */
export interface IncomingCopy {
  /** Differs for each copy. Kept files note it, so that a second start from one copy does not replace them again. */
  readonly id: string
  /** The input for `copy-tree receive`. */
  readonly stream: Readable
  /** Whether its machine had the same image and kind of driver. */
  readonly hasSameBase: boolean
  /** Counts only with the same base, for a `netns` machine with an image. */
  readonly content: CopyContent
  /** Whether it has only changed files, and no placeholders for mount points or files of an image. */
  readonly hasOnlyChanges: boolean
  /** The files of the topology that the copy lacks, and the paths of those that the topology has lost. */
  readonly files: readonly EntityFile[]
  readonly removed: readonly string[]
}

/** The writable layer of a running machine without `keep:`. Its methods throw ViolinError. */
export interface Layer {
  /** What it sends; absent: its changes. */
  readonly content?: CopyContent
  /** `roomMiB`: the largest overlay of a disk image that the receiver accepts. */
  send(roomMiB?: number): TreeSender | Promise<TreeSender>
  /** Stops everything that writes to it. Needs a `thaw` even if it fails. */
  freeze(): Promise<void>
  /** Runs a script (`sh -e`, with busybox), also during a freeze. Absent: it is the overlay of a disk image. */
  run?(script: string): Promise<void>
  thaw(): void | Promise<void>
}

/** A disk that gets its faults from outside of the machine. */
export interface OutsideDisk {
  /** Returns the function that ends the fault, and never rejects. Throws ViolinError. */
  beginFault(fault: DiskFault): Promise<() => Promise<void>>
}

/** Stores the changed files of a machine that ends. Their sender runs `copy-tree changes`. Never rejects. */
export type SaveChanges = (changes: Pick<Layer, 'send' | 'freeze' | 'thaw'>) => Promise<void>

export interface MachineEvents {
  /** The network is configured, so the ports may open. */
  up(): void
  /**
   * `running`: the files are in place and the scripts have ended; `warnings` are the lines that the start script
   * printed. `failed`: the reason includes the console's last lines.
   */
  state(state: EntityState, reason: string, warnings?: readonly string[]): void
  /** Replaces the state `failed` if the failure has a remedy. */
  failed(failure: Diagnosis): void
  /** Replaces `running` if `run:` or the start of the services has failed. The machine stays up, and serves sessions. */
  scriptFailed(reason: string): void
  program(report: ProgramReport): void
  /** Output precedes the reports of all that happened after it was written. */
  output(source: OutputSource, bytes: Uint8Array): void
  /** Reports whether it has run out of space for its files (full-disk.ts). */
  diskFull(isFull: boolean): void
  /** The kernel has killed this many of its programs for lack of memory. `limitMiB` is its own limit; null: none. */
  killed(programs: number, limitMiB: number | null): void
}

export interface Machine {
  /** Absent: it has no files, or has not started. */
  readonly layer?: Layer | undefined
  /** Absent: it has no disk image. */
  readonly outsideDisk?: OutsideDisk | undefined
  /** Process id of its first process, from which criu can save all programs; null or absent: that is not possible. */
  readonly firstProcess?: number | null
  /** Its programs have moved here with their memory, so they were ready before. */
  readonly hasContinued?: boolean
  /**
   * Serves one session over a stream of session frames (core/base/session.ts), after its `open` frame. Ends the stream
   * with `exit` or `failed`.
   */
  session(request: SessionCommand, stream: Duplex): void
  /** Runs a program in a session of its own, and returns its status and output. Throws ViolinError. */
  run(argv: readonly string[], options: RunOptions): Promise<ProgramResult>
  /**
   * Shows the machine the carrier of a vNIC, which is up at first. Called from `attach` on, also during the boot.
   * Absent: its ports do that.
   */
  setCarrier?(nic: string, up: boolean): void
  /** Finds out whether a program reads raw frames. A paused machine answers later, and one without our agent never. */
  checkRawReader?(): void
  /** Reports the state of its program now. Absent: the machine reports each change at once. */
  checkProgram?(): void
  /** Updates the generated rows of /etc/hosts. */
  updateNames(names: SliceSpec['names']): Promise<void>
  /**
   * Applies a live change (core/run/machine-change.ts) to the running machine. Throws if that fails; then the machine must restart.
   */
  change(entity: SpecEntity, macs: ReadonlyMap<string, Mac>): Promise<void>
  /**
   * Pauses a machine for a checkpoint or a measurement. It then sends no data, and `kept` is complete and does not change,
   * so that the daemon can copy it. Only `save`, `resume`, `setCarrier` and `stop` are called on a paused machine, and
   * `stop` then ends it without a shutdown. Absent: it has no state to save.
   */
  pause?(): Promise<void>
  /**
   * Writes the memory of a paused machine, and its disk unless that is `kept`, as plain files into an empty folder. The
   * caller syncs them. The machine stays paused, also after an error. Absent: the driver saves no memory.
   */
  save?(folder: string): Promise<void>
  /** Continues a machine after `pause`, also a failed one, or after a start from `saved`. Cancels a running `save`. */
  resume?(): Promise<void>
  /**
   * Shuts the machine down, and kills it after a time-out. Resolves when all its resources except its folder are
   * released. A frozen machine ends without running again. Calls `saveChanges` if the machine has completed its start, and
   * its files can still be read.
   */
  stop(isFrozen?: boolean, saveChanges?: SaveChanges): Promise<void>
}

/** Splits the output of a successful start script into warnings, within the limits of a status. */
export function warningsFrom(output: string, separator = '\n'): string[] {
  const lines = output.split(separator).map((line) => printable(line, maxWarningLength).trim())
  const all = lines.filter((line) => line !== '')
  if (all.length <= maxWarnings) return all
  const shown = all.slice(0, maxWarnings - 1)
  return [...shown, `and ${all.length - shown.length} more warnings; see \`violin logs\``]
}

export type StartMachine = (setup: MachineSetup) => Machine

/** Returns the folder of an entity's image (images/layers/stored.ts); null for `tiny`. Throws ViolinError `image-missing`. */
export function imageFolder({
  entity,
  images
}: {
  readonly entity: Pick<SpecEntity, 'image'>
  readonly images: string
}): string | null {
  const { name, hash } = entity.image
  if (hash === null) return null
  const folder = join(images, hash)
  if (existsSync(join(folder, 'manifest'))) return folder
  throw new ViolinError(
    'image-missing',
    `the image ${name} (${hash.slice(0, 12)}) is not on this host`,
    'fetch it: violin image pull NAME'
  )
}

/** Returns the disk of an entity's image; null: it is no disk image. Throws ViolinError `image-missing`, `refused`. */
export function imageDisk(
  setup: Pick<MachineSetup, 'entity' | 'images'>
): (StoredDisk & { readonly hash: string }) | null {
  const { entity } = setup
  const folder = imageFolder(setup)
  const disk = folder === null ? null : findDisk(join(folder, 'root'))
  if (disk === null || entity.image.hash === null) return null
  assertDriverBoots(entity, entity.image.name, diskImageFormat)
  return { ...disk, hash: entity.image.hash }
}

/** Returns the program of the image with the settings of the entity; null if it has none. Throws ViolinError `boot-failed`, `image-missing`, `refused`. */
export function imageProgram(setup: Pick<MachineSetup, 'entity' | 'images'>): ImageProgram | null {
  const folder = imageFolder(setup)
  if (folder === null || imageDisk(setup) !== null) return null
  try {
    const program = readProgram(folder)
    return program && withSettings(program, setup.entity.container)
  } catch (error: unknown) {
    throw new ViolinError(
      'boot-failed',
      `the program of the image ${setup.entity.image.name} cannot be read`,
      'import the image again',
      { cause: error }
    )
  }
}

/** Most characters of a warning in an entity's status. */
export const maxWarningLength = 500
