/** Records the files that a reader takes from the folder of a lab. They are part of its input (core/layout/inherited.ts). */
import type { LocalFile } from '#topology/local-files.ts'
import type { Folder } from './foreign.ts'

export interface RecordedFolder {
  readonly folder: Folder
  /** The files that were read from `folder` so far, by their paths. */
  readonly reads: ReadonlyMap<string, LocalFile>
}

export function recordReads(folder: Folder): RecordedFolder {
  const reads = new Map<string, LocalFile>()
  const read = (path: string): LocalFile => {
    const file = folder.read(path)
    if (folder.isSample?.(path) !== true) reads.set(path, { data: file.data, mode: file.mode })
    return file
  }
  return { folder: { ...folder, read }, reads }
}
