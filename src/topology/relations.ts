/** Reads `after:`, `near:` and `apart:`, which name other entities. */
import { startGroups } from '#core/layout/start-order.ts'
import { closestMatch } from '#core/base/suggest.ts'
import type { PlacedEntity } from './entities.ts'
import type { Source } from './yaml/source.ts'

/** The keys, each with its verb for messages. */
const relations = { after: 'starts after', near: 'runs near', apart: 'runs apart from' } as const
/** No request to the daemon has room for more names. */
const maxRelations = 4_200_000

/**
 * Replaces names that stand for the copies of `count`, and rejects unknown names and cycles of `after:`. Throws
 * ViolinError `topology-invalid`.
 */
export function readRelations(source: Source, entities: readonly PlacedEntity[]): readonly PlacedEntity[] {
  const copies = new Map<string, string[]>()
  for (const { entity, path } of entities)
    for (const name of new Set([entity.name, String(path[1])])) {
      if (!copies.has(name)) copies.set(name, [])
      copies.get(name)?.push(entity.name)
    }
  const count = entities
    .flatMap(({ entity: { after = [], near = [], apart = [] } }) => [...after, ...near, ...apart])
    .reduce((sum, name) => sum + (copies.get(name)?.length ?? 0), 0)
  if (count > maxRelations)
    throw source.errorAt(
      ['name'],
      `\`after:\`, \`near:\` and \`apart:\` name ${count} machines in total; the limit is ${maxRelations}`,
      'name fewer; each copy of `count:` counts'
    )
  const related = entities.map((placed): PlacedEntity => {
    let { entity } = placed
    for (const key of Object.keys(relations) as (keyof typeof relations)[])
      if (entity[key] !== undefined) entity = { ...entity, [key]: readNames(source, placed, key, copies) }
    return { ...placed, entity }
  })
  checkOrder(source, related)
  return related
}

function readNames(
  source: Source,
  { entity, path }: PlacedEntity,
  key: keyof typeof relations,
  copies: ReadonlyMap<string, readonly string[]>
): readonly string[] {
  const names = (entity[key] ?? []).flatMap((name) => {
    const found = copies.get(name)
    if (found !== undefined) return found
    const suggestion = closestMatch(name, [...copies.keys()])
    throw source.errorAt(
      [...path, key],
      `${entity.name} ${relations[key]} ${JSON.stringify(name)}, which does not exist`,
      suggestion === null ? 'use the name of a host or router' : `did you mean ${suggestion}?`
    )
  })
  // A machine with `count:` that names itself means its other copies.
  return key === 'after' ? names : names.filter((name) => name !== entity.name)
}

function checkOrder(source: Source, entities: readonly PlacedEntity[]): void {
  const started = new Set(startGroups(entities.map(({ entity }) => entity)).flat())
  const blocked = entities.find(({ entity }) => !started.has(entity.name))
  if (blocked === undefined) return
  throw source.errorAt(
    [...blocked.path, 'after'],
    `${blocked.entity.name} never starts: machines wait for each other`,
    'remove one `after:` of the cycle'
  )
}
