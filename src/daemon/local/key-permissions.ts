/** Finds keys that other users can read or replace. */
import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { folderOf, inviteName } from './identity.ts'

/**
 * Returns which key files other users can read, and the remedy; null: none. Copying the files from a medium without
 * file modes makes them readable. The daemon only warns, because a working mesh must not stop for this reason.
 */
export async function findReadableSecrets(dir: string): Promise<Diagnosis | null> {
  const folder = folderOf(dir)
  const names = (await readdir(folder).catch(() => [])).filter(isSecret)
  const modes = await Promise.all(names.map(async (name) => (await stat(join(folder, name))).mode))
  const readableNames = names.filter((_, index) => ((modes[index] as number) & 0o077) !== 0).toSorted()
  if (readableNames.length === 0) return findForeignWriter(dir)
  return {
    detail: `other users can read ${readableNames.join(', ')} in ${folder}`,
    remedy: `chmod 600 ${readableNames.map((name) => join(folder, name)).join(' ')}`
  }
}

/**
 * Returns a warning if other users can write to the folders of a root daemon, because they could replace its keys and
 * settings.
 */
async function findForeignWriter(dir: string): Promise<Diagnosis | null> {
  if (process.getuid?.() !== 0) return null
  for (const folder of [dir, folderOf(dir)]) {
    const info = await stat(folder).catch(() => null)
    if (info === null || (info.uid === 0 && (info.mode & 0o022) === 0)) continue
    const remedy = `chown root ${folder} && chmod go-w ${folder}`
    return { detail: `other users can write ${folder}, and this daemon runs as root`, remedy }
  }
  return null
}

function isSecret(name: string): boolean {
  return name.endsWith('.key') || name === inviteName
}
