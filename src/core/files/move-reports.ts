/** Derives how far the move of a machine is from the reports of its hosts. The former machine ends when the new one runs. */
import { waitKind } from '../status/reasons.ts'

export interface MachineReport {
  readonly state: string
  readonly reason: string
  /** A failed machine starts again. */
  readonly again?: boolean
}

/**
 * Returns whether a host takes the files of a running machine, or runs it as well. Claims do not matter, because either
 * host can still raise its own.
 */
export function isHandedOver(reports: readonly MachineReport[]): boolean {
  const running = reports.filter(({ state }) => state === 'running').length
  const isStarting = reports.some(
    ({ state, reason }) =>
      state === 'booting' || waitKind(reason) === 'boot-queue' || waitKind(reason) === 'fetching'
  )
  return running > 1 || (running === 1 && isStarting)
}

export type Fate = 'used' | 'discarded' | 'undecided'

/**
 * Returns what has become of the files that a machine has packed. `target`: the report of their receiver. While both
 * machines run, it is open which of them stops.
 */
export function fateOfPackedFiles(target: MachineReport | undefined, formerRuns: boolean): Fate {
  if (target === undefined || waitKind(target.reason) === 'fetch-failed') return 'discarded'
  if (target.state === 'running') return formerRuns ? 'undecided' : 'used'
  const starts = target.state === 'pending' || target.state === 'booting' || target.again === true
  return starts ? 'undecided' : 'discarded'
}
