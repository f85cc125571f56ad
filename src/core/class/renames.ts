/** Finds the machines to which a correction gives another name. Pure. */
import { isMachine } from '../spec/drivers.ts'
import type { TopologyEntity } from '../spec/spec.ts'

/** The traits by which a machine is recognised, the most telling one first. */
const traits: readonly ((entity: TopologyEntity) => unknown)[] = [
  ({ nics }) => nics.map(({ lan, ip }) => [lan, ip]),
  ({ nics }) => nics.map(({ ip }) => ip),
  ({ nics }) => nics.map(({ lan }) => lan),
  () => null
]

/** Returns the former name by the new one. Of several machines that are alike, the first gets the first new name. */
export function findRenames(
  former: readonly TopologyEntity[],
  next: readonly TopologyEntity[]
): Map<string, string> {
  const [removed, added] = [onlyIn(former, next), onlyIn(next, former)]
  const renames = new Map<string, string>()
  for (const trait of traits) {
    const keyOf = (one: TopologyEntity): string =>
      JSON.stringify([one.kind, one.driver, one.image, trait(one)])
    const candidates = Map.groupBy(removed, keyOf)
    for (const entity of added) {
      const match = candidates.get(keyOf(entity))?.shift()
      if (match === undefined) continue
      renames.set(entity.name, match.name)
      removed.delete(match)
      added.delete(entity)
    }
  }
  return renames
}

function onlyIn(entities: readonly TopologyEntity[], others: readonly TopologyEntity[]): Set<TopologyEntity> {
  const names = new Set(others.map(({ name }) => name))
  return new Set(entities.filter((one) => isMachine(one) && !names.has(one.name)))
}
