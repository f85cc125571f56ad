/** Reads the files of a lab, which another process can create or remove at the same time. */
import { readdirSync, readFileSync } from 'node:fs'
import { ignoring } from '#core/base/errors.ts'
import { parseJson } from '#core/base/json.ts'

/** Returns the names in a folder; none if it is missing. */
export function entries(folder: string): string[] {
  return ignoring(['ENOENT'], () => readdirSync(folder)) ?? []
}

/** Returns the value in a file; null: it is missing or incomplete. */
export function readJson(path: string): unknown {
  const text = ignoring(['ENOENT', 'ENOTDIR'], () => readFileSync(path, 'utf8'))
  return text === null ? null : parseJson(text)
}
