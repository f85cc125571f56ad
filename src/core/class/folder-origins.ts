/** Finds the present shared folders whose work each folder of a corrected exercise continues. Pure. */
import { renewalMark, type SharedFolder } from '../spec/spec.ts'

/** A shared folder in one machine. `machine` is the name before the correction. */
export interface Mount {
  readonly machine: string
  readonly host: string | null
  /** As in the exercise. */
  readonly folder: SharedFolder
  /** For a present mount: the folder as its host knows it. */
  readonly stored?: SharedFolder
}

/** The mounts that show the same files. */
export type HostFolder = readonly [Mount, ...Mount[]]

export interface NextFolder {
  readonly mounts: HostFolder
  /** Several, if the correction joins folders. */
  readonly origins: readonly HostFolder[]
  /** The origin that stays in its place and becomes this folder. The others must be copied. */
  readonly continued: HostFolder | undefined
}

export interface FolderOrigins {
  readonly folders: readonly NextFolder[]
  /** The present mounts that their machine no longer has. */
  readonly dropped: readonly Mount[]
}

/** Returns a source for which a host makes a new folder, even if it has one that began with the same files. */
export function renewedSource({ source, path }: SharedFolder, version: number): string {
  return `${source}${renewalMark}${version}${path}`
}

/** Identifies a folder of the exercise. One without a source is known by its path. */
function sourceOf(folder: SharedFolder): string {
  const [source] = folder.source.split(renewalMark)
  return JSON.stringify([source, source === '' ? folder.path : ''])
}

/** Returns a text that is equal for the folders that a host stores as one. */
type Identity = (folder: SharedFolder) => string

export function findOrigins(
  present: readonly Mount[],
  next: readonly Mount[],
  identityOf: Identity
): FolderOrigins {
  const all = hostFolders(present, identityOf)
  const formerOf = new Map(next.map((mount) => [mount, formerMount(mount, present, next)]))
  const continued = new Set(formerOf.values())
  const abandoned = all.filter((mounts) => !mounts.some((one) => continued.has(one)))
  const folders = hostFolders(next, sourceOf).map((mounts) => {
    const own = all.filter((origin) =>
      origin.some((one) => mounts.some((mount) => formerOf.get(mount) === one))
    )
    const [first] = mounts
    const alike = all.filter(([one]) => hasSameSource(one, first))
    const near = alike.filter(([{ host }]) => host === first.host)
    if (own.length > 0) return { mounts, origins: [...own, ...near.filter((one) => abandoned.includes(one))] }
    const atPath = abandoned.filter(([{ folder }]) => folder.path === first.folder.path)
    return { mounts, origins: [...near, ...alike, ...atPath].slice(0, 1) }
  })
  return { folders: withContinued(folders), dropped: present.filter((one) => !continued.has(one)) }
}

/** If the correction splits a folder, it stays with the machines that keep its source. */
function withContinued(folders: readonly Omit<NextFolder, 'continued'>[]): NextFolder[] {
  const chosen = new Map<HostFolder, HostFolder>()
  for (const fits of [hasSameSource, () => true])
    for (const { mounts, origins } of folders) {
      const free = origins.filter((origin) => ![...chosen.values()].includes(origin))
      const origin = free.find(([one]) => canBecome(one, mounts) && fits(one, mounts[0]))
      if (origin !== undefined && !chosen.has(mounts)) chosen.set(mounts, origin)
    }
  return folders.map((folder) => ({ ...folder, continued: chosen.get(folder.mounts) }))
}

function canBecome({ host, stored }: Mount, mounts: HostFolder): boolean {
  return mounts.every(
    (one) => one.host === host && (stored?.source !== '' || stored.path === one.folder.path)
  )
}

function hostFolders(mounts: readonly Mount[], identityOf: Identity): HostFolder[] {
  const groups = Map.groupBy(mounts, ({ host, folder, stored }) => `${host} ${identityOf(stored ?? folder)}`)
  return [...groups.values()] as [Mount, ...Mount[]][]
}

/** Finds a folder of the same machine by its source, or by its path if the correction has replaced that source. */
function formerMount(mount: Mount, present: readonly Mount[], next: readonly Mount[]): Mount | undefined {
  const isOwn = ({ machine }: Mount): boolean => machine === mount.machine
  const own = present.filter(isOwn)
  const replaced = own.filter((one) => !next.some((other) => isOwn(other) && hasSameSource(one, other)))
  const same = own.filter((one) => hasSameSource(one, mount))
  const isAtPath = ({ folder }: Mount): boolean => folder.path === mount.folder.path
  return same.find(isAtPath) ?? same[0] ?? replaced.find(isAtPath)
}

function hasSameSource(a: Mount, b: Mount): boolean {
  return sourceOf(a.folder) === sourceOf(b.folder)
}
