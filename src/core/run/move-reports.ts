/**
 * Tells how far the move of a machine is, from the reports of its hosts. The former machine runs until the new one does,
 * but what it writes after its files were packed stays behind.
 */
export interface MachineReport {
  readonly state: string
  readonly reason: string
  readonly claim: number
  /** A failed machine starts again. */
  readonly again?: boolean
}

/** The starts of the reasons for which a machine waits on its new host. Other hosts read them. */
export const fetchingReason = 'fetches its files'
export const fetchFailedReason = 'cannot fetch'

/** Returns whether a host takes the files of a running machine, or starts with them. */
export function isHandedOver(reports: readonly MachineReport[]): boolean {
  const running = reports.flatMap(({ state, claim }) => (state === 'running' ? [claim] : []))
  const successors = running.length === 0 ? [] : reports.filter(({ claim }) => claim > Math.max(...running))
  return successors.some(({ state, reason }) => state === 'booting' || reason.startsWith(fetchingReason))
}

/** Returns what has become of the files that a machine packed under `claim`. `target`: the report of their receiver. */
export function fateOfPackedFiles(
  claim: number,
  target: MachineReport | undefined
): 'used' | 'discarded' | 'undecided' {
  if (target === undefined || target.claim <= claim || target.state === 'refused') return 'discarded'
  if (target.state === 'running') return 'used'
  const hasFailed =
    target.state === 'failed' ? target.again !== true : target.reason.startsWith(fetchFailedReason)
  return hasFailed ? 'discarded' : 'undecided'
}
