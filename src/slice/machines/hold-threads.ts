/** The program with which a machine pauses its watched program (hold-threads.c). */
import { readFileSync } from 'node:fs'
import { isNamespace } from '#core/spec/drivers.ts'
import type { EntityFile, SpecEntity } from '#core/spec/spec.ts'

let program: Uint8Array | undefined

/** Returns the program, with its place in a machine. */
export function threadHolderFile(entity: Pick<SpecEntity, 'driver'>): EntityFile {
  program ??= readFileSync(new URL(`hold-threads-${process.arch}.so`, import.meta.url))
  const folder = isNamespace(entity) ? '/run/violin' : '/violin'
  return { path: `${folder}/hold-threads`, mode: 0o755, data: program }
}
