/** A bind is a folder or a file of the user that a `netns` machine mounts. Its host decides whether to grant it (files/bind-grants.ts). */
import type { ContainerSettings } from './words.ts'

/** PATH_MAX. */
export const maxBindFolder = 4_096

export interface Bind {
  /** In the machine. */
  readonly path: string
  /** A path without links on the host of the machine. It can name a single file. */
  readonly folder: string
}

export interface BoundFolder extends Bind {
  readonly isReadOnly: boolean
}

export interface Binding {
  readonly binds?: readonly Bind[]
  readonly container?: ContainerSettings
}

export function boundFoldersOf({ binds = [], container }: Binding): BoundFolder[] {
  return binds.map((bind) => ({ ...bind, isReadOnly: container?.readOnly?.includes(bind.path) === true }))
}

/** Returns whether a path is absolute and normalised, and is not the root. */
export function isBindFolder(folder: string): boolean {
  return /^\/[^\0\n]+$/.test(folder) && !/\/\.{0,2}(?:\/|$)/.test(folder) && folder.length <= maxBindFolder
}
