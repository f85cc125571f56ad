import { readFileSync, statSync } from 'node:fs'
import { buildCommand, type Command } from '@stricli/core'
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { Student } from '#core/class/class.ts'
import { formatGrades, type Grade, lostGrades } from '#core/class/grades.ts'
import type { Check, CheckReport } from '#core/spec/check.ts'
import { print, printJson, reportLine } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { listFirst } from '#core/base/list-first.ts'
import type { Context } from '../../base/context.ts'
import { parseDuration } from '#client/base/duration.ts'
import { writeUserFile } from '#client/base/user-file.ts'
import { ownMachines } from '#client/input/names.ts'
import { type JsonFlag, jsonFlag, textFlag } from '../../base/flags.ts'
import { checksFlag, chooseStudents, classArgument, type StudentFlag, studentFlag } from './arguments.ts'
import { getCopy, stateOf } from '#class/copies.ts'
import { readCopyChecks } from '#class/exercise.ts'
import { forEachCopy, throwIfFailed } from './outcomes.ts'
import { readClass } from '#class/store.ts'

interface Flags extends JsonFlag, StudentFlag {
  readonly output?: string
  readonly checks?: string
  readonly deadline?: number
}

/** Copies that are graded at once. A failing check mostly waits for its deadline, and the daemon limits the attempts. */
const width = 64

export const grade: Command<Context> = buildCommand<Flags, [name: string], Context>({
  docs: {
    brief: 'Run the checks on all copies, and list the points',
    fullDescription:
      'Reads the checks from the file of the exercise, and runs them on all copies. A copy that is paused, starting or unreachable is not graded: its points are empty, and the exit status is 1.'
  },
  parameters: {
    flags: {
      output: textFlag('FILE', 'Write the points of each check to this CSV file'),
      ...checksFlag,
      deadline: {
        kind: 'parsed',
        parse: parseDuration,
        optional: true,
        placeholder: 'TIME',
        brief: 'Retry no check for longer than this'
      },
      ...studentFlag,
      ...jsonFlag
    },
    aliases: { o: 'output' },
    positional: { kind: 'tuple', parameters: [classArgument] }
  },
  async func({ output, checks: file, deadline, student: ids, json }, name) {
    const stored = await readClass(this.dir, name)
    const students = chooseStudents(stored, ids)
    const checks = new Map(students.map((one) => [one, readCopyChecks(stored, one, file)]))
    await this.service.about({})
    const graded = new Map<Student, Grade>()
    const gradeOne = async (student: Student): Promise<void> =>
      void graded.set(student, await gradeCopy(this.service, student, checks.get(student) ?? [], deadline))
    const outcomes = await forEachCopy(students, `grading ${name}`, gradeOne, width)
    const grades = students.map(
      (student, at) =>
        graded.get(student) ?? { student, report: null, note: `not graded: ${outcomes[at]?.problem}` }
    )
    printGrades(grades, json === true)
    // Earlier grades must survive a command for a paused class.
    if (output !== undefined && graded.size > 0) {
      assertNoGradeLost(output, grades)
      await writeUserFile(output, formatGrades(grades, stored.delimiter))
      reportLine(`wrote ${output}`)
    }
    throwIfFailed(outcomes, 'graded')
  }
})

/** Throws ViolinError `refused` if the file has points that these grades would remove. */
function assertNoGradeLost(file: string, grades: readonly Grade[]): void {
  const isFile = statSync(file, { throwIfNoEntry: false })?.isFile() === true
  const lost = isFile ? lostGrades(readFileSync(file, 'utf8'), grades) : []
  if (lost.length > 0)
    throw new ViolinError(
      'refused',
      `${file} was not replaced: it has points of ${listFirst(lost, 3)}, which this run lacks`,
      'choose another file with --output'
    )
}

/** Throws ViolinError if the copy cannot be graded. */
export async function gradeCopy(
  service: Service,
  student: Student,
  checks: readonly Check[],
  maxDeadlineMs: number | undefined,
  signal?: AbortSignal
): Promise<Grade & { readonly report: CheckReport }> {
  const copy = gradable(await getCopy(service, student))
  const report = await service.check(
    {
      violin: copy.id,
      checks,
      ...(maxDeadlineMs === undefined ? {} : { maxDeadlineMs })
    },
    signal
  )
  // The checks also fail if a host is lost meanwhile.
  const after = report.passed ? copy : gradable(await getCopy(service, student))
  const faults = ownMachines(after).flatMap(({ name, state }) =>
    state === 'running' ? [] : `${name} is ${state}`
  )
  return { student, report, note: faults.join(', ') }
}

/** Throws ViolinError `refused` if checks would fail for a reason that is not the student's work. */
function gradable(copy: Show): Show {
  if (stateOf(copy).state === 'paused')
    throw new ViolinError('refused', 'the copy is paused', 'start it with `violin class resume`')
  const absent = ownMachines(copy).find(({ state }) => !['running', 'stopped', 'failed'].includes(state))
  if (absent === undefined) return copy
  throw new ViolinError('refused', `${absent.name} is ${absent.state}`, `see \`violin show ${copy.name}\``)
}

function printGrades(grades: readonly Grade[], json: boolean): void {
  if (json)
    return printJson(
      grades.map(({ student: { id, name, copy }, report, note }) => ({ id, name, copy, report, note }))
    )
  const rows = grades.map(({ student, report }) => {
    const failed = report?.results.flatMap(({ name, status }) => (status === 'passed' ? [] : name))
    return [
      student.name,
      student.id,
      report && `${report.points}/${report.maxPoints}`,
      failed?.join(', ') || null
    ]
  })
  print(table(['name', 'id', 'points', 'not passed'], rows))
}
