/** The stored results of a student, and the choice of the one that counts. Pure. */
import type { CheckReport } from '../spec/check.ts'

/** `check`: a run from a page. `grade`: a run by a command of the teacher, which students do not see. */
export const resultKinds = ['check', 'hand-in', 'grade'] as const
export type ResultKind = (typeof resultKinds)[number]

/** Stored size of all classes of a host. A recovery file must hold them. */
export const maxClassesBytes: number = 128 * 2 ** 20
/** The part of it that only hand-ins can use. */
export const handInReserveBytes: number = 16 * 2 ** 20
/** Stored size of the results of one kind and student, so that nobody can take the room of the others. */
export const maxStudentBytes: number = 2 * 2 ** 20

export interface NewResult {
  readonly kind: ResultKind
  /** When it was requested. */
  readonly atMs: number
  /** Of the exercise in the copy. */
  readonly version: number
  readonly report: CheckReport
  /** What a reader should know about its points or its configurations; empty: nothing. */
  readonly note: string
  /** The file of its checks; absent: they are those of the version. */
  readonly checks?: string
  /** The page's id for the request of a hand-in. A request that is sent again has the same id. */
  readonly requestId?: string
}

export interface Result extends NewResult {
  /** Counts the results of a student from 1. */
  readonly number: number
  /** When its measurement ended. Work until then can be in it. Absent: unknown. */
  readonly endedMs?: number
}

/** A configuration in a copy. Its path begins with the name of the machine. */
export interface WorkFile {
  readonly path: string
  readonly data: Uint8Array
}

export interface ResultChoice {
  readonly use: 'best' | 'last'
  /** Later results do not count. */
  readonly beforeMs?: number | undefined
  readonly checks?: string | undefined
}

/**
 * Returns the result that counts, of those in the order of their numbers. `last` is the last hand-in. Without one it is the
 * best run, because the last run may have followed a reboot. Versions can differ in their points, so shares are compared.
 */
export function chooseResult(
  all: readonly Result[],
  { use, beforeMs = Infinity, checks }: ResultChoice
): Result | null {
  const results = all.filter((one) => one.atMs < beforeMs && one.checks === checks)
  const isHandIn = ({ kind }: Result): boolean => kind === 'hand-in'
  const ranked = results.toSorted(
    (a, b) =>
      shareOf(a.report) - shareOf(b.report) ||
      a.report.points - b.report.points ||
      Number(isHandIn(a)) - Number(isHandIn(b))
  )
  return (use === 'last' ? results.findLast(isHandIn) : undefined) ?? ranked.at(-1) ?? null
}

/**
 * Returns a warning if the measurement of a result ended after the deadline; null: it did not. The result still counts,
 * because a queue or the retries of a failing check also delay an honest hand-in.
 */
export function overtimeWarning(result: Result, all: readonly Result[], choice: ResultChoice): string | null {
  const overtimeMs = ({ atMs, endedMs = atMs }: Result): number => endedMs - (choice.beforeMs ?? Infinity)
  if (overtimeMs(result) <= 0) return null
  const inTime = chooseResult(
    all.filter((one) => overtimeMs(one) <= 0),
    choice
  )
  const points = inTime === null ? 'no result' : pointsText(inTime.report)
  return `measured until ${Math.ceil(overtimeMs(result) / 1_000)} s after the deadline (${points} in time)`
}

export function isWorse(report: CheckReport, other: CheckReport): boolean {
  return report.points < other.points || shareOf(report) < shareOf(other)
}

export function pointsText({ points, maxPoints }: CheckReport): string {
  return `${points}/${maxPoints}`
}

function shareOf({ points, maxPoints }: CheckReport): number {
  return maxPoints === 0 ? 0 : points / maxPoints
}
