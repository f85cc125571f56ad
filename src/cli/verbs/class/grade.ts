import { readFileSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import type { Warn } from '#class/copies.ts'
import { checksOfFile, readCopyChecks } from '#class/exercise.ts'
import { lostGrades } from '#class/lost-grades.ts'
import { measureCopy } from '#class/measure.ts'
import { describeResult, storedGrade } from '#class/stored-grade.ts'
import { CopyVersions } from '#class/versions.ts'
import { parseDuration } from '#client/base/duration.ts'
import { writeUserFile } from '#client/base/user-file.ts'
import { reportFileNote } from '#client/input/file-notes.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { listFirst } from '#core/base/list-first.ts'
import type { Class, Student } from '#core/class/class.ts'
import { formatGrades, type Grade } from '#core/class/grades.ts'
import { chooseResult, isWorse, pointsText, type ResultChoice } from '#core/class/results.ts'
import type { Check } from '#core/spec/check.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import { classFolder, readClass } from '#store/classes/class-file.ts'
import { assertWorkReturned } from '#class/update/unfinished.ts'
import { ResultFiles } from '#store/classes/result-files.ts'
import { print, printJson, reportLine } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { type Command, defineCommand, type FlagsOf } from '../../base/command.ts'
import type { Context } from '../../base/context.ts'
import { jsonFlag, parsedFlag, textFlag } from '../../base/flags.ts'
import { checksFlag, choiceFlags, choiceOf, chooseStudents, classArgument, studentFlag } from './arguments.ts'
import { forEachCopy, throwIfFailed } from './outcomes.ts'

const gradeFlags = {
  output: textFlag('FILE', 'Write the points of each check to this CSV file'),
  ...choiceFlags,
  ...checksFlag,
  deadline: parsedFlag('TIME', 'Retry no check for longer than this', retryTime),
  ...studentFlag,
  ...jsonFlag
}
type Flags = FlagsOf<typeof gradeFlags>

/** Throws ViolinError if the copy cannot be graded. */
type Grader = (student: Student, warn: Warn) => Promise<Grade>

/** Copies that are graded at once. A failing check mostly waits for its deadline, and the daemon limits the attempts. */
const width = 64

export const grade: Command = defineCommand({
  docs: {
    brief: 'List the points of all students',
    fullDescription:
      'Runs on each copy the checks of its version, stores the result, and names students who had more points before. A copy that is paused, starting or unreachable is not graded: its points are empty, and the exit status is 1. With --use or --before, it lists stored results instead.'
  },
  flags: gradeFlags,
  aliases: { o: 'output' },
  positional: [classArgument],
  async func(flags, name) {
    const { output, checks, json } = flags
    const stored = await readClass(this.dir, name)
    const students = chooseStudents(stored, flags.student)
    const choice = choiceOf(flags)
    const gradeOne =
      choice === null
        ? await measuring(this, stored, students, flags)
        : fromResults(classFolder(this.dir, name), { ...choice, checks: checks && resolve(checks) })
    const graded = new Map<Student, Grade>()
    const outcomes = await forEachCopy(
      students,
      `grading ${name}`,
      async (student, warn) => void graded.set(student, await gradeOne(student, warn)),
      width
    )
    const grades = students.map(
      (student, at) =>
        graded.get(student) ?? { student, report: null, note: `not graded: ${outcomes[at]?.problem}` }
    )
    printGrades(grades, json === true)
    // Earlier grades must survive a command for a paused class.
    if (output !== undefined && graded.size > 0) {
      assertNoGradeLost(output, grades, choice)
      await writeUserFile(output, formatGrades(grades, stored.delimiter))
      reportLine(`wrote ${output}`)
    }
    throwIfFailed(outcomes, 'graded')
  }
})

function retryTime(text: string): number {
  if (/^\d{4}-/.test(text)) throw new Error('this flag limits retries; for a date, use --before')
  return parseDuration(text)
}

function fromResults(folder: string, choice: ResultChoice): Grader {
  const files = new ResultFiles(folder)
  return (student, warn) => storedGrade(files, choice, student, warn)
}

async function measuring(
  { service, dir }: Context,
  stored: Class,
  students: readonly Student[],
  flags: Flags
): Promise<Grader> {
  const { name } = stored
  const named = new Map(
    students.map((one) => [one, flags.checks && readCopyChecks(stored, one, flags.checks)])
  )
  const origin = flags.checks === undefined ? {} : { checks: resolve(flags.checks) }
  await service.about({})
  const files = new ResultFiles(classFolder(dir, name))
  const versions = new CopyVersions(service, classFolder(dir, name))
  const checks = new Map<Student, readonly Check[]>()
  for (const one of students) checks.set(one, named.get(one) || (await ownChecks(versions, stored, one)))
  return async (student, warn) => {
    await assertWorkReturned(dir, name, student)
    const measured = await measureCopy(service, student, {
      kind: 'grade',
      atMs: Date.now(),
      withWork: false,
      checks: checks.get(student) ?? [],
      maxDeadlineMs: flags.deadline
    })
    const result = { ...measured.result, ...origin }
    const { report, note } = result
    const best = chooseResult(await files.list(student.id), { use: 'best', ...origin })
    await service
      .addClassResult({ name, ...measured, result })
      .catch((error: unknown) => warn(`the result is not stored: ${errorData(error).message}`))
    if (best === null || !isWorse(report, best.report)) return { student, report, note, result }
    const drop = `${pointsText(report)} now, but ${pointsText(best.report)} in the ${describeResult(best)}`
    warn(`${drop}; see --use best`)
    return { student, report, note: note === '' ? drop : `${note}; ${drop}`, result }
  }
}

/** Returns the checks of a copy's version. Throws ViolinError if it has none. */
async function ownChecks(versions: CopyVersions, stored: Class, student: Student): Promise<readonly Check[]> {
  const own = await versions.checksOf(stored, student).catch((error: unknown) => {
    if (errorData(error).code === 'unknown-violin') return null
    throw error
  })
  // The missing copy is reported when it is measured.
  if (own === null) return []
  if (own.length === 0) return readCopyChecks(stored, student)
  if (!isDeepEqual(own, checksOfFile(stored, student) ?? own))
    reportFileNote(`some copies keep their earlier checks until: violin class update ${stored.name}`)
  return own
}

/** Throws ViolinError `refused` if the file has points that these grades would remove or lower. */
function assertNoGradeLost(file: string, grades: readonly Grade[], choice: ResultChoice | null): void {
  const isFile = statSync(file, { throwIfNoEntry: false })?.isFile() === true
  const lost = isFile ? lostGrades(readFileSync(file, 'utf8'), grades) : []
  if (lost.length > 0)
    throw new ViolinError(
      'refused',
      `${file} was not replaced: it has points of ${listFirst(lost, 3)}, which this run lacks`,
      `${choice === null ? 'add --use best, or ' : ''}choose another file with --output`
    )
}

function printGrades(grades: readonly Grade[], json: boolean): void {
  if (json)
    return printJson(
      grades.map(({ student: { id, name, copy }, report, note, result }) => ({
        id,
        name,
        copy,
        report,
        note,
        ...(result && { kind: result.kind, at: new Date(result.atMs).toISOString(), version: result.version })
      }))
    )
  const rows = grades.map(({ student, report }) => {
    const failed = report?.results.flatMap(({ name, status }) => (status === 'passed' ? [] : name))
    return [student.name, student.id, report && pointsText(report), failed?.join(', ') || null]
  })
  print(table(['name', 'id', 'points', 'not passed'], rows))
}
