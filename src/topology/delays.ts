/** Checks the groups of `delays:`, in which the name of an entity with `count:` stands for all its copies. */
import { closestMatch } from '#core/base/suggest.ts'
import type { PathRule } from '#core/spec/path-rules.ts'
import type { PlacedEntity } from './entities.ts'
import type { Path, Source } from './yaml/source.ts'

/** Returns the names of the entities that each entry of a topology file creates. */
function copiesOf(entities: readonly PlacedEntity[]): ReadonlyMap<string, readonly string[]> {
  const entries = Map.groupBy(entities, ({ path }) => String(path[1]))
  return new Map(Array.from(entries, ([name, copies]) => [name, copies.map(({ entity }) => entity.name)]))
}

/** Throws ViolinError `topology-invalid`. */
export function readDelays(
  source: Source,
  delays: readonly PathRule[],
  lans: readonly { readonly name: string }[],
  entities: readonly PlacedEntity[]
): PathRule[] {
  const known = new Set([...lans, ...entities.map(({ entity }) => entity)].map(({ name }) => name))
  const copies = copiesOf(entities)
  const readGroup = (group: readonly string[], path: Path): string[] =>
    group.flatMap((name, index) => {
      const names = known.has(name) ? [name] : copies.get(name)
      if (names !== undefined) return names
      const similar = closestMatch(name, [...known])
      const remedy = similar === null ? 'remove it' : `did you mean ${similar}?`
      throw source.errorAt([...path, index], `there is no machine or vLAN ${JSON.stringify(name)}`, remedy)
    })
  return delays.map((rule, index) => ({
    ...rule,
    from: [...new Set(readGroup(rule.from, ['delays', index, 'from']))],
    to: [...new Set(readGroup(rule.to, ['delays', index, 'to']))]
  }))
}
