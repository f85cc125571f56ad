/** The contract between the chain of migrations and its steps. */
import { chmod, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { nullOn } from '#core/base/errors.ts'
import { parseJson } from '#core/base/json.ts'
import type { Log } from '#core/base/log.ts'
import type { MeshView } from '#core/records/view.ts'
import { syncPath } from '#process/durable.ts'
import type { Store } from '#store/contract.ts'

export interface HostFolder {
  readonly dir: string
  readonly store: Store
  /** Verifies all stored records, which takes long in a large mesh. */
  readonly readRecords: () => MeshView
  readonly log: Log
  /** Reports an item that this host cannot convert yet. The daemon starts anyway, and its next start repeats the step. */
  readonly postpone: (path: string, problem: Diagnosis) => void
}

export interface Step {
  /** The data that it converts, for messages. */
  readonly subject: string
  /**
   * It runs again after a kill or a full disk, so it must skip converted data. It replaces data only by a complete copy, and
   * changes no file that a running slice uses.
   */
  run(folder: HostFolder): Promise<void>
}

/** Returns the paths of the entries of a folder; none if it is missing, or a file. */
export async function pathsIn(folder: string): Promise<string[]> {
  const names = (await readdir(folder).catch(nullOn('ENOENT', 'ENOTDIR'))) ?? []
  return names.map((name) => join(folder, name))
}

export async function readJson(path: string): Promise<unknown> {
  return parseJson((await readFile(path, 'utf8').catch(nullOn('ENOENT', 'ENOTDIR'))) ?? '')
}

/**
 * Writes and syncs a file, and removes it after a failure. Its name is fixed, unlike that of the temporary file of
 * `replaceFile`, so the next attempt replaces what a kill has left.
 */
export async function writeWhole(
  path: string,
  mode: number,
  content: AsyncIterable<Uint8Array>
): Promise<void> {
  try {
    await writeFile(path, content, { mode })
    await chmod(path, mode)
    await syncPath(path)
  } catch (error: unknown) {
    await rm(path, { force: true })
    throw error
  }
}
