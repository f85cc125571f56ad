/** Keeps a service from starting on a part of its data, which it might take for a new installation. */
import { relative } from 'node:path'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { hiddenPaths, mirroredVolumesOf } from '#core/files/mirrored-volumes.ts'
import type { Topology, TopologyEntity } from '#core/spec/spec.ts'
import { homeOf } from './folder-sync.ts'
import { LocalFolder } from './local-folder.ts'

/** Throws ViolinError `refused` unless the mirror can fill each new writable volume with all files of its folder. */
export function assertReadable(running: readonly TopologyEntity[], { entities, labFolder }: Topology): void {
  if (labFolder === undefined) return
  const checked = new Set(running.flatMap(mirroredVolumesOf).map(({ name }) => name))
  for (const machine of entities)
    for (const { name, folder, isReadOnly } of mirroredVolumesOf(machine)) {
      if (isReadOnly || checked.has(name)) continue
      checked.add(name)
      const [reason] = findUnreadable(homeOf(labFolder, folder), folder, hiddenPaths(name, entities))
      if (reason !== undefined)
        throw new ViolinError(
          'refused',
          `${machine.name} would start without a part of its bind, because the mirror cannot copy ${printable(reason, 1_000)}`,
          "give it to the owner of the project's folder, or mount a volume over it"
        )
    }
}

function findUnreadable(home: string, folder: string, hidden: readonly string[]): string[] {
  try {
    return new LocalFolder(home, relative(home, folder), { hidden }).findUnreadable()
  } catch (error: unknown) {
    return [`${folder}: ${reasonOf(error)}`]
  }
}
