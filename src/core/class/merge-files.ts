/** Merges a student's files with those of a corrected exercise. Pure. */
import { ViolinError } from '../base/errors.ts'
import { printable } from '../base/printable.ts'
import type { EntityFile, SharedFolder } from '../spec/spec.ts'
import { parentFolders } from '../spec/stored-files.ts'

/** Ends the name of a corrected file beside the student's own. */
export const correctedSuffix = '.new'

/** The files of one machine or shared folder. */
export interface FileVersions {
  /** Of the exercise, before and after the correction. */
  readonly former: readonly EntityFile[]
  readonly next: readonly EntityFile[]
  /** Of the student. */
  readonly present: readonly EntityFile[]
}

export interface MergedFiles {
  readonly files: readonly EntityFile[]
  /** The files that both sides have changed. The student's stays at `path`, and the corrected one is at `aside`. */
  readonly conflicts: readonly { readonly path: string; readonly aside: string }[]
}

type Hash = (file: EntityFile) => string

/** Returns the paths that a correction adds, changes or removes. */
export function correctedPaths(
  former: readonly EntityFile[],
  next: readonly EntityFile[],
  hash: Hash
): string[] {
  const [before, after] = [byPath(former), byPath(next)]
  const versionOf = (file?: EntityFile): string | undefined => file && `${file.mode} ${hash(file)}`
  return [...new Set([...after.keys(), ...before.keys()])].filter(
    (path) => versionOf(before.get(path)) !== versionOf(after.get(path))
  )
}

/** Keeps every content of the student and of the correction. Throws ViolinError if one side has a folder for a file of the other. */
export function mergeFiles({ former, next, present }: FileVersions, hash: Hash): MergedFiles {
  const [before, after, files] = [byPath(former), byPath(next), byPath(present)]
  const isSame = (a?: EntityFile, b?: EntityFile): boolean => (a && hash(a)) === (b && hash(b))
  const conflicts: MergedFiles['conflicts'][number][] = []
  for (const path of correctedPaths(former, next, hash)) {
    const [old, corrected, own] = [before.get(path), after.get(path), files.get(path)]
    if (own !== undefined && corrected !== undefined && isSame(old, corrected)) {
      files.set(path, { ...own, mode: corrected.mode })
      continue
    }
    let aside = path + correctedSuffix
    const isTaken = (): boolean => files.has(aside) && !isSame(files.get(aside), old)
    while (before.has(aside) || after.has(aside) || isTaken()) aside += correctedSuffix
    // An earlier update has put the former version there.
    files.delete(aside)
    const isEdited = own !== undefined && !isSame(own, old) && !isSame(own, corrected)
    if (!isEdited) files.delete(path)
    if (corrected === undefined) continue
    if (isEdited) conflicts.push({ path, aside })
    const place = isEdited ? aside : path
    files.set(place, { ...corrected, path: place })
  }
  return { files: listFiles(files, next), conflicts }
}

/** Joins the student's versions of the folder `next`. An edit outranks a deletion. Throws ViolinError if two edits differ. */
export function joinFiles(
  next: SharedFolder,
  versions: readonly (readonly EntityFile[])[],
  hash: Hash
): EntityFile[] {
  const [files, edits] = [byPath(next.files), new Map<string, EntityFile>()]
  for (const version of versions) {
    const own = byPath(version)
    for (const path of correctedPaths(next.files, version, hash)) {
      const [edit, rival] = [own.get(path), edits.get(path)]
      if (edit === undefined) files.delete(path)
      else if (rival === undefined || hash(rival) === hash(edit)) edits.set(path, edit)
      else
        throw new ViolinError(
          'refused',
          `the correction joins folders in which the student's ${printable(next.path + path)} differs`,
          'rename it in one machine, and update again'
        )
    }
  }
  return listFiles(new Map([...files, ...edits]), next.files)
}

/** Keeps the order of the exercise, because another one would restart the machine. Throws ViolinError for a file below a file. */
function listFiles(files: ReadonlyMap<string, EntityFile>, exercise: readonly EntityFile[]): EntityFile[] {
  for (const path of files.keys())
    for (const folder of parentFolders(path)) if (files.has(folder)) throw collision(folder)
  const paths = new Set([...exercise.map(({ path }) => path), ...files.keys()])
  return [...paths].flatMap((path) => files.get(path) ?? [])
}

export function collision(path: string): ViolinError {
  return new ViolinError(
    'refused',
    `the student's ${printable(path)} is in the way of the correction`,
    'rename it in the copy, and update again'
  )
}

function byPath(files: readonly EntityFile[]): Map<string, EntityFile> {
  return new Map(files.map((file) => [file.path, file]))
}
