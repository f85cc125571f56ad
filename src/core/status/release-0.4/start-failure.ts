/** A host of release 0.4.0 reports no `startFailure`, only the text of its trouble. */

/** Returns whether the trouble of a host is a slice that exits at its start. */
export function namesExitedSlice(trouble: string): boolean {
  return /^a slice failed to start: it exited \(\d/.test(trouble)
}
