/** The grades of a class as a table for spreadsheets. Pure. */
import { formatCsv } from '../base/csv.ts'
import type { CheckReport } from '../spec/check.ts'
import type { Student } from './class.ts'
import type { NewResult } from './results.ts'

export interface Grade {
  readonly student: Student
  /** Null: the copy was not graded, which is not the same as no points. */
  readonly report: CheckReport | null
  /** Why it was not graded, or what a teacher should know about its points. */
  readonly note: string
  /** The result that has the report. */
  readonly result?: NewResult
}

/** Returns a row for each student, with a column for each check. Excel needs the byte-order mark to read UTF-8. */
export function formatGrades(grades: readonly Grade[], delimiter: string): string {
  const checks = [...new Set(grades.flatMap(({ report }) => report?.results.map(({ name }) => name) ?? []))]
  const rows = grades.map(({ student: { id, key, name, copy }, report, note }) => [
    key === name ? id : key,
    name,
    copy,
    report?.points ?? '',
    report?.maxPoints ?? '',
    ...checks.map((check) => report?.results.find((result) => result.name === check)?.points ?? ''),
    note
  ])
  const headings = ['id', 'name', 'copy', 'points', 'max points', ...checks, 'note']
  return `\ufeff${formatCsv([headings, ...rows], delimiter)}`
}
