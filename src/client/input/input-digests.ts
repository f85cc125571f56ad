/** Computes the digests by which the daemon recognises a machine whose input is unchanged (core/layout/inherited.ts). */
import { digestOf } from '#api/digest.ts'
import type { TopologyInputs } from '#core/spec/spec.ts'
import { imagesOf } from '#importer/container.ts'
import type { ForeignLab } from '#importer/foreign.ts'
import type { WriteOptions, WrittenTopology } from '#importer/output/write.ts'
import type { MachineInput } from '#topology/input.ts'
import { commit, version } from '../base/version.ts'

/**
 * `samples`: the files of a lab's mounted folders. Machines write these, so they are no input. Like another release, they can
 * change how the same input is read.
 */
export function digestsOf(inputs: ReadonlyMap<string, MachineInput>, samples?: unknown): TopologyInputs {
  const machines = Array.from(inputs, ([name, { own, common }]) => ({
    name,
    own: digestOf(own),
    common: digestOf(common)
  }))
  const reader = [version, commit, ...(samples === undefined ? [] : [digestOf(samples)])].join(' ')
  return { reader, machines }
}

/** Returns the input of each machine of a converted lab. `folder`: that of the lab. */
export function labInputsOf(
  lab: ForeignLab,
  folder: string | undefined,
  { nodes }: WrittenTopology,
  { driver, isInSync, givesTools, isMinimal, missingImages }: WriteOptions
): Map<string, MachineInput> {
  const common = [lab.input, folder, { isInSync, givesTools, isMinimal }]
  return new Map(
    Array.from(nodes, ([name, node]) => {
      const missing = imagesOf({ ...lab, nodes: [node] }).filter((image) => missingImages.has(image))
      return [name, { own: [node.name, node.input, driver, missing], common }]
    })
  )
}
