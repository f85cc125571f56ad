/** Stores in `pages.json` of a class's folder that the daemon serves its pages, and how. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import * as z from 'zod'
import { codeOf } from '#core/base/errors.ts'
import { parseJson } from '#core/base/json.ts'
import type { PageSettings } from '#core/class/pages.ts'
import { removeFile, replaceFile } from '#process/durable.ts'
import { classFolder, listClasses } from './class-file.ts'

const stored: z.ZodType<PageSettings> = z.object({
  listen: z.object({ host: z.string().min(1), port: z.int().min(1).max(65_535) }),
  certificate: z.union([
    z.object({ cert: z.string(), key: z.string() }),
    z.object({ selfSigned: z.string() })
  ])
})

export function pageSettingsFile(dir: string, name: string): string {
  return join(classFolder(dir, name), 'pages.json')
}

/** Returns the settings of each class that the daemon serves; null: its file cannot be read. */
export async function readPageSettings(dir: string): Promise<Map<string, PageSettings | null>> {
  const all = new Map<string, PageSettings | null>()
  for (const name of await listClasses(dir)) {
    const text = await readFile(pageSettingsFile(dir, name), 'utf8').catch((error: unknown) =>
      codeOf(error) === 'ENOENT' ? null : ''
    )
    if (text !== null) all.set(name, stored.safeParse(parseJson(text)).data ?? null)
  }
  return all
}

/** Stores the settings durably; null removes them. */
export function writePageSettings(dir: string, name: string, settings: PageSettings | null): Promise<void> {
  const file = pageSettingsFile(dir, name)
  return settings === null
    ? removeFile(file)
    : replaceFile(file, `${JSON.stringify(settings, null, 2)}\n`, 0o600)
}
