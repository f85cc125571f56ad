/** Decides which machines start their container image as a system, with its init as the first process. */
import { ViolinError } from '../base/errors.ts'
import { driverTraits } from '../spec/drivers.ts'
import { filesMemory, hasStandardUmlMemory, nicsMemory } from '../spec/memory.ts'
import type { Topology, TopologyEntity } from '../spec/spec.ts'
import type { Inherited } from './inherited.ts'

/** Default memory of a `uml` machine with an init, MiB: for systemd, its journal and the owners of all files. */
const initMemoryMiB = 256

/** The kind of program that the image of each entity starts. */
export type Programs = ReadonlyMap<string, ProgramKind>
export type ProgramKind = 'init' | 'ordinary' | 'none' | 'no container'

/**
 * Returns a topology whose virtual machines have `boot: init` if their program is an init, and the memory for it.
 * Inherited machines keep their images, and so their start. Throws ViolinError `topology-invalid` for an entity that has this word and cannot boot.
 */
export function withInits(topology: Topology, programs: Programs, inherited: readonly Inherited[]): Topology {
  const staying = new Set(inherited.map(({ entity }) => entity.name))
  const decide = (entity: TopologyEntity): TopologyEntity => {
    const { name, driver, container } = entity
    const isVirtual = !driverTraits[driver].sharesHostKernel
    const isFound = isVirtual && programs.get(name) === 'init' && !staying.has(name)
    const boot = container?.boot ?? (isFound ? 'init' : 'program')
    if (boot === 'program') return entity
    if (!isVirtual)
      throw new ViolinError(
        'topology-invalid',
        `${name} has \`boot: init\`, which needs a virtual machine`,
        `give ${name} \`driver: uml\``
      )
    if (programs.get(name) === 'none' || programs.get(name) === 'no container')
      throw new ViolinError(
        'topology-invalid',
        `${name} has \`boot: init\`, but its image has no program to start`,
        'use a container image with `entrypoint: /sbin/init`, or omit `boot:`'
      )
    const addedMiB = filesMemory(entity) + nicsMemory(entity)
    const isStandard = entity.isMemoryStated !== true && hasStandardUmlMemory(entity, addedMiB)
    const memoryMiB = isStandard ? initMemoryMiB + addedMiB : entity.memoryMiB
    return { ...entity, memoryMiB, container: { ...container, boot } }
  }
  return { ...topology, entities: topology.entities.map(decide) }
}
