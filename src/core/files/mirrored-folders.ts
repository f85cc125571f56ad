/**
 * The folders of a machine that have a mirror in the folder of a lab. A new folder contains the lab's mark from the record. The
 * first pass of the mirror fills the folder and deletes the mark, so a folder with the mark may be outdated.
 */
import { labMarkPrefix } from '../run/shared-folders.ts'
import type { SpecEntity } from '../spec/spec.ts'
import { isImported } from '../spec/stored-files.ts'
import { labBindsOf } from './lab-paths.ts'

export interface MirroredFolder {
  /** In the machine. */
  readonly path: string
  /** The path of the mark in the folder. */
  readonly labMark: string
  readonly isReadOnly: boolean
}

/** Time for which a starting machine waits until a mirror answers. */
export const mirrorWaitMs = 10_000

/** Follows the mark in the note of a read-only folder that has lost its mark without being filled. */
export const unfilledWord = 'unfilled'

export function mirroredFoldersOf(entity: Pick<SpecEntity, 'files' | 'shared'>): MirroredFolder[] {
  const binds = labBindsOf(entity).flatMap(({ path, isReadOnly }) => {
    const mark = entity.files.find((file) => file.path.startsWith(path + labMarkPrefix))
    return mark === undefined ? [] : { path, labMark: mark.path.slice(path.length), isReadOnly }
  })
  const shared = (entity.shared ?? []).flatMap(({ path, files }) => {
    const mark = files.find((file) => file.path.startsWith(labMarkPrefix))
    return mark === undefined ? [] : { path, labMark: mark.path, isReadOnly: false }
  })
  return [...binds, ...shared]
}

/** Returns whether a machine must wait for the host or the mirror that has the current files of its folders. */
export function waitsForItsFolders(entity: Pick<SpecEntity, 'files' | 'shared' | 'restart'>): boolean {
  return entity.restart !== 'failover' && mirroredFoldersOf(entity).some(({ isReadOnly }) => !isReadOnly)
}

/** Returns whether a machine is a lab's node with a writable bound folder, with or without a mirror. Only those get `on-failure`. */
export function hasWritableBind(entity: Pick<SpecEntity, 'files' | 'restart'>): boolean {
  return entity.restart === 'on-failure' && isImported(entity)
}

/** Returns the file in a running machine that says to which lab a folder without a mark belongs. It contains the mark's path. */
export function labNotePath(folder: string): string {
  return `/run/violin/lab${folder.replaceAll(/\W/g, '_').slice(-200)}`
}
