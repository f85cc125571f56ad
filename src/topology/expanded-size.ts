/** Refuses a topology that `count:` and `defaults:` would make too large, before they are applied. */
import { maxUnpackedBytes } from '#core/records/format/packed-spec.ts'
import { asNumber } from './scalars.ts'
import { maxEntities } from './schema.ts'
import type { Source } from './yaml/source.ts'

/**
 * Throws ViolinError `topology-invalid`. Skips parts of the wrong shape, so that it can run before the slower schema.
 * Files and scripts have a limit of their own (files.ts).
 */
export function checkExpandedSize(source: Source, content: unknown): void {
  const { hosts, routers, jetways, defaults } = fieldsOf(content)
  const machines = [...Object.values(fieldsOf(hosts)), ...Object.values(fieldsOf(routers))].map(fieldsOf)
  const machineCount = machines.reduce((sum, machine) => sum + countOf(machine), 0)
  const entityCount = machineCount + Object.keys(fieldsOf(jetways)).length
  if (entityCount > maxEntities)
    throw source.errorAt(
      ['name'],
      `${entityCount} machines and jetways exceed the limit of ${maxEntities}`,
      'split it into several VIOLINs'
    )
  const own = machines.reduce((sum, machine) => sum + countOf(machine) * textLength(machine), 0)
  const length = own + machineCount * textLength(fieldsOf(defaults))
  if (length > maxUnpackedBytes)
    throw source.errorAt(
      ['name'],
      `the variables and commands of all machines have ${length} bytes; the limit is ${maxUnpackedBytes}`,
      'put large values into an image, or copy them with `violin cp`'
    )
}

type Fields = Readonly<Record<string, unknown>>

function fieldsOf(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {}
}

function countOf({ count }: Fields): number {
  const value = asNumber(count)
  return typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= maxEntities
    ? value
    : 1
}

function textLength({ env, entrypoint, command }: Fields): number {
  const texts = [...Object.entries(fieldsOf(env)).flat(), ...[entrypoint, command].flat()]
  return texts.reduce((sum: number, text) => sum + (typeof text === 'string' ? text.length : 0), 0)
}
