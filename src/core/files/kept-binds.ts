/** Decides which folders of a lab live on the disk of their host, and which of them move with a machine. */
import { isLabFolder, labMarkPrefix } from '../run/shared-folders.ts'
import { sharedIdentity } from '../spec/shared-identity.ts'
import type { SharedFolder, SpecEntity } from '../spec/spec.ts'
import type { MachineBind } from './lab-binds.ts'
import { labBindsOf, ownPrefix } from './lab-paths.ts'

/** The file with the versions that a folder began with, and the time of that start. The first pass reads and deletes it. */
export const firstVersionsPath: string = `/${ownPrefix}first`

export interface KeptBind extends MachineBind {
  /** Differs for a lab from another folder. */
  readonly labMark: string
}

type Machine = Pick<SpecEntity, 'files' | 'keptSince' | 'snapshotSeconds'>

/** Returns the binds that a machine has in its bind store, each before those that are nested in it. */
export function keptBindsOf(entity: Machine): KeptBind[] {
  // These settings cover the whole root, with its binds.
  if (entity.keptSince !== undefined || entity.snapshotSeconds !== undefined) return []
  const binds = labBindsOf(entity).flatMap((bind) => {
    const mark = entity.files.find(({ path }) => path.startsWith(bind.path + labMarkPrefix))
    // /var/run is a link to /run, which every start creates again.
    if (mark === undefined || bind.isReadOnly || `${bind.path}/`.startsWith('/var/run/')) return []
    return { ...bind, labMark: mark.path.slice(bind.path.length) }
  })
  return binds.toSorted((a, b) => a.path.length - b.path.length)
}

/** Returns the shared folders of a lab that only this machine uses. */
export function ownSharedFolders(entity: SpecEntity, all: readonly SpecEntity[]): SharedFolder[] {
  const ofOthers = all.flatMap(({ name, shared = [] }) => (name === entity.name ? [] : shared))
  const isCommon = (folder: SharedFolder): boolean =>
    ofOthers.some(
      (other) => other.source === folder.source && sharedIdentity(other) === sharedIdentity(folder)
    )
  return (entity.shared ?? []).filter((folder) => isLabFolder(folder) && !isCommon(folder))
}
