/** Finds the archives that the daemon has provided for the start of a machine (`SliceStart.moved`). */
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { volumesOf } from '#core/spec/volumes.ts'
import { volumeEntry } from '../machines/volumes.ts'
import { copyName, movedMemoryName, type SliceEntity } from '../contract.ts'
import type { MachineSetup } from '../machines/contract.ts'
import type { EntityRun } from '../status.ts'
import { readHistory } from './archive-history.ts'
import { openCopy } from './archive.ts'

/** Returns the files with which a machine starts, and the identity of that run. Throws if a copy is damaged. */
export function filesAtStart(
  folder: string | null,
  entity: SliceEntity
): Pick<MachineSetup, 'copy' | 'movedMemory'> & { readonly identity: EntityRun } {
  const { name, keptSince } = entity
  const archive = movedArchive(folder, name)
  let copy = archive === null ? undefined : openCopy(archive, entity)
  if (keptSince !== undefined && copy?.hasSameBase === false) {
    copy.stream.destroy()
    copy = undefined
  }
  return {
    identity: {
      id: randomBytes(8).toString('hex'),
      origin: archive === null ? null : readHistory(archive),
      ...(keptSince === undefined ? {} : { keptSince }),
      ...(entity.volumes && { volumes: volumesOf(entity).map(volumeEntry) })
    },
    copy,
    movedMemory: movedArchive(folder, movedMemoryName(name))
  }
}

export function hasMovedHere(folder: string | null, entity: string): boolean {
  return movedArchive(folder, entity) !== null && movedArchive(folder, copyName(entity)) === null
}

/** Returns the path of an archive from the former host of a machine; null: there is none. */
function movedArchive(folder: string | null, name: string): string | null {
  const path = folder === null ? '' : join(folder, name)
  return existsSync(path) ? path : null
}
