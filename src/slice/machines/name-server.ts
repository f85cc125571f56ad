/** The name server in the machine of a service (name-server.c). */
import { readFileSync } from 'node:fs'
import { isNamespace } from '#core/spec/drivers.ts'
import type { EntityFile, SpecEntity } from '#core/spec/spec.ts'

let program: Uint8Array | undefined

/** Returns the program, with its place in a machine. */
export function nameServerFile(entity: Pick<SpecEntity, 'driver'>): EntityFile {
  program ??= readFileSync(new URL(`name-server-${process.arch}.so`, import.meta.url))
  const folder = isNamespace(entity) ? '/run/violin' : '/violin'
  return { path: `${folder}/name-server`, mode: 0o755, data: program }
}
