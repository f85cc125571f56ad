/** Compares new grades with a table that an earlier command wrote. */
import type { Grade } from '#core/class/grades.ts'
import { splitCsv } from '#topology/csv.ts'

/** Returns the copies that have points in an earlier table, and fewer or none in `grades`. */
export function lostGrades(earlier: string, grades: readonly Grade[]): string[] {
  const graded = new Map(grades.map(({ student, report }) => [student.copy, report?.points]))
  const delimiter = /^\ufeff?id([,;\t])name\1copy\1points\1/.exec(earlier)?.[1]
  if (delimiter === undefined) return []
  const [, ...rows] = splitCsv(earlier, delimiter)
  return rows.flatMap(({ cells: [, , copy = '', points = ''] }) =>
    points === '' || (graded.get(copy) ?? -1) >= Number(points.replace(',', '.')) ? [] : copy
  )
}
