/** Works on several copies of a class at once, and prints the outcomes. */
import { ViolinError } from '#core/base/errors.ts'
import { listFirst } from '#core/base/list-first.ts'
import type { Outcome, Student } from '#core/class/class.ts'
import { inParallel } from '#core/async/in-parallel.ts'
import { emphasis, paragraph, printJson, printLine, styled } from '#terminal/print.ts'
import { ProgressLine } from '#terminal/progress-line.ts'
import { parallelCopies, type Warn } from '#class/copies.ts'
import { outcomeOf } from '#class/outcome.ts'

/** Students that an error names. */
const maxNamed = 5

/** Works on each student's copy, and reports the progress. A failure does not stop the work on other copies. */
export async function forEachCopy(
  students: readonly Student[],
  activity: string,
  work: (student: Student, warn: Warn) => Promise<void>,
  width: number = parallelCopies
): Promise<Outcome[]> {
  using progress = new ProgressLine(activity)
  const print = (mark: string, text: string): void =>
    progress.report(styled(emphasis('yellow', mark, process.stderr), ' ', paragraph(text, process.stderr, 2)))
  let done = 0
  const workOn = async (student: Student): Promise<Outcome> => {
    const outcome = await outcomeOf(student, work)
    const { id, problem, warnings } = outcome
    for (const text of warnings) print('!', `${id}: ${text}`)
    if (problem !== null) print('✘', `${id}: ${problem}`)
    progress.show(`${activity}: ${++done} of ${students.length}`)
    return outcome
  }
  return await inParallel(students, width, workOn)
}

/** Prints how many copies are `result`, such as `paused`. Throws ViolinError `refused` if the work on one has failed. */
export function reportOutcomes(
  name: string,
  outcomes: readonly Outcome[],
  result: string,
  json = false
): void {
  const good = outcomes.filter(({ problem }) => problem === null).length
  if (json) printJson(outcomes)
  else printLine(`${name}: ${good === 1 ? '1 copy is' : `${good} copies are`} ${result}`)
  throwIfFailed(outcomes, result)
}

/** Throws ViolinError `refused` if the work on a copy has failed. */
export function throwIfFailed(outcomes: readonly Outcome[], result: string): void {
  const failed = outcomes.flatMap(({ id, problem }) => (problem === null ? [] : id))
  if (failed.length > 0)
    throw new ViolinError(
      'refused',
      `not ${result}: ${listFirst(failed, maxNamed)}`,
      'see the reasons above, then repeat the command'
    )
}
