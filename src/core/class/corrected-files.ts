/** Compares the files of a machine or shared folder in two versions of an exercise. Pure. */
import type { EntityFile } from '../spec/spec.ts'

/** Ends the name of a corrected file beside the student's own. */
export const correctedSuffix = '.new'

export interface CorrectedFile {
  readonly path: string
  readonly former: EntityFile | undefined
  readonly next: EntityFile | undefined
  /** The first name for the corrected file beside the student's that the exercise does not use. */
  readonly aside: string
}

/** Returns the files that differ. Removed ones come first, because an added one may need their place. */
export function correctedFiles(
  former: readonly EntityFile[],
  next: readonly EntityFile[],
  hash: (file: EntityFile) => string
): CorrectedFile[] {
  const before = byPath(former)
  const after = byPath(next)
  const versionOf = (file?: EntityFile): string | undefined => file && `${file.mode} ${hash(file)}`
  const removed = [...before.keys()].filter((path) => !after.has(path))
  return [...removed, ...after.keys()].flatMap((path) => {
    if (versionOf(before.get(path)) === versionOf(after.get(path))) return []
    let aside = path + correctedSuffix
    while (before.has(aside) || after.has(aside)) aside += correctedSuffix
    return { path, former: before.get(path), next: after.get(path), aside }
  })
}

function byPath(files: readonly EntityFile[]): Map<string, EntityFile> {
  return new Map(files.map((file) => [file.path, file]))
}
