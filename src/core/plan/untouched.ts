/** Keeps the entities that a change does not concern as they are. Another command may have changed them since the request was made. */
import { findByName } from '../base/find-by-name.ts'
import { isGuest } from '../layout/doors.ts'
import { topologyOfSpec } from '../layout/editable-topology.ts'
import { isOneOff } from '../spec/service-words.ts'
import type { Spec, SpecEntity, Topology, TopologyEntity } from '../spec/spec.ts'

/**
 * Returns the topology with the current form of its untouched entities, and with their vLANs. The machine of a one-off command is
 * untouched unless it is `removed`. The former order stays, because it decides the order of names and gateways.
 */
export function withUntouched(topology: Topology, former: Spec | null): Topology {
  const { untouched: named = [], removed } = topology
  if (named.length === 0 && removed === undefined && former?.entities.some(isOneOff) !== true) return topology
  const own = topology.entities.filter(({ name }) => !named.includes(name))
  if (former === null) return { ...topology, entities: own, untouched: [] }
  const stays = (entity: SpecEntity): boolean =>
    findByName(own, entity.name) === undefined &&
    (removed === undefined ? named.includes(entity.name) || isOneOff(entity) : !removed.includes(entity.name))
  const current = topologyOfSpec(former)
  // The name of an image may stand for a newer one by now.
  const others = former.entities
    .filter((entity) => !isGuest(entity) && stays(entity))
    .map(({ name, image }) => ({
      ...(findByName(current.entities, name) as TopologyEntity),
      ...(image.hash !== null && { imageHash: image.hash })
    }))
  const used = new Set(others.flatMap(({ nics }) => nics.map(({ lan }) => lan)))
  const lans = current.lans.filter(
    ({ name }) => used.has(name) && findByName(topology.lans, name) === undefined
  )
  const places = new Map(former.entities.map(({ name }, index) => [name, index]))
  const placeOf = ({ name }: TopologyEntity): number => places.get(name) ?? places.size
  return {
    ...topology,
    lans: [...topology.lans, ...lans],
    entities: [...own, ...others].toSorted((a, b) => placeOf(a) - placeOf(b)),
    untouched: others.map(({ name }) => name)
  }
}

/** Those that are stopped, or wait for others, stay so. */
export function withFormerPower(spec: Spec, topology: Topology, former: Spec | null): Spec {
  if (topology.untouched === undefined) return spec
  const entities = spec.entities.map((entity) => {
    const { stopped, waitsFor } = untouchedOf(entity.name, topology, former) ?? {}
    return stopped === undefined ? entity : { ...entity, stopped, ...(waitsFor && { waitsFor }) }
  })
  return { ...spec, entities }
}

function untouchedOf(name: string, { untouched }: Topology, former: Spec | null): SpecEntity | undefined {
  return untouched?.includes(name) === true ? findByName(former?.entities ?? [], name) : undefined
}
