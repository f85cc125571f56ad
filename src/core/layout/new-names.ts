/** Lets a renamed machine keep what every other one keeps from version to version, such as its host and its addresses. */
import { findByName } from '../base/find-by-name.ts'
import type { HostId } from '../base/ids.ts'
import type { Spec, SpecEntity, Topology } from '../spec/spec.ts'

/** Returns a spec with the names that a topology gives its machines. No claim has a new name yet, so the runner comes first. */
export function withNewNames(
  spec: Spec | null,
  topology: Topology,
  runnerOf: (entity: SpecEntity) => HostId | null = () => null
): Spec | null {
  if (spec === null) return null
  const names = new Map<string, string>()
  for (const { name, formerName } of topology.entities)
    if (formerName !== undefined && findByName(spec.entities, name) === undefined) names.set(formerName, name)
  if (names.size === 0) return spec
  const entities = spec.entities.map((entity) => {
    const name = names.get(entity.name)
    const runner = runnerOf(entity)
    if (name === undefined) return entity
    return {
      ...entity,
      name,
      hosts: entity.hosts.toSorted((a, b) => Number(b === runner) - Number(a === runner))
    }
  })
  return { ...spec, entities }
}
