import { errorData } from '#core/base/errors.ts'
import type { Outcome, Student } from '#core/class/class.ts'
import type { Warn } from './copies.ts'

/** Works on a student's copy, and returns its failure instead of throwing it. */
export async function outcomeOf(
  student: Student,
  work: (student: Student, warn: Warn) => Promise<void>
): Promise<Outcome> {
  const warnings: string[] = []
  const problem = await work(student, (text) => void warnings.push(text)).then(() => null, describe)
  return { id: student.id, copy: student.copy, problem, warnings }
}

function describe(error: unknown): string {
  const { message, remedy } = errorData(error)
  return `${message}; ${remedy}`
}
