/** Computes the order in which `apply` starts entities, from the `after:` of the topology file. */
import { findByName } from '../base/find-by-name.ts'
import { isDeepEqual } from '../spec/equality.ts'
import type { Spec, SpecEntity, Topology, TopologyEntity } from '../spec/spec.ts'
import { withoutKeepers } from '../spec/spec.ts'
import type { Condition } from '../spec/service-words.ts'

type Ordered = Pick<TopologyEntity, 'name' | 'after'>

/**
 * Returns the entities in groups: each group starts when the previous one runs. Ignores names in `after` that are not
 * among the entities. Entities that wait for each other are in no group.
 */
export function startGroups(entities: readonly Ordered[]): string[][] {
  const groups: string[][] = []
  const names = new Set(entities.map(({ name }) => name))
  const started = new Set<string>()
  let waiting = entities
  for (;;) {
    const isReady = ({ after = [] }: Ordered): boolean =>
      after.every((name) => started.has(name) || !names.has(name))
    const group = waiting.filter(isReady).map(({ name }) => name)
    if (group.length === 0) return groups
    groups.push(group)
    for (const name of group) started.add(name)
    waiting = waiting.filter(({ name }) => !started.has(name))
  }
}

/**
 * Returns the spec in which entities with `after:` wait, if they start with this version or wait already in `former`.
 * Entities in `away` are on unavailable hosts: they do not begin to wait, and no entity waits for them.
 */
export function withStartOrder(
  spec: Spec,
  { entities }: Topology,
  state: {
    readonly former: Spec | null
    readonly starting: ReadonlySet<string>
    readonly away: Pick<ReadonlySet<string>, 'has'>
    /** Returns whether an entity runs, and its program is as another one needs it. */
    readonly isMet: (name: string, condition: Condition) => boolean
  }
): Spec {
  const { former, starting, away, isMet } = state
  const ordered = spec.entities.map((entity): SpecEntity => {
    const awaited = findByName(former?.entities ?? [], entity.name)?.waitsFor
    if (awaited === undefined && (!starting.has(entity.name) || away.has(entity.name))) return entity
    const waitsFor = (findByName(entities, entity.name)?.after ?? []).filter(
      (name) =>
        !away.has(name) &&
        (starting.has(name) || awaited?.includes(name) === true || !isMet(name, conditionOf(entity, name)))
    )
    return waitsFor.length === 0 ? entity : { ...entity, stopped: true, waitsFor }
  })
  return { ...spec, entities: ordered }
}

export function conditionOf({ dependsOn = {} }: SpecEntity, awaited: string): Condition {
  return new Map(Object.entries(dependsOn)).get(awaited) ?? 'started'
}

/** Returns the entities that wait for others. */
export function waitingIn(spec: Spec | null): SpecEntity[] {
  return (spec?.entities ?? []).filter(({ waitsFor }) => waitsFor !== undefined)
}

/** Returns whether two specs differ only in which entities wait. Each version also notes where kept files are by then. */
export function differsOnlyInWaiting(one: Spec, other: Spec): boolean {
  const [a, b] = [one, other].map((spec) => ({
    ...spec,
    entities: withoutWaiting(spec).entities.map(withoutKeepers)
  }))
  return isDeepEqual(a, b)
}

/** Returns the spec in which waiting entities start: those in `names`, or all. */
export function withoutWaiting(spec: Spec, names?: ReadonlySet<string>): Spec {
  const entities = spec.entities.map((entity): SpecEntity => {
    if (entity.waitsFor === undefined || names?.has(entity.name) === false) return entity
    const { stopped: _stopped, waitsFor: _waitsFor, ...started } = entity
    return started
  })
  return { ...spec, entities }
}
