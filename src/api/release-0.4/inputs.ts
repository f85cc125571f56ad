/** A daemon of release 0.4.0 rejects a topology with the field `inputs`. */
import type { Topology } from '#core/spec/spec.ts'
import type { Service } from '../contract.ts'

/** Returns the topology in the form that the daemon accepts. */
export async function acceptedBy(service: Pick<Service, 'about'>, topology: Topology): Promise<Topology> {
  const { inputs, ...withoutInputs } = topology
  if (inputs === undefined) return topology
  return (await service.about({})).version.startsWith('0.4.') ? withoutInputs : topology
}
