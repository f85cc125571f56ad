/** Writes files inside a jail without running a program there. */
import { randomBytes } from 'node:crypto'
import {
  chmodSync,
  closeSync,
  constants,
  mkdirSync,
  openSync,
  renameSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { basename, dirname } from 'node:path'
import type { EntityFile } from '#core/spec/spec.ts'
import { SyscallError } from '#syscalls/libc.ts'
import { openFolderIn } from '#syscalls/files/open-folder.ts'
import type { Jail } from './jail.ts'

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
  const root = openSync(`/proc/${jail.pid}/root`, constants.O_RDONLY | constants.O_DIRECTORY)
  try {
    const folder = openOrCreate(root, dirname(path))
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
export function temporaryName(): string {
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
