/**
 * Changes files so that a change survives a power cut once its function returns. A power cut or a full disk before
 * that leaves the former state.
 */
import { randomBytes } from 'node:crypto'
import { constants, type Stats } from 'node:fs'
import {
  access,
  type FileHandle,
  lstat,
  mkdir,
  open,
  readdir,
  readFile,
  readlink,
  realpath,
  rename,
  rm,
  stat,
  writeFile
} from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { codeOf, nullOn } from '#core/base/errors.ts'
import { loadLibc } from './libc.ts'

/** The bytes of a file, or a function that writes them and leaves the file open. */
type Content = string | Uint8Array | ((file: FileHandle) => Promise<void>)

/** Above this number of entries, one syncfs(2) is faster than an fsync(2) for each, which waits for the disk. */
const maxSingleSyncs = 32
/** A name below a longer path can exceed PATH_MAX. */
const maxSyncedPathBytes = 3_800

/**
 * Creates or replaces a file: writes it beside the target, syncs it, renames it and syncs the folder. An existing file
 * keeps its mode and owner, and a symbolic link keeps pointing to it. `mode` applies to a new file, with the umask.
 * Throws the errors of the system calls.
 */
export async function replaceFile(path: string, content: Content, mode: number = 0o666): Promise<void> {
  const former = await stat(path).catch(nullOn('ENOENT'))
  // Devices and pipes, such as /dev/stdout, must not be replaced.
  if (former !== null && !former.isFile()) {
    await using device = await open(path, 'w')
    return await write(device, content)
  }
  await replaceEntry(await followLinks(path), content, mode)
}

/** As {@link replaceFile}, but follows no link in the last step of the path, and rejects all but regular files. */
export async function replaceEntry(target: string, content: Content, mode: number = 0o666): Promise<void> {
  const former = await lstat(target).catch(nullOn('ENOENT'))
  if (former?.isFile() === false) throw new Error('not a regular file')
  const temporary = join(dirname(target), `.violin-${randomBytes(6).toString('hex')}`)
  const file = await open(temporary, 'wx', former === null ? mode : 0o600).catch((error: unknown) => {
    // A writable file may be in a folder that is not.
    if (former !== null && typeof content !== 'function' && ['EACCES', 'EROFS'].includes(codeOf(error)))
      return null
    throw error
  })
  if (file === null) return overwrite(target, Buffer.from(content as string | Uint8Array))
  try {
    const hasSameOwner = former === null || (await copyOwnerAndMode(file, former))
    await write(file, content)
    await file.sync()
    // A file that is a mount point, as /etc/hosts in a container, cannot be replaced.
    const isRenamed = hasSameOwner && (await rename(temporary, target).catch(nullOn('EBUSY'))) !== null
    if (isRenamed) await syncPath(dirname(target))
    else await overwrite(target, await readFile(temporary, { flag: constants.O_NOFOLLOW }))
  } finally {
    await rm(temporary, { force: true })
    await file.close()
  }
}

/** Syncs a folder with all that it contains, and then gives it its final name. */
export async function placeFolder(staging: string, target: string): Promise<void> {
  const entries = await listFewEntries(staging)
  if (entries === null) await syncFileSystem(staging)
  else await Promise.all(entries.map(syncPath))
  await renameDurably(staging, target)
}

/** Renames a file or a folder. Its content must be synced already. */
export async function renameDurably(from: string, to: string): Promise<void> {
  await rename(from, to)
  for (const folder of new Set([dirname(to), dirname(from)])) await syncPath(folder)
}

/** Removes a file if it exists. */
export async function removeFile(path: string): Promise<void> {
  if ((await rm(path).catch(nullOn('ENOENT'))) === null) return
  // Another task can remove the folder as soon as it is empty.
  await syncPath(dirname(path)).catch(nullOn('ENOENT'))
}

/**
 * Creates a folder and its parents unless they exist. Node's recursive mkdir syncs nothing, and never returns on some
 * file systems that do not permit new folders.
 */
export async function makeFolder(path: string, mode: number = 0o777): Promise<void> {
  if ((await stat(path).catch(nullOn('ENOENT')))?.isDirectory() === true) return
  if (dirname(path) !== path) await makeFolder(dirname(path), mode)
  await mkdir(path, { mode }).catch(async (error: unknown) => {
    if (codeOf(error) !== 'EEXIST' || !(await stat(path)).isDirectory()) throw error
  })
  await syncPath(dirname(path))
}

/** Syncs the names in a folder, or the content of a file that was written in pieces. */
export async function syncPath(path: string): Promise<void> {
  // A user may be allowed to write a folder, but not to read it.
  await using file = await open(path, 'r').catch(nullOn('EACCES'))
  // Some file systems, such as CIFS, cannot sync folders.
  await file?.sync().catch(nullOn('EINVAL', 'ENOTSUP'))
}

function write(file: FileHandle, content: Content): Promise<void> {
  return typeof content === 'function' ? content(file) : writeFile(file, content)
}

/** Returns the path to which symbolic links lead, even if no file is there yet. The caller has ruled out a loop. */
async function followLinks(path: string): Promise<string> {
  const link = await readlink(path).catch(nullOn('EINVAL', 'ENOENT'))
  return link === null ? path : followLinks(resolve(await realpath(dirname(path)), link))
}

/** Returns false if this user may not give the file that owner. */
async function copyOwnerAndMode(file: FileHandle, { uid, gid, mode }: Stats): Promise<boolean> {
  const own = await file.stat()
  const isSame = own.uid === uid && own.gid === gid
  if (!isSame && (await file.chown(uid, gid).catch(nullOn('EPERM', 'EINVAL'))) === null) return false
  // File systems without modes, such as FAT, refuse.
  await file.chmod(mode & 0o777).catch(nullOn('EPERM', 'ENOTSUP'))
  return true
}

/** Writes into a file that cannot be replaced. The file grows first, so that a full disk leaves it unchanged. */
async function overwrite(path: string, bytes: Uint8Array): Promise<void> {
  await using file = await open(path, constants.O_RDWR | constants.O_NOFOLLOW)
  const { size } = await file.stat()
  try {
    for (let at = size; at < bytes.length;)
      at += (await file.write(bytes, at, bytes.length - at, at)).bytesWritten
  } catch (error: unknown) {
    await file.truncate(size)
    throw error
  }
  await file.writeFile(bytes)
  await file.truncate(bytes.length)
  await file.sync()
}

/**
 * Returns a folder with all files and folders below it. Null: there are more than {@link maxSingleSyncs}, or this process
 * cannot open one, because of its mode, a long path, or a name that is not UTF-8.
 */
async function listFewEntries(root: string): Promise<string[] | null> {
  const folders = [root]
  const files: string[] = []
  for (const folder of folders) {
    if (Buffer.byteLength(folder) > maxSyncedPathBytes || !(await canRead(folder))) return null
    for (const entry of await readdir(folder, { withFileTypes: true })) {
      if (entry.isDirectory()) folders.push(join(folder, entry.name))
      else if (entry.isFile()) files.push(join(folder, entry.name))
    }
    if (folders.length + files.length > maxSingleSyncs) return null
  }
  return (await Promise.all(files.map(canRead))).every(Boolean) ? [...files, ...folders] : null
}

async function canRead(path: string): Promise<boolean> {
  return (await access(path, constants.R_OK).catch(nullOn('EACCES', 'ENOENT'))) !== null
}

/** Syncs all files on the disk of a folder. */
export async function syncFileSystem(path: string): Promise<void> {
  await using folder = await open(path, 'r')
  const syncfs = promisify<number, number>(loadLibc().func('int syncfs(int fd)').async)
  if ((await syncfs(folder.fd)) !== 0) throw new Error(`the disk of ${path} failed to store its data`)
}
