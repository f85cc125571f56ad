/** What a teacher does with a class from its page. The commands of `violin class` call the same functions. */
import type { Service } from '#api/contract.ts'
import { inParallel } from '#core/async/in-parallel.ts'
import type { Class, Outcome, Student } from '#core/class/class.ts'
import { formatGrades } from '#core/class/grades.ts'
import type { ResultChoice } from '#core/class/results.ts'
import { classFolder, readClass } from '#store/classes/class-file.ts'
import { ResultFiles } from '#store/classes/result-files.ts'
import { getCopy, parallelCopies, type Warn } from './copies.ts'
import { lockClasses } from './lock.ts'
import { outcomeOf } from './outcome.ts'
import { pauseCopy, pausingOf, resumeCopy } from './pause.ts'
import { resetCopy } from './start-copy.ts'
import { storedGrade } from './stored-grade.ts'
import { readStoredVersion } from './versions.ts'

const copyTimeoutMs = 120_000
/** A command can keep the lock while it waits for an answer, and a click must not take effect much later. */
const lockTimeoutMs = 20_000

export type CopyChange = 'pause' | 'resume' | 'reset'

/** Its methods throw Error. */
export interface Management {
  /** Returns the CSV of `violin class grade --use`. */
  grades(use: ResultChoice['use']): Promise<string>
  change(change: CopyChange, students: readonly Student[]): Promise<readonly Outcome[]>
  /** Names the files that the trash would lose or could not take at a reset. */
  trashWarnings(student: Student): Promise<readonly string[]>
}

export function managementOf(service: Service, dir: string, name: string): Management {
  const workOf = async (
    change: CopyChange,
    stored: Class
  ): Promise<(student: Student, warn: Warn) => Promise<void>> => {
    if (change === 'reset') {
      const current = await readStoredVersion({ service, dir }, stored)
      return (student, warn) => resetCopy(service, current, student, copyTimeoutMs, warn)
    }
    const pausing = pausingOf({ service, dir }, stored, copyTimeoutMs)
    return (student, warn) => (change === 'pause' ? pauseCopy : resumeCopy)(pausing, student, warn)
  }
  return {
    async grades(use) {
      const { students, delimiter } = await readClass(dir, name)
      const files = new ResultFiles(classFolder(dir, name))
      const grades = await inParallel(students, parallelCopies, (student) =>
        storedGrade(files, { use }, student, () => undefined)
      )
      return formatGrades(grades, delimiter)
    },
    async change(change, chosen) {
      await using _lock = await lockClasses(dir, lockTimeoutMs)
      const stored = await readClass(dir, name)
      const students = stored.students.filter(({ id }) => chosen.some((one) => one.id === id))
      const work = await workOf(change, stored)
      return await inParallel(students, parallelCopies, (student) => outcomeOf(student, work))
    },
    async trashWarnings(student) {
      const { id } = await getCopy(service, student)
      return (await service.forecastTrash({ violin: id, only: { kind: 'kept' } })).warnings
    }
  }
}
