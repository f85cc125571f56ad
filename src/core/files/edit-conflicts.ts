/** Decides which edits in a lab's folder reach a machine. Paths begin with `/`. */

/** What happens to a file that has changed in the lab's folder. After the last two, each side keeps its version. */
export type Verdict = 'send' | 'reject' | 'postpone' | 'withhold'

export interface Edits {
  readonly edits: readonly string[]
  /** Those that this pass may send. */
  readonly due: ReadonlySet<string>
  /** Those that fill a new folder. The mirror's version wins, whatever the machine has written. */
  readonly missing: ReadonlySet<string>
  /** Returns whether a program has a file open for writing. */
  readonly isOpen: (path: string) => boolean
  /** Returns whether the machine has changed a file. */
  readonly isChanged: (path: string) => boolean
  /** Returns whether the lab's folder has a file. */
  readonly exists: (path: string) => boolean
  /** As in {@link rejectedEdits}. */
  readonly perFile: boolean
}

const journalSuffixes: readonly string[] = ['-wal', '-shm', '-journal']

export function judgeEdits({
  edits,
  due,
  missing,
  isOpen,
  isChanged,
  exists,
  perFile
}: Edits): Map<string, Verdict> {
  const own = edits.filter((path) => !missing.has(path))
  const verdicts = new Map<string, Verdict>(own.map((path) => [path, due.has(path) ? 'send' : 'postpone']))
  const rejected = rejectedEdits(
    own.filter((path) => due.has(path)),
    (path) => isOpen(path) || isChanged(path),
    perFile
  )
  const lost = lostJournals(own, exists).filter((path) => due.has(path))
  for (const path of [...rejected, ...lost]) verdicts.set(path, 'reject')
  for (const path of edits.filter((one) => missing.has(one)))
    verdicts.set(path, due.has(path) && !withJournals(path).some(isOpen) ? 'send' : 'withhold')
  return verdicts
}

/** Returns the database of a journal, and any other path as it is. */
export function databaseOf(path: string): string {
  const suffix = journalSuffixes.find((one) => path.endsWith(one))
  return suffix === undefined ? path : path.slice(0, -suffix.length)
}

/**
 * Returns the journals that were deleted although their database is unchanged. A reader does that if the mirror has
 * replaced the database under it. The machine would lose the rows in them. `exists`: the lab's folder has the file.
 */
export function lostJournals(edits: readonly string[], exists: (path: string) => boolean): string[] {
  const edited = new Set(edits)
  return edits.filter((path) => !exists(path) && exists(databaseOf(path)) && !edited.has(databaseOf(path)))
}

/** Returns a file together with those that SQLite keeps beside it. One of them alone is no consistent database. */
export function withJournals(path: string): string[] {
  const database = databaseOf(path)
  return [database, ...journalSuffixes.map((one) => database + one)]
}

/**
 * Returns the edits that are rejected. `isInUse`: the machine has changed a file, or has it open for writing.
 *
 * The files that a user edits in one directory may belong together, so one conflict rejects them all. With `perFile`,
 * they can be the work of other machines, which would lose their files.
 */
export function rejectedEdits(
  edits: readonly string[],
  isInUse: (path: string) => boolean,
  perFile: boolean
): string[] {
  const conflicts = edits.filter((path) => withJournals(path).some(isInUse))
  if (perFile) return conflicts
  const directories = new Set(conflicts.map(directoryOf))
  return edits.filter((path) => directories.has(directoryOf(path)))
}

function directoryOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/'))
}
