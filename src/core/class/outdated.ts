/** Decides whether a result still describes its copy, and whether a hand-in needs a question. Pure. */
import type { Student } from './class.ts'
import { isWorse, type Result } from './results.ts'

/** Age after which a run no longer predicts the points of a hand-in. */
export const maxRunAgeMs: number = 10 * 60_000

/** The change of a copy after a result. `restart` includes a reset and a resume. */
export type Outdated = 'update' | 'restart'

/** `worse`: the last run has fewer points than the last hand-in. `old`: the copy may have changed unnoticed. */
export type HandInDoubt = Outdated | 'worse' | 'old'

/** Returns null for a current result. `restartedMs`: when a page last restarted a machine of the copy. */
export function outdatedBy(
  result: Result,
  { version = 0, startedMs = -Infinity }: Pick<Student, 'version' | 'startedMs'>,
  restartedMs: number
): Outdated | null {
  if (result.version !== version) return 'update'
  return result.atMs < Math.max(startedMs, restartedMs) ? 'restart' : null
}

export interface Watch {
  /** When the server started. It knows of no earlier restart, and its host may have rebooted then. */
  readonly sinceMs: number
  readonly nowMs: number
}

/** Returns the reason to ask before a hand-in; null: there is none. `outdated` is about the last of `results`. */
export function handInDoubt(
  results: readonly Result[],
  outdated: Outdated | null,
  { sinceMs, nowMs }: Watch
): HandInDoubt | null {
  if (outdated !== null) return outdated
  const last = results.at(-1)
  const handIn = results.findLast(({ kind }) => kind === 'hand-in')
  if (last === undefined || handIn === undefined) return null
  if (isWorse(last.report, handIn.report)) return 'worse'
  return last.atMs < Math.max(sinceMs, nowMs - maxRunAgeMs) ? 'old' : null
}
