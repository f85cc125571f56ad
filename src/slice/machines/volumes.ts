/** The volumes in the kept folder of a slice. The daemon provides them (daemon/files/kept-files.ts), and machines fill them (mounts.sh). */
import { lstatSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { keptName } from '#core/spec/spec.ts'
import { type SpecVolume, volumeKey } from '#core/spec/volumes.ts'
import { syncPath } from '#process/durable.ts'
import { sharedNameOf, volumeData } from '../shared-name.ts'

/** Returns the name of a volume's folder or disk. */
export function volumeEntry({ name, since }: SpecVolume): string {
  return keptName(volumeKey(name), since)
}

/** Moves the shared folder that a new volume replaces into that volume, unless a machine has mounted the volume before. */
export async function takeSharedFolder(kept: string, volume: SpecVolume): Promise<void> {
  if (volume.sharedFolder === undefined) return
  const source = join(kept, sharedNameOf(volume.sharedFolder))
  const folder = join(kept, volumeEntry(volume))
  const exists = (path: string): boolean => lstatSync(path, { throwIfNoEntry: false }) !== undefined
  if (!exists(source) || exists(join(folder, volumeData))) return
  renameSync(source, join(folder, volumeData))
  await Promise.all([syncPath(folder), syncPath(kept)])
}
