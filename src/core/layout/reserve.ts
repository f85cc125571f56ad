/** The part of a host that its own VIOLINs can always get. Other owners can use it until the host needs it. */

const reservedShare = 1 / 8

/** Returns the reserve within a limit of entities, memory or tasks. */
export function reserveOf(limit: number): number {
  return Math.ceil(limit * reservedShare)
}
