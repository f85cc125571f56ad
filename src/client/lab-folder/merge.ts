/** Compares both sides of a shared folder with their base, and writes the changes of machines to the lab's folder. */
import { reasonOf } from '#core/base/errors.ts'
import { databaseOf, type Verdict } from '#core/files/edit-conflicts.ts'
import {
  isFileVersion,
  isFolderVersion,
  isSameContent,
  mergedMode,
  modeIn,
  withMode
} from '#core/files/file-versions.ts'
import { parentOf } from '#core/files/pass-scopes.ts'
import { type Content, type Entry, isBlocked, isCopied, isFolderMode } from './entries.ts'
import type { GuestState } from './guest-folder.ts'
import type { LocalFolder, LocalState } from './local-folder.ts'

export interface Merged {
  /** The base after the changes in the lab's folder. */
  readonly base: Map<string, string>
  /** The paths of the files that were written or removed. */
  readonly changed: string[]
  /** The entries that the machines must get, in this order; undefined: the user removed it. */
  readonly outgoing: Map<string, Entry | undefined>
  /** Entries that stay as they are, because the machine's folder was outdated or they are of another kind, with the place of the machine's version. */
  readonly conflicts: { readonly file: string; readonly aside: string }[]
  /** Reasons why files of the lab's folder were not read. */
  readonly skipped: readonly string[]
  /** Reasons why changes of machines were not written. */
  readonly failures: string[]
}

type GuestSide = Pick<GuestState, 'base' | 'entries' | 'contents'>

/** Returns the files that the user has created, changed or deleted since the last pass, and that can reach the machine. A new mode is no edit. */
export function findEdits({ entries }: LocalState, guest: GuestSide): string[] {
  return [...new Set([...guest.base.keys(), ...entries.keys()])].filter((path) => {
    const ours = entries.get(path)
    const theirs = guest.entries.get(path)
    const last = guest.base.get(path)
    if (isSameContent(ours?.version, last) || isSameContent(ours?.version, theirs?.version)) return false
    if (!isCopied(path) || isBlocked(entries, path) || isBlocked(guest.entries, path)) return false
    if (!isSameContent(theirs?.version, last) && isOtherKind(ours, theirs)) return false
    return isFileVersion(ours?.version) || isFileVersion(theirs?.version)
  })
}

/**
 * Makes the lab's folder a mirror, apart from the edits that are sent or postponed. `isFinal`: the copy may end after this
 * pass, so a file that cannot take its place is stored aside.
 */
export function mergeFolder(
  local: LocalFolder,
  { entries, skipped }: LocalState,
  guest: GuestSide,
  verdicts: ReadonlyMap<string, Verdict>,
  isFinal: boolean
): Merged {
  const base = new Map(guest.base)
  const merged: Merged = { base, changed: [], outgoing: new Map(), conflicts: [], skipped, failures: [] }
  const sides: Sides = { local, entries, guest, isFinal, otherKinds: new Set() }
  // A folder is removed after its files, and created before them.
  const all = [...new Set([...base.keys(), ...entries.keys(), ...guest.entries.keys()])]
  const isSettled = (path: string): boolean =>
    base.has(path) && [entries, guest.entries].every((side) => side.get(path)?.version === base.get(path))
  const paths = all.filter((path) => !isSettled(path)).toSorted()
  const isRemoved = (path: string): boolean =>
    base.has(path) && !(entries.has(path) && guest.entries.has(path))
  const ordered = [...paths.filter(isRemoved).toReversed(), ...paths.filter((one) => !isRemoved(one))]
  // A database comes after its journals, so that no reader merges an old journal into the new file.
  const databases = new Set(all.filter((path) => databaseOf(path) !== path).map(databaseOf))
  const isLast = (path: string): boolean =>
    databases.has(path) && isFileVersion(guest.entries.get(path)?.version)
  for (const path of [...ordered.filter((one) => !isLast(one)), ...ordered.filter(isLast)])
    try {
      if (!isCopied(path)) base.delete(path)
      else if (!isBlocked(guest.entries, path)) mergeEntry(path, sides, verdicts.get(path), merged)
    } catch (error: unknown) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOTEMPTY' || guest.entries.has(path))
        merged.failures.push(`${local.fileOf(path)}: ${reasonOf(error)}`)
    }
  return merged
}

interface Sides {
  readonly local: LocalFolder
  readonly entries: LocalState['entries']
  readonly guest: GuestSide
  readonly isFinal: boolean
  /** The paths at which one side keeps a folder and the other one a file or a link, and those below them. */
  readonly otherKinds: Set<string>
}

/** Writes one entry to the lab's folder, or adds it to the outgoing ones. Throws the system's errors. */
function mergeEntry(path: string, sides: Sides, verdict: Verdict | undefined, merged: Merged): void {
  if (verdict === 'postpone') return
  const { local, entries, guest, isFinal, otherKinds } = sides
  const { base, changed, outgoing, conflicts } = merged
  const ours = entries.get(path)
  const theirs = guest.entries.get(path)
  const last = base.get(path)
  const isRejected = verdict === 'reject'
  const takesTheirs = isRejected || !isSameContent(theirs?.version, last)
  const isConflict = isRejected || (takesTheirs && !isSameContent(ours?.version, last))
  const setAside = (): void => {
    const content = contentOf(theirs, guest.contents.get(path))
    if (typeof content === 'object')
      conflicts.push({ file: local.fileOf(path), aside: local.setAside(path, content) })
  }
  if (otherKinds.has(parentOf(path)) || (isConflict && isOtherKind(ours, theirs))) otherKinds.add(path)
  if (verdict === 'withhold' || isBlocked(entries, path) || otherKinds.has(path)) {
    if (isFinal && takesTheirs) setAside()
    return
  }
  const differs = !isSameContent(ours?.version, theirs?.version)
  const isSent = differs && (verdict === 'send' || !takesTheirs)
  const wanted =
    mergedMode(last, ours?.version, theirs?.version) ?? (isSent ? modeIn(ours?.version) : undefined)
  const mode =
    wanted === undefined || wanted === modeIn(theirs?.version) ? wanted : local.modeInNode(path, wanted)
  if (isSent && isConflict) setAside()
  if (differs && !isSent) {
    // A folder that still has files stays, and the next pass copies it back.
    if (theirs === undefined && isFolderVersion(ours?.version)) base.delete(path)
    const content = contentOf(entryWithMode(theirs, mode), guest.contents.get(path))
    local.write(path, content, ours, isRejected)
    if (theirs !== undefined && content === 'folder') local.setMode(path, theirs.mode)
    if (!isFolderVersion((theirs ?? ours)?.version)) changed.push(path)
  } else if (ours !== undefined && mode !== undefined && mode !== modeIn(ours.version)) {
    local.setMode(path, (ours.mode & ~0o7777) | mode)
    if (isFileVersion(ours.version)) changed.push(path)
  }
  // If the machines do not get the user's changes now, the next pass finds no conflict.
  setVersion(base, path, theirs)
  if (isSent) outgoing.set(path, entryWithMode(ours, mode))
  else if (mode !== undefined && mode !== modeIn(theirs?.version))
    outgoing.set(path, entryWithMode(theirs, mode))
}

function entryWithMode(entry: Entry | undefined, mode: number | undefined): Entry | undefined {
  if (entry?.version == null || mode === undefined) return entry
  return { ...entry, mode: (entry.mode & ~0o7777) | mode, version: withMode(entry.version, mode) }
}

/** Returns the contents of one side that differ from the base; null: it has deleted the entry. */
export function changesOf({
  base,
  entries
}: Pick<GuestSide, 'base' | 'entries'>): Map<string, string | null> {
  const changes = new Map<string, string | null>()
  for (const path of base.keys()) if (isCopied(path) && !entries.has(path)) changes.set(path, null)
  for (const [path, { version }] of entries)
    if (version !== null && !isSameContent(version, base.get(path))) changes.set(path, version)
  return changes
}

/** Returns the user's changes in a read-only folder. Nothing is written to the lab's folder. */
export function mergeReadOnly(
  { entries, skipped }: LocalState,
  guest: Pick<GuestState, 'base' | 'entries'>
): Merged {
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

/**
 * Returns the changes that make a volume equal to the user's folder. With `keepsVersions`, the files of the volume that the folder
 * never had are stored aside.
 */
export function replaceFiles(
  local: LocalFolder,
  ours: LocalState,
  guest: GuestState,
  keepsVersions: boolean
): Merged {
  const unread = new Set(guest.unread.filter((path) => !isFolderMode(guest.entries.get(path)?.mode ?? 0)))
  const base = new Map<string, string>()
  const entries = new Map(guest.entries)
  for (const [path, entry] of guest.entries) {
    const version = unread.has(path) ? 'unread' : entry.version
    // The machine has created the folders of a new volume, as its working directory and for further mounts.
    if (version === null || (guest.origin === 'new' && isFolderVersion(version) && !ours.entries.has(path)))
      continue
    base.set(path, version)
    entries.set(path, { ...entry, version })
  }
  const merged = mergeReadOnly(ours, { base, entries })
  for (const path of keepsVersions ? merged.outgoing.keys() : []) {
    const content = contentOf(guest.entries.get(path), guest.contents.get(path))
    if (typeof content === 'object' && !isSameContent(base.get(path), guest.base.get(path)))
      local.setAside(path, content)
  }
  return merged
}

function setVersion(base: Map<string, string>, path: string, entry: Entry | undefined): void {
  if (entry?.version == null) base.delete(path)
  else base.set(path, entry.version)
}

function contentOf(entry: Entry | undefined, data: Uint8Array | undefined): Content | 'folder' | 'none' {
  if (entry === undefined) return 'none'
  // The pass has read each file whose content differs from the base.
  return data === undefined ? 'folder' : { data, mode: entry.mode, modified: entry.modified }
}

function isOtherKind(one: Entry | undefined, other: Entry | undefined): boolean {
  if (one === undefined || other === undefined) return false
  return isFolderVersion(one.version) !== isFolderVersion(other.version)
}
