/** Compares both sides of a shared folder with their base, and writes the changes of machines to the lab's folder. */
import { reasonOf } from '#core/base/errors.ts'
import { type Entry, folderVersion, isBlocked, isCopied } from './entries.ts'
import type { GuestState } from './guest-folder.ts'
import type { GuestFile, LocalFolder } from './local-folder.ts'

export interface Merged {
  /** The base after the changes in the lab's folder. */
  readonly base: Map<string, string>
  /** Files that were written or removed. */
  readonly changed: string[]
  /** The entries that the machines must get, in this order; undefined: the user removed it. */
  readonly outgoing: Map<string, Entry | undefined>
  /** Files that stay as they are, because they are newer or not plain, with the place of the machine's version. */
  readonly conflicts: { readonly file: string; readonly aside: string }[]
  /** Reasons why files of the lab's folder were not read. */
  readonly skipped: readonly string[]
  /** Reasons why changes of machines were not written. */
  readonly failures: string[]
}

/**
 * As in a mounted folder, the later change stays. `isFinal`: the copy may end after this pass, so a file that cannot take
 * its place is stored aside. `isOutdated`: the machine has begun with old files, so its changes win no conflict.
 * Throws the system's errors if the lab's folder cannot be listed.
 */
export function mergeFolder(
  local: LocalFolder,
  guest: Pick<GuestState, 'base' | 'entries' | 'contents'>,
  isFinal: boolean,
  isOutdated = false
): Merged {
  const { entries, skipped } = local.read()
  const base = new Map(guest.base)
  const merged: Merged = { base, changed: [], outgoing: new Map(), conflicts: [], skipped, failures: [] }
  const merge = (path: string): void => {
    const [ours, theirs, last] = [entries.get(path), guest.entries.get(path), base.get(path)]
    const file = local.fileOf(path)
    const content = contentOf(theirs, guest.contents.get(path))
    const setAside = (): void => {
      if (typeof content === 'object') merged.conflicts.push({ file, aside: local.setAside(path, content) })
    }
    const isConflict = ours?.version !== last && theirs?.version !== last
    if (isBlocked(entries, path) || (isConflict && isOtherKind(ours, theirs))) {
      if (isFinal && theirs?.version !== last) setAside()
      return
    }
    if (ours?.version !== theirs?.version) {
      if (theirs?.version === last || (isConflict && isLater(ours, isOutdated ? undefined : theirs))) {
        if (isConflict) setAside()
        merged.outgoing.set(path, ours)
        // If the machines do not get the file now, the next pass finds no conflict.
        if (isConflict) setVersion(base, path, theirs)
        return
      }
      // A folder that still has files stays, and the next pass copies it back.
      if (theirs === undefined && ours?.version === folderVersion) base.delete(path)
      local.write(path, content, ours, isConflict)
      if ((theirs ?? ours)?.version !== folderVersion) merged.changed.push(file)
    }
    setVersion(base, path, theirs)
  }
  // A folder is removed after its files, and created before them.
  const paths = [...new Set([...base.keys(), ...entries.keys(), ...guest.entries.keys()])].toSorted()
  const isRemoved = (path: string): boolean =>
    base.has(path) && !(entries.has(path) && guest.entries.has(path))
  for (const path of [...paths.filter(isRemoved).toReversed(), ...paths.filter((one) => !isRemoved(one))])
    try {
      if (!isCopied(path)) base.delete(path)
      else if (!isBlocked(guest.entries, path)) merge(path)
    } catch (error: unknown) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOTEMPTY' || guest.entries.has(path))
        merged.failures.push(`${local.fileOf(path)}: ${reasonOf(error)}`)
    }
  return merged
}

/** Returns the user's changes in a read-only folder. Nothing is written to the lab's folder. */
export function mergeReadOnly(local: LocalFolder, guest: Pick<GuestState, 'base' | 'entries'>): Merged {
  const { entries, skipped } = local.read()
  const base = new Map(
    [...guest.base].filter(([path]) => isCopied(path) && (entries.has(path) || guest.entries.has(path)))
  )
  const removed = [...base.keys()].filter((path) => !entries.has(path))
  const paths = [...removed.toSorted().toReversed(), ...[...entries.keys()].toSorted()].filter(
    (path) =>
      entries.get(path)?.version !== base.get(path) &&
      !isBlocked(entries, path) &&
      !isBlocked(guest.entries, path)
  )
  const outgoing = new Map(paths.map((path) => [path, entries.get(path)]))
  return { base, changed: [], outgoing, conflicts: [], skipped, failures: [] }
}

function setVersion(base: Map<string, string>, path: string, entry: Entry | undefined): void {
  if (entry?.version == null) base.delete(path)
  else base.set(path, entry.version)
}

function contentOf(entry: Entry | undefined, data: Uint8Array | undefined): GuestFile | 'folder' | 'none' {
  if (entry === undefined) return 'none'
  // Only a folder differs from the base without a content.
  return data === undefined ? 'folder' : { data, mode: entry.mode, modified: entry.modified }
}

function isOtherKind(one: Entry | undefined, other: Entry | undefined): boolean {
  if (one === undefined || other === undefined) return false
  return (one.version === folderVersion) !== (other.version === folderVersion)
}

/** A change counts as later than a removal. */
function isLater(one: Entry | undefined, other: Entry | undefined): boolean {
  return one !== undefined && (other === undefined || one.modified > other.modified)
}
