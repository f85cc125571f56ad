/** The volumes and binds of a slice. The daemon provides them (daemon/files/kept-files.ts), and machines fill them (mounts.sh). */
import { existsSync, lstatSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { keptName, type SpecEntity } from '#core/spec/spec.ts'
import { type SpecVolume, volumeData, volumeKey } from '#core/spec/volumes.ts'
import { syncPath } from '#process/durable.ts'
import { sharedNameOf } from '../shared-name.ts'
import { ViolinError } from '#core/base/errors.ts'
import { boundFoldersOf } from '#core/spec/binds.ts'
import { bindName } from '../bind-name.ts'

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

/** Returns the mount of each bind of a machine, below the folder `mounts`. Throws ViolinError `boot-failed`. */
export function findBinds(mounts: string, entity: SpecEntity): string[] {
  return boundFoldersOf(entity).map((bind) => {
    const path = join(mounts, bindName(bind, entity))
    if (existsSync(path)) return path
    throw new ViolinError('boot-failed', `its host cannot mount ${bind.folder}`, 'run `violin up` again')
  })
}
