/**
 * The version of the host's folder: the number of steps of daemon/migrations that it has passed. The version is in
 * `identity/`, so that a recovery file has the version of its data.
 */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { nullOn, ViolinError } from '#core/base/errors.ts'
import { replaceFile } from '#process/durable.ts'

/** The version that this release reads and writes. */
export const folderVersion = 6
export const versionName = 'version'

/**
 * Release 0.6.0 knows no version. It stops at a file with the name of an owner key that contains no key, before it changes
 * anything, and prints that name.
 */
export const stopFile = {
  name: 'owner-needs-violin-0-7-or-later.key',
  text: 'This is no key. It stops releases before 0.7.0, which cannot read this folder. Install a later release.\n'
} as const

/** Returns the version in the text of its file; null: there is no file. Throws ViolinError for a later or an invalid one. */
export function knownVersion(text: string | null, place: string): number {
  if (text === null) return 0
  if (!/^\d{1,9}\s*$/.test(text))
    throw new ViolinError(
      'store-damaged',
      `identity/${versionName} in ${place} is damaged`,
      'restore it from a backup, or write 0 into it if no later release has used this host'
    )
  const version = Number(text)
  if (version <= folderVersion) return version
  throw new ViolinError(
    'refused',
    `a later release wrote ${place}: it has version ${version}, and this release reads up to ${folderVersion}`,
    'upgrade violin on this host'
  )
}

/** Returns the version of a host's folder. Throws as {@link knownVersion}. */
export async function readFolderVersion(dir: string): Promise<number> {
  // The reader of the identity reports a folder that is missing, or belongs to another user.
  const text = await readFile(versionPath(dir), 'utf8').catch(nullOn('ENOENT', 'ENOTDIR', 'EACCES'))
  return knownVersion(text, dir)
}

export function saveFolderVersion(dir: string, version: number): Promise<void> {
  return replaceFile(versionPath(dir), `${version}\n`, 0o600)
}

function versionPath(dir: string): string {
  return join(dir, 'identity', versionName)
}
