/** Counts the results of labs. */
import { type Cause, causesOf, imageCauses, isWarning } from './causes.ts'
import type { LabResult } from './run.ts'

/** Returns whether a lab did not run, or differs from its files without a note. */
export function isWrong({ failure, differences }: LabResult): boolean {
  return failure !== null || differences.some(({ note }) => note === null)
}

/** Returns the number of labs by outcome, and by cause of their notes and warnings. A lab can have several causes. */
export function summaryOf(results: readonly LabResult[]): Record<string, number> {
  const causes = results
    .filter((result) => !isWrong(result))
    .map((result) => new Set(causesOf(result).values()))
  const only = (...allowed: readonly Cause[]): number =>
    causes.filter((own) => [...own].every((cause) => allowed.includes(cause))).length
  const withoutNotes = results.filter(
    (result) =>
      !isWrong(result) &&
      [...causesOf(result)].every(([text, cause]) => imageCauses.includes(cause) || isWarning(text, cause))
  )
  const byCause = Map.groupBy(
    causes.flatMap((own) => [...own]),
    (cause) => cause
  )
  return {
    labs: results.length,
    'did not run': results.filter(({ failure }) => failure !== null).length,
    'differ without a note': results.filter((result) => result.failure === null && isWrong(result)).length,
    'no note beyond their image, any warnings': withoutNotes.length,
    'no note or warning beyond their image': only(...imageCauses),
    '  and none about a missing program': only('image'),
    'also with what follows from a missing one': only(...imageCauses, 'follows from a missing program'),
    'ran as virtual machines': results.filter(({ driver }) => driver === 'uml').length,
    ...Object.fromEntries(
      [...byCause]
        .toSorted(([, a], [, b]) => b.length - a.length)
        .map(([cause, all]) => [`cause: ${cause}`, all.length])
    )
  }
}
