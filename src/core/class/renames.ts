/** Finds the machines to which a correction gives another name. Pure. */
import { ViolinError } from '../base/errors.ts'
import { findByName } from '../base/find-by-name.ts'
import { isMachine } from '../spec/drivers.ts'
import type { TopologyEntity } from '../spec/spec.ts'

/** The traits by which a machine is recognised, the most telling one first. */
const traits: readonly ((entity: TopologyEntity) => unknown)[] = [
  placeOf,
  ({ nics }) => nics.map(({ ip }) => ip),
  ({ nics }) => nics.map(({ lan }) => lan),
  () => null
]

/**
 * Returns the former name by the new one. Of several machines that are alike, the first gets the first new name. Throws
 * ViolinError `refused` if a name passes from one machine to another.
 */
export function findRenames(
  former: readonly TopologyEntity[],
  next: readonly TopologyEntity[]
): Map<string, string> {
  const removed = onlyIn(former, next)
  const added = onlyIn(next, former)
  const renames = new Map<string, string>()
  for (const trait of traits) {
    const keyOf = (one: TopologyEntity): string =>
      JSON.stringify([one.kind, one.driver, one.image, trait(one)])
    const candidates = Map.groupBy(removed, keyOf)
    for (const entity of added) {
      const match = candidates.get(keyOf(entity))?.shift()
      if (match === undefined) continue
      if (trait !== placeOf) refuseShiftedNames({ former, next }, match, entity)
      renames.set(entity.name, match.name)
      removed.delete(match)
      added.delete(entity)
    }
  }
  return renames
}

function placeOf({ nics }: TopologyEntity): string {
  return JSON.stringify(nics.map(({ lan, ip }) => [lan, ip]))
}

/** Kept files follow a name. If pc0 and pc1 became pc1 and pc2, each would get the work of the other. */
function refuseShiftedNames(
  { former, next }: Readonly<Record<'former' | 'next', readonly TopologyEntity[]>>,
  removed: TopologyEntity,
  added: TopologyEntity
): void {
  const moves = former.flatMap((one) => {
    const from = placeOf(one)
    const to = placeOf(findByName(next, one.name) ?? one)
    return from === to ? [] : { name: one.name, from, to }
  })
  const heir = moves.find(({ to }) => to === placeOf(removed))
  if (heir === undefined || !moves.some(({ from }) => from === placeOf(added))) return
  throw new ViolinError(
    'refused',
    `the correction renames ${removed.name} to ${heir.name}, which is the name of another machine`,
    'update twice: first to unused names, and then to the final ones'
  )
}

function onlyIn(entities: readonly TopologyEntity[], others: readonly TopologyEntity[]): Set<TopologyEntity> {
  const names = new Set(others.map(({ name }) => name))
  return new Set(entities.filter((one) => isMachine(one) && !names.has(one.name)))
}
