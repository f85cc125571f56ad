/**
 * Orders the copies of a machine's files. Each start of a machine is a run with a random id. The history of a copy lists
 * the runs that contributed to it, oldest first, each with the time up to which its changes are included.
 */

export interface HistoryEntry {
  readonly run: string
  /** By the clock of the run's host, ms since 1970. */
  readonly until: number
}

/** Empty if the origin of a copy is unknown. */
export type FileHistory = readonly HistoryEntry[]

/** Maximum number of runs in a history. The oldest ones are dropped. */
export const maxHistoryRuns = 32
export const runIdPattern: RegExp = /^[0-9a-f]{16}$/

/** Returns the history of a copy that is taken from a run, which started with the files of `origin`. */
export function extendHistory(origin: FileHistory | null, entry: HistoryEntry): FileHistory {
  return [...(origin ?? []), entry].slice(-maxHistoryRuns)
}

/** Returns whether a copy was made from a machine that had all files of another copy. */
export function descendsFrom(copy: FileHistory, ancestor: FileHistory): boolean {
  const last = ancestor.at(-1)
  return last === undefined || copy.some(({ run, until }) => run === last.run && until >= last.until)
}

/** Returns the newest copy, and the first of equal ones. Descent counts before time, because clocks differ. */
export function newestCopy<T extends { readonly history: FileHistory; readonly at: number }>(
  copies: readonly T[]
): T | undefined {
  const isOutdated = ({ history }: T): boolean =>
    copies.some((other) => descendsFrom(other.history, history) && !descendsFrom(history, other.history))
  const [newest] = copies.filter((copy) => !isOutdated(copy)).toSorted((a, b) => b.at - a.at)
  return newest ?? copies[0]
}
