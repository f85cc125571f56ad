import { isNamespace } from '../spec/drivers.ts'
import { isService } from '../spec/service-words.ts'
import type { Topology } from '../spec/spec.ts'

/** Returns a topology for a test. The short times that protect the files of people would hide the writes that a crash loses. */
export function withLinuxWriteback(topology: Topology): Topology {
  const entities = topology.entities.map((entity) =>
    entity.keep === undefined || isNamespace(entity) || isService(entity)
      ? entity
      : { ...entity, writeback: 'linux' as const }
  )
  return { ...topology, entities }
}
