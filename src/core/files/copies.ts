/** Decisions about the copies of a machine's files (process/copy/rounds.ts). */

/** After a round of this length, so little has changed that the machine is frozen. */
const shortRoundMs = 150
/** A copy can be this many times as large as its tree, because each round repeats what has changed. */
export const maxCopyFactor = 3

/** Returns whether another round before the freeze would shorten it. `roundsMs`: the times of the rounds so far. */
export function copiesAheadAgain(roundsMs: readonly number[]): boolean {
  const [last = Infinity, before = Infinity] = roundsMs.toReversed()
  return last > shortRoundMs && last <= before / 2
}

/** The files of the topology with which a machine runs: each path with the digest of its content and mode. */
export type FileDigests = readonly (readonly [path: string, digest: string])[]

/**
 * Returns what a machine that starts from a copy needs of the topology. A file that the topology has not changed since
 * stays as the copy has it: edited, renamed or deleted.
 */
export function topologyChanges(
  ofCopy: FileDigests,
  current: FileDigests
): { readonly written: ReadonlySet<string>; readonly removed: readonly string[] } {
  const [before, now] = [new Map(ofCopy), new Map(current)]
  const isOutsideOfCopy = (path: string): boolean => /^\/(run|var\/run|var\/lock|dev)\//.test(path)
  return {
    written: new Set(
      [...now.keys()].filter((path) => before.get(path) !== now.get(path) || isOutsideOfCopy(path))
    ),
    removed: [...before.keys()].filter((path) => !now.has(path))
  }
}
