import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** Returns the hash of a C file and its own headers, which its library contains. */
export function hashOfSource(path: string): string {
  const source = readFileSync(path, 'utf8')
  const hash = createHash('sha256').update(source)
  for (const [, header = ''] of source.matchAll(/^#include "(.+)"/gm))
    hash.update(readFileSync(join(dirname(path), header)))
  return hash.digest('hex')
}
