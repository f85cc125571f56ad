/** Finds the copies of a class, and works on several of them at once. */
import type { Service } from '#api/contract.ts'
import type { Show, ViolinState } from '#api/results.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { listFirst } from '#core/base/list-first.ts'
import type { Student } from '#core/class/class.ts'
import { emphasis, paragraph, printJson, printLine, styled } from '#terminal/print.ts'
import { ProgressLine } from '#terminal/progress-line.ts'
import { ownMachines } from '../verbs/power.ts'

/** Copies that are worked on at once. More would only slow each other down until they time out. */
const defaultWidth = 6
/** Students that an error names. */
const maxNamed = 5

/** Returns the copy of a student; null: it does not exist. Throws ViolinError. */
export async function findCopy(service: Service, { violin }: Student): Promise<Show | null> {
  if (violin === null) return null
  return service.show({ name: violin, here: true }).catch((error: unknown) => {
    if (errorData(error).code === 'unknown-violin') return null
    throw error
  })
}

/** As {@link findCopy}, but throws ViolinError `unknown-violin` for a copy that does not exist. */
export async function getCopy(service: Service, student: Student): Promise<Show> {
  const copy = await findCopy(service, student)
  if (copy !== null) return copy
  throw new ViolinError('unknown-violin', 'the copy is missing', 'run `violin class start` again')
}

export interface CopyState {
  readonly state: ViolinState | 'paused' | 'missing'
  readonly runsOn: readonly string[]
}

export function stateOf(copy: Show | null): CopyState {
  if (copy === null) return { state: 'missing', runsOn: [] }
  const machines = ownMachines(copy)
  const isPaused = machines.length > 0 && machines.every(({ state }) => state === 'stopped')
  const runsOn = [...new Set(machines.flatMap(({ host }) => host ?? []))]
  return { state: isPaused ? 'paused' : copy.state, runsOn }
}

/** Maps items in order, with at most `width` calls pending. */
export async function inParallel<T, R>(
  items: readonly T[],
  work: (item: T) => Promise<R>,
  width: number = defaultWidth
): Promise<R[]> {
  const results: R[] = []
  const waiting = items.entries()
  const workOff = async (): Promise<void> => {
    for (const [index, item] of waiting) results[index] = await work(item)
  }
  await Promise.all(Array.from({ length: width }, workOff))
  return results
}

export interface Outcome {
  readonly id: string
  readonly copy: string
  /** Why the work on this copy failed, with a remedy; null: it succeeded. */
  readonly problem: string | null
  readonly warnings: readonly string[]
}

export type Warn = (text: string) => void

/** Works on each student's copy, and reports the progress. A failure does not stop the work on other copies. */
export async function forEachCopy(
  students: readonly Student[],
  activity: string,
  work: (student: Student, warn: Warn) => Promise<void>,
  width?: number
): Promise<Outcome[]> {
  using progress = new ProgressLine(activity)
  const print = (mark: string, text: string): void =>
    progress.report(styled(emphasis('yellow', mark, process.stderr), ' ', paragraph(text, process.stderr, 2)))
  let done = 0
  const workOn = async (student: Student): Promise<Outcome> => {
    const { id, copy } = student
    const warnings: string[] = []
    const problem = await work(student, (text) => void warnings.push(text)).then(() => null, describe)
    for (const text of warnings) print('!', `${id}: ${text}`)
    if (problem !== null) print('✘', `${id}: ${problem}`)
    progress.show(`${activity}: ${++done} of ${students.length}`)
    return { id, copy, problem, warnings }
  }
  return await inParallel(students, workOn, width)
}

function describe(error: unknown): string {
  const { message, remedy } = errorData(error)
  return `${message}; ${remedy}`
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
