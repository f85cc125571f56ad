/** Describes the machines' side of a mirror, and the result of a pass. */
import type { MachineBind } from '#core/files/lab-binds.ts'
import type { Origin } from '#core/files/mirrored-volumes.ts'
import type { EntityFile } from '#core/spec/spec.ts'
import type { Base } from './entries.ts'
import type { ShellPlace } from './guest-shell.ts'

/** A machine with the folder, and the path of the folder in it. */
export interface Mount extends ShellPlace {
  /** Absent: it is a shared folder. */
  readonly bind?: MachineBind | undefined
  /** Absent: it is a folder of a lab. */
  readonly volume?: { readonly name: string } | undefined
}

export interface History {
  readonly base: Base
  /** The entries of the image in a bound folder. A mount would hide them, so they do not reach the lab's folder. */
  readonly ofImage: Base
  /** If it is `new` or `unknown`, its base is its first files. */
  readonly origin: Origin
  /** The files of VIOLIN in the folder, in the order for deleting them. */
  readonly bookkeeping: readonly string[]
  /** The number that a volume stores. */
  readonly lastPass?: number | undefined
}

/** A volume that stands for a folder of the user. */
export interface CopyVolume {
  readonly name: string
  readonly folder: string
  /** A state in the project would change its build contexts. */
  readonly stateFolder: string
}

/** A host's copy of a shared folder, a bind of a lab, or a volume. */
export interface Copy extends Mount {
  /** Names the file with its state. It stays the same when the copy moves with its machine. */
  readonly id: string
  readonly volume?: CopyVolume | undefined
  /** The ids that it may have had before it got its second machine, or lost that one. */
  readonly formerIds?: readonly string[]
  /** Differs for another start of its machine. */
  readonly run?: unknown
  /** Its path in the lab's folder. */
  readonly source: string
  /** The files with which it began. */
  readonly first: readonly EntityFile[]
  /** The other running machines that have this copy. */
  readonly sharers?: readonly Mount[]
  /** Other copies write to the same folder of the lab. */
  readonly hasSiblings?: boolean
  /** Its machines are frozen, and the pass must leave one instant of their files. */
  readonly isExact?: boolean
  /** All its machines stop after this pass. */
  readonly isLast?: boolean
  /** The programs of its machine wait for this pass. */
  readonly isStarting?: boolean
  /** A machine has started with it because no mirror answered. */
  readonly startedUnfilled?: boolean
}

export interface Pass {
  /** Files of the lab's folder that were written or removed. */
  readonly changed: readonly string[]
  /** Reasons why a part was not copied. */
  readonly skipped: readonly string[]
  /** False: a plain file of the machines is missing in the lab's folder. */
  readonly isComplete: boolean
  /** Of an exact pass: databases that a program changed in the lab's folder while their files arrived one by one. */
  readonly torn?: readonly string[]
  /** The changes did not fit into one pass. */
  readonly hasMore?: true
  /** Why the mirror stays behind, without the names of files; absent: it does not. */
  readonly trouble?: string
}
