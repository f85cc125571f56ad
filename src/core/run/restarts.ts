/** Decides whether and when a host restarts a failed machine. */
import type { RestartPolicy } from '../spec/words.ts'

/** Pause before the restart of a failed machine, doubled with each failure. */
const firstRetryMs = 1_000
const lastRetryMs = 60_000
/** After this many failures in a row, a machine stays down until the next `configure`. */
const maxFailures = 8
/** After a run of this length, a machine's failure count restarts at zero. */
const failureResetMs = 600_000

interface Failure {
  readonly restart: RestartPolicy
  /** Null: the machine never came up. */
  readonly ranMs: number | null
  /** It started with files from an earlier run. */
  readonly hasOrigin: boolean
}

/** Returns the failures in a row with this one. A machine that never came up is left to another host, if it has one. */
export function afterFailure(
  before: number,
  { restart, ranMs, hasOrigin }: Failure
): { readonly failures: number; readonly restarts: boolean } {
  const failures = ranMs !== null && ranMs > failureResetMs ? 1 : before + 1
  // After a failed move the former machine continues, and a later start would have outdated files.
  const yields = ranMs === null && failures === 1 && (restart === 'failover' || hasOrigin)
  return { failures, restarts: !yields && restart !== 'never' && failures <= maxFailures }
}

export function restartDelayMs(failures: number): number {
  return Math.min(firstRetryMs * 2 ** Math.max(0, failures - 1), lastRetryMs)
}
