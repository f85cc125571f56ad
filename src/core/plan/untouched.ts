/** Keeps the entities that a request names as `untouched` as they are, although a topology cannot express all of that. */
import { findByName } from '../base/find-by-name.ts'
import type { Spec, SpecEntity, Topology } from '../spec/spec.ts'

/** The name of an image may stand for a newer one by now. */
export function withFormerImages(topology: Topology, former: Spec | null): Topology {
  if (topology.untouched === undefined) return topology
  const entities = topology.entities.map((entity) => {
    const imageHash = untouchedOf(entity.name, topology, former)?.image.hash
    return imageHash == null ? entity : { ...entity, imageHash }
  })
  return { ...topology, entities }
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
