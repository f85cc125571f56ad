/** Refuses a topology that `count:` and `defaults:` would make too large, before they are applied. */
import { maxUnpackedBytes } from '#core/records/format/packed-spec.ts'
import { type FileSettings, maxEntities, type TopologyFile } from './schema.ts'
import type { Source } from './source.ts'

/** Throws ViolinError `topology-invalid`. Files and scripts have a limit of their own (files.ts). */
export function checkExpandedSize(source: Source, file: TopologyFile): void {
  const machines = [...Object.values(file.hosts ?? {}), ...Object.values(file.routers ?? {})]
  const machineCount = machines.reduce((sum, machine) => sum + (machine?.count ?? 1), 0)
  const entityCount = machineCount + Object.keys(file.jetways ?? {}).length
  if (entityCount > maxEntities)
    throw source.errorAt(
      ['name'],
      `${entityCount} entities exceed the limit of ${maxEntities}`,
      'split it into several VIOLINs'
    )
  const own = machines.reduce((sum, machine) => sum + (machine?.count ?? 1) * textLength(machine ?? {}), 0)
  const length = own + machineCount * textLength(file.defaults ?? {})
  if (length > maxUnpackedBytes)
    throw source.errorAt(
      ['name'],
      `the variables and commands of all entities have ${length} bytes; the limit is ${maxUnpackedBytes}`,
      'put large values into an image, or copy them with `violin cp`'
    )
}

function textLength({ env = {}, entrypoint = [], command = [] }: FileSettings): number {
  const texts = [...Object.entries(env).flat(), ...[entrypoint, command].flat()]
  return texts.reduce((sum: number, text) => sum + String(text).length, 0)
}
