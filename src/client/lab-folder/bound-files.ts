/** Chooses the files with which a machine starts in its bound folders (core/files/lab-binds.ts). */
import { dirname } from 'node:path'
import { bindMark, isInBind, type MachineBind } from '#core/files/lab-binds.ts'
import { emptyFolderFile, labBindsOf } from '#core/files/lab-paths.ts'
import { filesMemory } from '#core/spec/memory.ts'
import type { EntityFile, TopologyEntity } from '#core/spec/spec.ts'
import { isEntityPath } from '#core/spec/stored-files.ts'
import { type Entries, folderVersion } from './entries.ts'

/** Returns the files of a bound folder, with their paths in it. */
export function filesIn({ files }: TopologyEntity, bind: MachineBind): EntityFile[] {
  return files.flatMap((file) =>
    isInBind(bind, file.path) ? { ...file, path: file.path.slice(bind.path.length) } : []
  )
}

/** Replaces the files of bound folders. All files are sorted, because another order restarts a machine. */
export function withBoundFiles(
  entity: TopologyEntity,
  binds: readonly MachineBind[],
  filesOf: (bind: MachineBind) => readonly EntityFile[]
): TopologyEntity {
  if (binds.length === 0) return entity
  const rest = entity.files.filter(({ path }) => !binds.some((bind) => isInBind(bind, path)))
  const bound = binds.flatMap((bind) => filesOf(bind).map((one) => ({ ...one, path: bind.path + one.path })))
  const files = [...rest, ...bound.filter(({ path }) => isEntityPath(path)).map(withPrivateMode)]
  return { ...entity, files: files.toSorted((a, b) => (a.path < b.path ? -1 : 1)) }
}

/** The files of a topology are readable for all, and ssh rejects such a key. */
function withPrivateMode(file: EntityFile): EntityFile {
  return file.path.startsWith('/root/.ssh/') ? { ...file, mode: file.mode & 0o700 } : file
}

/** Returns `next` with the bound files of its running machine, and without the change of memory that their size causes. */
export function withRunningFiles(next: TopologyEntity, running: TopologyEntity): TopologyEntity {
  const marks = new Set(labBindsOf(running).map(bindMark))
  const binds = labBindsOf(next).filter((bind) => marks.has(bindMark(bind)))
  if (binds.length === 0) return next
  const isForFiles =
    Math.abs(next.memoryMiB - running.memoryMiB) <= Math.max(filesMemory(next), filesMemory(running))
  const { memoryMiB } = isForFiles ? running : next
  return { ...withBoundFiles(next, binds, (bind) => filesIn(running, bind)), memoryMiB }
}

/** Returns a file for each empty folder, because a topology has only files. */
export function emptyFolders(entries: Entries): EntityFile[] {
  const parents = new Set(Array.from(entries.keys(), dirname))
  return [...entries].flatMap(([path, { version }]) =>
    version === folderVersion && !parents.has(path)
      ? { path: `${path}/${emptyFolderFile}`, mode: 0o644, data: new Uint8Array() }
      : []
  )
}
