/** Decides whether a host has the disk space to start the machines that a change restarts. They stop before their new files are made. */
import { sharedIdentity } from '../spec/shared-identity.ts'
import type { SharedFolder, SpecEntity } from '../spec/spec.ts'
import { sizeOfFile } from '../spec/stored-files.ts'
import { keptOf, reservedDiskMiB } from './kept-files.ts'

/** The disk space that a file, a folder or a link can take beyond its content. */
const entryBytes = 4_096

/** A machine that restarts on a host. `stays`: it runs there now. */
export interface Restart {
  readonly before: SpecEntity
  readonly after: SpecEntity
  readonly stays: boolean
}

/** The files that a host has to create. */
export interface NewFiles {
  readonly machine: string
  readonly folders: readonly SharedFolder[]
  /** A machine with kept files gets a fresh root or a new volume. */
  readonly hasKept: boolean
}

export interface Space {
  readonly freeMiB: number
  /** Whether it would create kept files, for which its trash yields. */
  readonly acceptsKept: boolean
  /** The setting `keptMiB`. */
  readonly limitMiB: number
}

/** Returns the size of the contents of a new copy, and the space that it can take on a disk. */
export function sizeOfFolder({ files, archive }: SharedFolder): {
  readonly contentMiB: number
  readonly diskMiB: number
} {
  const contentMiB = Math.ceil(
    (archive ? [archive] : files).reduce((sum, one) => sum + sizeOfFile(one), 0) / 2 ** 20
  )
  return { contentMiB, diskMiB: contentMiB + ((archive?.entries ?? 0) * entryBytes) / 2 ** 20 }
}

/** Returns null if the host creates nothing. `present`: the machines that it runs now. */
export function newFilesOf(restarts: readonly Restart[], present: readonly SpecEntity[]): NewFiles | null {
  const known = new Set(present.flatMap(({ shared = [] }) => shared.map(sharedIdentity)))
  const newFolders = ({ after }: Restart): SharedFolder[] =>
    (after.shared ?? []).filter((folder) => !known.has(sharedIdentity(folder)))
  const first = restarts.find((one) => newFolders(one).length > 0 || getsKeptFiles(one))
  if (first === undefined) return null
  const folders = new Map(restarts.flatMap(newFolders).map((folder) => [sharedIdentity(folder), folder]))
  return { machine: first.after.name, folders: [...folders.values()], hasKept: restarts.some(getsKeptFiles) }
}

/** A machine that moves, or gets `keep:`, keeps running until its new files exist. */
function getsKeptFiles({ before, after, stays }: Restart): boolean {
  const former = keptOf(before)
  const isNew = ({ key, since }: (typeof former)[number]): boolean =>
    !former.some((one) => one.key === key && one.since === since)
  return stays && former.length > 0 && keptOf(after).some(isNew)
}

/** Returns why the files do not fit; null: they do. `fetches`: the host also has to download the contents of the folders. */
export function spaceProblem({ folders, hasKept }: NewFiles, space: Space, fetches: boolean): string | null {
  const large = folders.find((folder) => sizeOfFolder(folder).contentMiB > space.limitMiB)
  if (large !== undefined) return `the shared folder ${large.path} exceeds ${space.limitMiB} MiB (keptMiB)`
  const neededMiB = folders
    .map(sizeOfFolder)
    .reduce((sum, { contentMiB, diskMiB }) => sum + diskMiB + (fetches ? contentMiB : 0), reservedDiskMiB)
  const fits = (folders.length === 0 || neededMiB <= space.freeMiB) && (!hasKept || space.acceptsKept)
  return fits
    ? null
    : `the new files need ${Math.ceil(neededMiB)} MiB of free space, and its disk has ${Math.floor(space.freeMiB)}`
}
