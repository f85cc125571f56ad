/** Reads and writes the files that users name in commands. */
import { constants, readFileSync, statSync } from 'node:fs'
import { access } from 'node:fs/promises'
import { dirname } from 'node:path'
import { errorData, reasonOf, ViolinError } from '#core/base/errors.ts'
import { makeFolder, replaceFile } from '#process/durable.ts'
import type { LocalFile } from '#topology/files.ts'

/** Maximum size of a file to read, bytes. */
export const maxReadBytes: number = 1024 * 1024

/** Reads a file from an argument. Throws ViolinError `usage`. */
export function readFileAt(path: string, remedy: string): Uint8Array {
  try {
    return readLocal(path).data
  } catch (error: unknown) {
    throw new ViolinError('usage', `${path} cannot be read: ${reasonOf(error)}`, remedy, {
      cause: error
    })
  }
}

/** Reads a regular file of at most {@link maxReadBytes}. */
export function readLocal(path: string): LocalFile {
  const info = statSync(path)
  if (!info.isFile()) throw new Error('not a regular file')
  if (info.size > maxReadBytes) throw new Error(`larger than ${maxReadBytes} bytes`)
  return { data: readFileSync(path), mode: (info.mode & 0o111) === 0 ? 0o644 : 0o755 }
}

/** Creates or replaces a file and its folder durably. Refuses a read-only file. Throws ViolinError. */
export async function writeUserFile(path: string, data: string | Uint8Array, mode?: number): Promise<void> {
  try {
    await makeFolder(dirname(path))
    await access(path, constants.W_OK).catch((error: unknown) => {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    })
    await replaceFile(path, data, mode)
  } catch (error: unknown) {
    throw cannotWrite(path, error)
  }
}

export function cannotWrite(path: string, cause: unknown): ViolinError {
  const message = `${path} cannot be written: ${reasonOf(cause)}`
  return errorData(cause).code === 'disk-full'
    ? new ViolinError('disk-full', message, 'free space on its disk (df -h), then try again', { cause })
    : new ViolinError('refused', message, 'choose another file, or correct its permissions', { cause })
}
