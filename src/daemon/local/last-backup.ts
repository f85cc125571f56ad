/** Notes when a recovery file of this host was last written, and what it contains. */
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import * as z from 'zod'
import { parseJson } from '#core/base/json.ts'
import { replaceFile } from '#process/durable.ts'

/** The note is in `identity/`, so that it ends with the host. */
export const lastBackupName = 'last-backup.json'

export interface LastBackup {
  readonly writtenAt: string
  readonly hasRootKey: boolean
  /** Public keys. */
  readonly ownerKeys: readonly string[]
  /** Ids. */
  readonly violins: readonly string[]
}

const note: z.ZodType<LastBackup> = z.object({
  writtenAt: z.iso.datetime(),
  hasRootKey: z.boolean(),
  ownerKeys: z.array(z.string()),
  violins: z.array(z.string())
})

/** Returns the note of the last backup; null: there was none. */
export async function loadLastBackup(dir: string): Promise<LastBackup | null> {
  const text = await readFile(join(dir, 'identity', lastBackupName), 'utf8').catch(() => '')
  return note.safeParse(parseJson(text)).data ?? null
}

export function hasLastBackup(dir: string): boolean {
  return existsSync(join(dir, 'identity', lastBackupName))
}

export async function saveLastBackup(dir: string, backup: LastBackup): Promise<void> {
  await replaceFile(join(dir, 'identity', lastBackupName), `${JSON.stringify(backup)}\n`, 0o644)
}
