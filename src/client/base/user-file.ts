/** Reads and writes the files that users name in commands. */
import { randomBytes } from 'node:crypto'
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  readdirSync,
  readFileSync,
  realpathSync,
  type Stats,
  statSync
} from 'node:fs'
import { access, chmod, rm } from 'node:fs/promises'
import { basename, dirname, join, relative } from 'node:path'
import { codeOf, errorData, ignoring, reasonOf, ViolinError } from '#core/base/errors.ts'
import { maxFileCount, maxFilesBytes } from '#core/spec/stored-files.ts'
import { makeFolder, renameDurably, replaceEntry, replaceFile } from '#process/durable.ts'
import { TreeFolder } from '#process/trees/tree.ts'
import type { LocalFile } from '#topology/local-files.ts'

/** Maximum size of a file to read, bytes. */
export const maxReadBytes: number = 1024 * 1024

/** Reads a file from an argument. Throws ViolinError `usage`. */
export function readFileAt(path: string, remedy: string, maxBytes: number = maxReadBytes): Uint8Array {
  try {
    return readLocal(path, maxBytes).data
  } catch (error: unknown) {
    throw new ViolinError('usage', `${path} cannot be read: ${reasonOf(error)}`, remedy, {
      cause: error
    })
  }
}

/** Reads a regular file of at most `maxBytes`. */
export function readLocal(path: string, maxBytes: number = maxReadBytes): LocalFile {
  return readChecked(path, statSync(path), maxBytes)
}

/** As {@link readLocal}, for a file that the user has not named. Null: a link leads out of all of these folders. */
export function readInside(path: string, folders: readonly string[], maxBytes: number): LocalFile | null {
  const fd = openInside(path, folders)
  return fd === null ? null : readAndClose(fd, maxBytes)
}

/** Opens the file of {@link readInside}. */
export function openInside(path: string, folders: readonly string[]): number | null {
  const real = realpathSync.native(path)
  using parent = openParent(real, folders)
  return parent && parent.openFile(basename(real), constants.O_RDONLY)
}

function readAndClose(fd: number, maxBytes: number): LocalFile {
  try {
    return readChecked(fd, fstatSync(fd), maxBytes)
  } finally {
    closeSync(fd)
  }
}

/** As {@link writeUserFile}, for a file that the user has not named. Refuses a link out of all of these folders. */
export async function writeInside(path: string, folders: readonly string[], data: Uint8Array): Promise<void> {
  try {
    const real =
      ignoring(['ENOENT'], () => realpathSync.native(path)) ??
      join(realpathSync.native(dirname(path)), basename(path))
    using parent = openParent(real, folders)
    if (parent === null) throw new Error("it is a link out of the topology's folder")
    const entry = parent.pathOf(basename(real)).toString()
    await assertWritable(entry)
    await replaceEntry(entry, data)
  } catch (error: unknown) {
    throw cannotWrite(path, error)
  }
}

/** Opens the folder of a real path, and fails if a link has appeared in it. Null: it is in none of these folders. */
function openParent(real: string, folders: readonly string[]): TreeFolder | null {
  const inside = folders.map((folder) => realpathSync.native(folder)).find((folder) => isBelow(real, folder))
  if (inside === undefined) return null
  using root = TreeFolder.root(inside)
  return root.below(dirname(relative(inside, real)))
}

/** Returns whether a path is the folder or below it. Both are without links. */
export function isBelow(path: string, folder: string): boolean {
  return relative(folder, path).split('/')[0] !== '..'
}

/** Returns whether the mode of a file, or of a folder between it and `project`, keeps other users out. Both are real paths. */
export function isPrivate(path: string, project: string): boolean {
  if (isBelow(project, path)) return false
  // The user cannot examine a path in a folder of another user.
  const info = ignoring(['EACCES'], () => statSync(path))
  if (info === null || (info.mode & (info.isDirectory() ? 0o001 : 0o004)) === 0) return true
  return isPrivate(dirname(path), project)
}

function readChecked(file: string | number, info: Stats, maxBytes: number): LocalFile {
  if (!info.isFile()) throw new Error('not a regular file')
  if (info.size > maxBytes) throw new RangeError(`it exceeds the limit of ${maxBytes / 2 ** 20} MiB`)
  return { data: readFileSync(file), mode: modeOf(info) }
}

/** Returns the mode that a file of the user gets in a machine. */
export function modeOf({ mode }: Stats): number {
  return (mode & 0o111) === 0 ? 0o644 : 0o755
}

/** Returns the paths of the files below a folder, without `.git`; null: it is no folder. Links to folders are not followed. */
export function listLocal(root: string): string[] | null {
  if (statSync(root, { throwIfNoEntry: false })?.isDirectory() !== true) return null
  const paths: string[] = []
  let bytes = 0
  const walk = (folder: TreeFolder, path: string): void => {
    for (const entry of readdirSync(folder.path, { withFileTypes: true })) {
      if (entry.name === '.git') continue
      if (entry.isDirectory()) {
        using below = folder.child(entry.name)
        walk(below, join(path, entry.name))
        continue
      }
      if (paths.push(join(path, entry.name)) > maxFileCount)
        throw new Error(`more than ${maxFileCount} files`)
      // Only the size comes through a link. `readInside` decides about the content.
      bytes += ignoring(['ENOENT'], () => statSync(folder.pathOf(entry.name)))?.size ?? 0
    }
  }
  using top = TreeFolder.root(root)
  walk(top, '')
  if (bytes > maxFilesBytes) throw new Error(`its files together are larger than ${maxFilesBytes} bytes`)
  return paths.toSorted()
}

/** Creates or replaces a file and its folder durably. Refuses a read-only file. Throws ViolinError. */
export async function writeUserFile(path: string, data: string | Uint8Array, mode?: number): Promise<void> {
  try {
    await makeFolder(dirname(path))
    await assertWritable(path)
    await replaceFile(path, data, mode)
  } catch (error: unknown) {
    throw cannotWrite(path, error)
  }
}

/** As {@link writeUserFile}, but only the user can read the file, even if it existed. */
export async function writePrivateFile(path: string, data: string | Uint8Array): Promise<void> {
  const former = statSync(path, { throwIfNoEntry: false })
  if (former?.isFile() === true)
    await chmod(path, former.mode & 0o700).catch((error: unknown) => {
      throw cannotWrite(path, error)
    })
  await writeUserFile(path, data, 0o600)
}

async function assertWritable(path: string): Promise<void> {
  await access(path, constants.W_OK).catch((error: unknown) => {
    if (codeOf(error) !== 'ENOENT') throw error
  })
}

/**
 * Creates or replaces a folder. The former one stays until all files, by their paths in it, are written, and
 * `beforeReplacing` has succeeded. Throws ViolinError.
 */
export async function writeUserFolder(
  path: string,
  files: Iterable<readonly [string, LocalFile]>,
  beforeReplacing: () => Promise<void>
): Promise<void> {
  const staging = join(dirname(path), `.violin-${randomBytes(6).toString('hex')}`)
  try {
    for (const [name, { data, mode }] of files) {
      await makeFolder(dirname(join(staging, name)))
      await replaceFile(join(staging, name), data, mode)
    }
    await beforeReplacing()
    await rm(path, { recursive: true, force: true })
    await renameDurably(staging, path)
  } catch (error: unknown) {
    if (existsSync(staging)) await rm(staging, { recursive: true })
    throw error instanceof ViolinError ? error : cannotWrite(path, error)
  }
}

export function cannotWrite(path: string, cause: unknown): ViolinError {
  const message = `${path} cannot be written: ${reasonOf(cause)}`
  return errorData(cause).code === 'disk-full'
    ? new ViolinError('disk-full', message, 'free space on its disk (df -h), then try again', { cause })
    : new ViolinError('refused', message, 'choose another file, or correct its permissions', { cause })
}
