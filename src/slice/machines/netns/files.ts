/** Writes, reads and compares files inside a jail, if possible without running a program there. */
import { randomBytes } from 'node:crypto'
import {
  chmodSync,
  closeSync,
  constants,
  fstatSync,
  mkdirSync,
  openSync,
  readSync,
  renameSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import type { EntityFile } from '#core/spec/spec.ts'
import { SyscallError } from '#syscalls/libc.ts'
import { openFileIn, openFolderIn } from '#syscalls/files/open-folder.ts'
import { type Jail, runInside } from './inside.ts'

/** Replaces a file on any file system of the jail. Throws ViolinError `boot-failed`. */
export async function writeFile(jail: Jail, file: EntityFile): Promise<void> {
  try {
    return writeInside(jail, file)
  } catch {
    // The path may be on another file system of the jail, or read-only. Try again with a program inside the jail: it
    // can write the file or reports the reason.
  }
  const script = 'mkdir -p "$(dirname "$1")" && cat > "$3" && chmod "$2" "$3" && mv "$3" "$1"'
  const words = [file.path, (file.mode & 0o7777).toString(8), join(dirname(file.path), temporaryName())]
  await runInside(jail, ['/bin/sh', '-c', script, 'sh', ...words], { input: file.data })
}

/** Returns whether a path is a plain file on the jail's own root file system, with exactly this content. */
export function hasContent(jail: Jail, path: string, content: Buffer): boolean {
  using open = new DisposableStack()
  try {
    const file = open.adopt(openFileIn(open.adopt(openBase(jail, ''), closeSync), path), closeSync)
    if (!fstatSync(file).isFile()) return false
    const found = Buffer.alloc(content.length + 1)
    return found.subarray(0, readSync(file, found)).equals(content)
  } catch {
    return false
  }
}

/** Opens a file on the jail's own root file system, or in its /run/violin, for reading. Throws the system's errors. */
export function openInside(jail: Jail, path: string): number {
  using open = new DisposableStack()
  const base = baseOf(path)
  return openFileIn(open.adopt(openBase(jail, base), closeSync), path.slice(base.length))
}

/** Returns the last bytes of a plain file that {@link openInside} finds; empty: there is no such file. */
export function readEnd(jail: Jail, path: string, maxBytes: number): string {
  using open = new DisposableStack()
  try {
    const file = open.adopt(openInside(jail, path), closeSync)
    const stats = fstatSync(file)
    if (!stats.isFile()) return ''
    const end = Buffer.alloc(Math.min(stats.size, maxBytes))
    return end.toString('latin1', 0, readSync(file, end, 0, end.length, stats.size - end.length))
  } catch {
    return ''
  }
}

/** Returns the mount point above a path; empty: the root. With an image or with `keep:`, /run is another file system. */
function baseOf(path: string): string {
  return path.startsWith('/run/violin/') ? '/run' : ''
}

function openBase({ pid }: Jail, base: string): number {
  const flags = constants.O_RDONLY | constants.O_DIRECTORY | (base === '' ? 0 : constants.O_NOFOLLOW)
  return openSync(`/proc/${pid}/root${base}`, flags)
}

/**
 * Replaces a file atomically, because running programs may read it. Creates its folder if necessary. Throws the
 * system's errors: EXDEV if the folder is not on the jail's own root file system.
 */
export function writeInside(jail: Jail, { path, mode, data }: EntityFile): void {
  replaceInside(jail, path, (temporary) => {
    writeFileSync(temporary, data, { flag: 'wx' })
    // The umask of this process would restrict a mode that is set at creation.
    chmodSync(temporary, mode & 0o7777)
  })
}

/** Replaces a file by a symbolic link. Throws as {@link writeInside} does. */
export function linkInside(jail: Jail, path: string, target: string): void {
  replaceInside(jail, path, (temporary) => symlinkSync(target, temporary))
}

function replaceInside(jail: Jail, path: string, create: (temporary: string) => void): void {
  const base = baseOf(path)
  const root = openBase(jail, base)
  try {
    const folder = openOrCreate(root, dirname(path.slice(base.length)))
    try {
      const temporary = `/proc/self/fd/${folder}/${temporaryName()}`
      create(temporary)
      renameSync(temporary, `/proc/self/fd/${folder}/${basename(path)}`)
    } finally {
      closeSync(folder)
    }
  } finally {
    closeSync(root)
  }
}

/** Returns a name that no file of the user has. */
function temporaryName(): string {
  return `.violin-${randomBytes(8).toString('hex')}`
}

function openOrCreate(root: number, path: string): number {
  try {
    return openFolderIn(root, path)
  } catch (error: unknown) {
    if (!(error instanceof SyscallError) || error.code !== 'ENOENT' || path === '/') throw error
  }
  const parent = openOrCreate(root, dirname(path))
  try {
    const folder = `/proc/self/fd/${parent}/${basename(path)}`
    mkdirSync(folder)
    chmodSync(folder, 0o755)
  } finally {
    closeSync(parent)
  }
  return openFolderIn(root, path)
}
