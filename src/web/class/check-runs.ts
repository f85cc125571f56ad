/** Runs the checks that the pages request, in the order of the requests, and keeps the last results of each copy. */
import type { CheckRun } from '#api/pages/class-page.ts'
import type { Student } from '#core/class/class.ts'
import type { CheckReport } from '#core/spec/check.ts'
import { Refusal, type Visitor } from './guard.ts'

/** Most copies whose checks run at once. Each copy has at most one run. */
export const maxCheckRuns = 8
/** Shortest time from the end of a run to a student's next one. */
export const checkPauseMs = 3_000

export type RunChecks = (student: Student, signal: AbortSignal) => Promise<CheckReport>

interface Run extends Omit<CheckRun, 'problem'> {
  readonly failure: { readonly error: unknown } | null
  readonly endedMs: number
}

const neverRun: Run = { state: 'idle', last: null, failure: null, endedMs: -Infinity }

export class CheckRuns implements Disposable {
  readonly #check: RunChecks
  readonly #now: () => number
  readonly #runs = new Map<string, Run>()
  readonly #waiting: Student[] = []
  readonly #closed = new AbortController()
  #running = 0

  constructor(check: RunChecks, now: () => number) {
    this.#check = check
    this.#now = now
  }

  /** `describe` returns the text of an error for the reader. */
  runOf(student: Student, describe: (error: unknown) => string): CheckRun {
    const { state, last, failure } = this.#get(student)
    return { state, last, problem: failure === null ? '' : describe(failure.error) }
  }

  /** Starts a run unless the copy has one. Throws {@link Refusal} during a student's pause. */
  start(student: Student, { isTeacher }: Visitor): void {
    const run = this.#get(student)
    if (run.state !== 'idle') return
    if (!isTeacher && this.#now() - run.endedMs < checkPauseMs)
      throw new Refusal('the checks have just run', `wait ${checkPauseMs / 1_000} s between runs`)
    this.#update(student, { state: 'waiting', failure: null })
    this.#waiting.push(student)
    this.#next()
  }

  [Symbol.dispose](): void {
    this.#waiting.length = 0
    this.#closed.abort()
  }

  #next(): void {
    const student = this.#running < maxCheckRuns ? this.#waiting.shift() : undefined
    if (student !== undefined) void this.#run(student)
  }

  async #run(student: Student): Promise<void> {
    this.#running++
    this.#update(student, { state: 'running' })
    try {
      const { passed, points, maxPoints, results } = await this.#check(student, this.#closed.signal)
      const at = new Date(this.#now()).toISOString()
      this.#update(student, { last: { at, passed, points, maxPoints, results } })
    } catch (error: unknown) {
      this.#update(student, { failure: { error } })
    }
    this.#update(student, { state: 'idle', endedMs: this.#now() })
    this.#running--
    this.#next()
  }

  #get(student: Student): Run {
    return this.#runs.get(keyOf(student)) ?? neverRun
  }

  #update(student: Student, change: Partial<Run>): void {
    this.#runs.set(keyOf(student), { ...this.#get(student), ...change })
  }
}

/** Results belong to one copy of one student, so those of a replaced copy are not displayed. */
function keyOf({ violin, key }: Student): string {
  return `${violin} ${key}`
}
