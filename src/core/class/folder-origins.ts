/** Finds the present shared folders whose work each folder of a corrected exercise continues. Pure. */
import type { SharedFolder } from '../spec/spec.ts'

/** A shared folder in one machine. `machine` is the name before the correction. */
export interface Mount {
  readonly machine: string
  readonly host: string | null
  readonly folder: SharedFolder
}

/** The mounts that show the same files. */
export type HostFolder = readonly [Mount, ...Mount[]]

export interface NextFolder {
  readonly mounts: HostFolder
  /** Several, if the correction joins folders. */
  readonly origins: readonly HostFolder[]
}

export interface FolderOrigins {
  readonly folders: readonly NextFolder[]
  /** The present mounts that their machine no longer has. */
  readonly dropped: readonly Mount[]
}

/** A folder without a source is known by its path. */
export function sourceOf({ source, path }: SharedFolder): string {
  return JSON.stringify([source, source === '' ? path : ''])
}

/** Machines share a folder if host, source and first files are equal. `filesOf` returns a digest of these files. */
export function findOrigins(
  present: readonly Mount[],
  next: readonly Mount[],
  filesOf: (folder: SharedFolder) => string
): FolderOrigins {
  const all = hostFolders(present, filesOf)
  const formerOf = new Map(next.map((mount) => [mount, formerMount(mount, present, next)]))
  const continued = new Set(formerOf.values())
  const abandoned = all.filter((mounts) => !mounts.some((one) => continued.has(one)))
  const folders = hostFolders(next, () => '').map((mounts) => {
    const own = all.filter((origin) =>
      origin.some((one) => mounts.some((mount) => formerOf.get(mount) === one))
    )
    if (own.length > 0) return { mounts, origins: own }
    const [first] = mounts
    const alike = all.filter(([one]) => hasSameSource(one, first))
    const near = alike.filter(([{ host }]) => host === first.host)
    const atPath = abandoned.filter(([{ folder }]) => folder.path === first.folder.path)
    return { mounts, origins: [...near, ...alike, ...atPath].slice(0, 1) }
  })
  return { folders, dropped: present.filter((one) => !continued.has(one)) }
}

function hostFolders(mounts: readonly Mount[], filesOf: (folder: SharedFolder) => string): HostFolder[] {
  const groups = Map.groupBy(mounts, ({ host, folder }) => `${host} ${sourceOf(folder)} ${filesOf(folder)}`)
  return [...groups.values()] as [Mount, ...Mount[]][]
}

/** Finds a folder of the same machine by its source, or by its path if the correction has replaced that source. */
function formerMount(mount: Mount, present: readonly Mount[], next: readonly Mount[]): Mount | undefined {
  const isOwn = ({ machine }: Mount): boolean => machine === mount.machine
  const own = present.filter(isOwn)
  const replaced = own.filter((one) => !next.some((other) => isOwn(other) && hasSameSource(one, other)))
  return (
    own.find((one) => hasSameSource(one, mount)) ??
    replaced.find(({ folder }) => folder.path === mount.folder.path)
  )
}

function hasSameSource(a: Mount, b: Mount): boolean {
  return sourceOf(a.folder) === sourceOf(b.folder)
}
