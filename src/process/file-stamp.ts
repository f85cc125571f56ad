/** Names the stamps of a machine with `keep:` (slice/machines/kept-setup.ts). Machines store them, so they must not change. */
import { createHash } from 'node:crypto'
import type { EntityFile } from '#core/spec/spec.ts'

/** `content`: that of a large stored file is its hash; null: the host generates the file. */
export function fileStamp({ path, mode }: EntityFile, content: Uint8Array | string | null): string {
  const hash = createHash('sha256').update(`${path}\0`)
  if (content !== null) hash.update(`${mode}\0`).update(content)
  return hash.digest('hex').slice(0, 16)
}
