/** Chooses the files with which a machine starts in its bound folders (core/files/lab-binds.ts). */
import { dirname } from 'node:path'
import { randomBytes } from 'node:crypto'
import { bindMark, isInBind, type MachineBind } from '#core/files/lab-binds.ts'
import { labBindsOf, ownPrefix } from '#core/files/lab-paths.ts'
import { filesMemory } from '#core/spec/memory.ts'
import type { EntityFile, TopologyEntity } from '#core/spec/spec.ts'
import { isEntityPath } from '#core/spec/stored-files.ts'
import { editsMarkPrefix } from '#core/files/kept-binds.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import { baseOf, folderVersion, isBlocked, isOwnFile, labIdOf } from './entries.ts'
import { LocalFolder } from './local-folder.ts'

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

const folderMark = `/${ownPrefix}folder`

/** Returns a file for each empty folder, because a topology has only files. Throws the system's errors. */
export function emptyFolders(lab: string, bind: MachineBind): EntityFile[] {
  const { entries } = new LocalFolder(lab, bind.source, bind.path).read()
  const parents = new Set(Array.from(entries.keys(), dirname))
  return [...entries].flatMap(([path, { version }]) =>
    version === folderVersion && !parents.has(path) && isInBind(bind, bind.path + path)
      ? { path: path + folderMark, mode: 0o644, data: new Uint8Array() }
      : []
  )
}

/** Returns the files that a bound folder has now. Throws the system's errors. */
export function currentFiles(lab: string, entity: TopologyEntity, bind: MachineBind): EntityFile[] {
  const files = readAgain(new LocalFolder(lab, bind.source, bind.path), filesIn(entity, bind))
  return [...emptyFolders(lab, bind), ...files.filter(({ path }) => isInBind(bind, bind.path + path))]
}

/** Returns the files of a folder, and those of `former` that it cannot replace. Throws the system's errors. */
export function readAgain(local: LocalFolder, former: readonly EntityFile[]): EntityFile[] {
  const { entries } = local.read()
  const current = [...entries].flatMap(([path, { version, mode }]) =>
    version === null || version === folderVersion
      ? []
      : { path, mode: (mode & 0o100) === 0 ? 0o644 : 0o755, data: local.contentOf(path) }
  )
  return [
    ...former.filter(
      ({ path }) => (isOwnFile(path) && !path.endsWith(folderMark)) || isBlocked(entries, path)
    ),
    ...current
  ]
}

/**
 * Marks the files of a bind as newer than its folder, so that the next start applies the edits among them. The machine must
 * not run, because a pass would make these files outdated. Throws the system's errors.
 */
export function withEditsMark(
  lab: string,
  bind: MachineBind,
  files: readonly EntityFile[]
): readonly EntityFile[] {
  if (bind.isReadOnly) return files
  const local = new LocalFolder(lab, bind.source, bind.path)
  const { entries } = local.read()
  const versions = baseOf(files)
  // A link or an unreadable file would look like a deleted or a changed one.
  const exempt = [...new Set([...entries.keys(), ...versions.keys()])].filter(
    (path) => !isOwnFile(path) && entries.get(path)?.version !== versions.get(path)
  )
  // Only a pass can tell whether converted line ends are those of the machine.
  for (const { path, data } of files) {
    const entry = entries.get(path)
    if (entry !== undefined && entry.size !== data.length && local.hasMachineTime(path)) exempt.push(path)
  }
  const mark = {
    path: `${editsMarkPrefix}${labIdOf(lab)}-${randomBytes(4).toString('hex')}`,
    mode: 0o644,
    data: new TextEncoder().encode(exempt.map((path) => `${path}\n`).join(''))
  }
  return [...withoutEditsMark(files), mark]
}

export function areSameFiles(one: readonly EntityFile[], other: readonly EntityFile[]): boolean {
  const listOf = (files: readonly EntityFile[]): string[] =>
    Array.from(baseOf(withoutEditsMark(files)), String).toSorted()
  return isDeepEqual(listOf(one), listOf(other))
}

function withoutEditsMark(files: readonly EntityFile[]): EntityFile[] {
  return files.filter(({ path }) => !path.startsWith(editsMarkPrefix))
}
