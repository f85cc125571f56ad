/** Stores the addresses that a command gives to a member. They are in a file, because its daemon may not run. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import * as z from 'zod'
import { parseJson } from '#core/base/json.ts'
import { removeFile, replaceFile } from '#process/durable.ts'

export const dialHintsName = 'dial-hints.json'

/** Multiaddrs at which any member may answer. */
export interface DialHints {
  readonly via: readonly string[]
  readonly ofInvite: readonly string[]
}

const stored = z.object({ via: z.array(z.string()), ofInvite: z.array(z.string()) })

/** Returns null if the file is missing or damaged, because the command can be repeated. */
export async function loadDialHints(dir: string): Promise<DialHints | null> {
  const text = await readFile(join(dir, dialHintsName), 'utf8').catch(() => '')
  return stored.safeParse(parseJson(text)).data ?? null
}

export function saveDialHints(dir: string, hints: DialHints | null): Promise<void> {
  const path = join(dir, dialHintsName)
  return hints === null ? removeFile(path) : replaceFile(path, `${JSON.stringify(hints)}\n`, 0o600)
}
