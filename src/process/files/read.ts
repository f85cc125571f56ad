/** Reads whole files and folders of the host. */
import { createHash } from 'node:crypto'
import { createReadStream, readFileSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { nullOn } from '#core/base/errors.ts'

/** Returns the text of a file; empty: it cannot be read, as when the kernel lacks it or its process has ended. */
export function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

/** Returns the names in a folder; none if it is missing. */
export async function namesIn(folder: string): Promise<string[]> {
  return (await readdir(folder).catch(nullOn('ENOENT'))) ?? []
}

/** Returns the SHA-256 of a file in hex. */
export async function hashOfFile(path: string): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of createReadStream(path, { highWaterMark: 1024 * 1024 }))
    hash.update(chunk as Buffer)
  return hash.digest('hex')
}
