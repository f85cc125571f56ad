/**
 * Writes the pages of docs/reference that follow from the code: commands, topology words, settings.
 * Run it after a change of any of them: `npm run reference`. A test compares the pages.
 */
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { referencePages } from './reference-pages.ts'

for (const [path, text] of await referencePages()) {
  const file = fileURLToPath(new URL(`../${path}`, import.meta.url))
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, text)
}
