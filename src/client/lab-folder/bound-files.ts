/** Chooses the files with which a machine starts in its bound folders (core/files/lab-binds.ts). */
import { dirname } from 'node:path'
import { isFolderVersion } from '#core/files/file-versions.ts'
import { bindMark, isInBind, type MachineBind, modeAt } from '#core/files/lab-binds.ts'
import { emptyFolderFile, labBindsOf, maxLabEntries } from '#core/files/lab-paths.ts'
import { filesMemory, limitsPrograms, limitsProgramsField, memoryForSizes } from '#core/spec/memory.ts'
import type { EntityFile, TopologyEntity } from '#core/spec/spec.ts'
import { isEntityPath, maxFilesBytes } from '#core/spec/stored-files.ts'
import { type Entries, hasContent, isLinkMode } from './entries.ts'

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
  const bound = binds.flatMap((bind) =>
    filesOf(bind).map((one) => ({
      ...one,
      path: bind.path + one.path,
      mode: modeAt(bind.path + one.path, one.mode)
    }))
  )
  const files = [...rest, ...bound.filter(({ path }) => isEntityPath(path))]
  return { ...entity, files: files.toSorted((a, b) => (a.path < b.path ? -1 : 1)) }
}

/** Returns whether the record of a lab can have all files of a folder. Otherwise it has a sample, and the mirror brings the rest. */
export function fitsLab(entries: Entries): boolean {
  const bytes = entries.values().reduce((sum, { size }) => sum + size, 0)
  return entries.size <= maxLabEntries && bytes <= maxFilesBytes
}

/** Adds memory for the files that only the mirror brings to read-only folders, which are in the memory of their machine. */
export function withMemoryForMirror(
  entity: TopologyEntity,
  entriesOf: (bind: MachineBind) => Entries
): TopologyEntity {
  const sizes = labBindsOf(entity).flatMap((bind) => {
    if (!bind.isReadOnly) return []
    const present = new Set(filesIn(entity, bind).map(({ path }) => path))
    return [...entriesOf(bind)].flatMap(([path, { mode, size }]) =>
      hasContent(mode) && !isLinkMode(mode) && !present.has(path) ? size : []
    )
  })
  const neededMiB = memoryForSizes(sizes)
  if (neededMiB === 0) return entity
  // Each change of the memory restarts the machine, so it grows in large steps.
  const memoryMiB = entity.memoryMiB + 2 ** Math.ceil(Math.log2(neededMiB))
  const limits = limitsProgramsField({ ...entity, memoryMiB }, limitsPrograms(entity))
  const { limitsPrograms: _, ...others } = entity
  return { ...others, memoryMiB, ...(limits !== undefined && { limitsPrograms: limits }) }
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
  if (!fitsLab(entries)) return []
  const parents = new Set(Array.from(entries.keys(), dirname))
  return [...entries].flatMap(([path, { version }]) =>
    isFolderVersion(version) && !parents.has(path)
      ? { path: `${path}/${emptyFolderFile}`, mode: 0o644, data: new Uint8Array() }
      : []
  )
}
