/** Grades a student by stored results. */
import { formatMoment } from '#client/base/moment.ts'
import type { Student } from '#core/class/class.ts'
import type { Grade } from '#core/class/grades.ts'
import {
  chooseResult,
  overtimeWarning,
  pointsText,
  type Result,
  type ResultChoice
} from '#core/class/results.ts'
import type { ResultFiles } from '#store/classes/result-files.ts'
import type { Warn } from './copies.ts'

/** The note of the grade repeats the warnings. Throws ViolinError `store-damaged`. */
export async function storedGrade(
  files: ResultFiles,
  choice: ResultChoice,
  student: Student,
  warn: Warn
): Promise<Grade> {
  const results = await files.list(student.id)
  const result = chooseResult(results, choice)
  const late = results.findLast(
    ({ kind, atMs }) => kind === 'hand-in' && atMs >= (choice.beforeMs ?? Infinity)
  )
  const overtime = result && overtimeWarning(result, results, choice)
  const remarks = [
    ...(result === null ? ['no result'] : []),
    ...(result !== null && choice.use === 'last' && result.kind !== 'hand-in'
      ? ['no hand-in, so the best run counts']
      : []),
    ...(overtime === null ? [] : [overtime]),
    ...(late === undefined ? [] : [`late: ${pointsText(late.report)} at ${formatMoment(late.atMs)}`])
  ]
  for (const remark of remarks) warn(remark)
  const note = [result && describeResult(result), result?.note, ...remarks].filter(Boolean).join('; ')
  return { student, report: result?.report ?? null, note, ...(result && { result }) }
}

export function describeResult({ kind, atMs, version }: Result): string {
  return `${kind === 'hand-in' ? kind : 'run'} of ${formatMoment(atMs)} (version ${version})`
}
