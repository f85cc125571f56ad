/** Queues the runs of checks and the hand-ins that the pages request. Hand-ins go first. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { CheckRun } from '#api/pages/class-page.ts'
import type { Student } from '#core/class/class.ts'
import { Refusal, type Visitor } from './guard.ts'

/** Most copies whose checks run at once. Each copy has at most one run. */
export const maxCheckRuns = 8
/** The same with hand-ins. Work that a student does while one waits would count for its earlier time. */
const maxHandInRuns = 64
/** Shortest time from the end of a run to a student's next check, and between two hand-ins. */
export const checkPauseMs = 3_000
/** Time for which a server that ends still completes accepted hand-ins. */
const handInGraceMs = 20_000

type Kind = 'check' | 'hand-in'
type Run = (student: Student, kind: Kind, signal: AbortSignal, atMs: number) => Promise<unknown>

interface Job {
  readonly student: Student
  readonly kind: Kind
  /** Time of the request. */
  readonly atMs: number
  readonly ended: PromiseWithResolvers<void>
  state: 'waiting' | 'running'
}

interface Past {
  endedMs: number
  /** A hand-in has just ended, so the next one waits. */
  isPausing: boolean
  readonly failures: Map<Kind, unknown>
}

export class CheckRuns implements AsyncDisposable {
  readonly #run: Run
  readonly #now: () => number
  readonly #pasts = new Map<string, Past>()
  readonly #closed = { check: new AbortController(), 'hand-in': new AbortController() }
  /** In the order of the requests. A copy has at most one running job, and one waiting job of each kind. */
  #jobs: Job[] = []

  constructor(run: Run, now: () => number) {
    this.#run = run
    this.#now = now
  }

  /** `describe` returns the text of an error for the reader. */
  runOf(student: Student, describe: (error: unknown) => string): Omit<CheckRun, 'last'> {
    const jobs = this.#jobsOf(student)
    const { failures } = this.#pastOf(student)
    const problemOf = (kind: Kind): string => (failures.has(kind) ? describe(failures.get(kind)) : '')
    return {
      state: (jobs.find(isRunning) ?? jobs[0])?.state ?? 'idle',
      problem: problemOf('check'),
      isHandingIn: this.isHandingIn(student),
      handInProblem: problemOf('hand-in')
    }
  }

  isHandingIn(student: Student): boolean {
    return this.#jobsOf(student).some(isHandIn)
  }

  /** Starts a run unless the copy has one. Throws {@link Refusal} during a student's pause. */
  start(student: Student, { isTeacher }: Visitor): void {
    if (this.#jobsOf(student).length > 0) return
    if (!isTeacher && this.#now() - this.#pastOf(student).endedMs < checkPauseMs)
      throw new Refusal('the checks have just run', `wait ${checkPauseMs / 1_000} s between runs`)
    this.#add(student, 'check')
  }

  /** Queues a hand-in, and returns its time. One that has not begun serves both requests, with the earlier time. */
  handIn(student: Student): number {
    const waiting = this.#jobsOf(student).find((job) => isHandIn(job) && !isRunning(job))
    return (waiting ?? this.#add(student, 'hand-in')).atMs
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#jobs = this.#jobs.filter(isHandIn)
    this.#closed.check.abort()
    this.#next()
    await Promise.race([
      Promise.all(this.#jobs.map(({ ended }) => ended.promise)),
      sleep(handInGraceMs, null, { signal: this.#closed['hand-in'].signal })
    ])
    this.#jobs = []
    this.#closed['hand-in'].abort()
  }

  #add(student: Student, kind: Kind): Job {
    const job: Job = { student, kind, atMs: this.#now(), state: 'waiting', ended: Promise.withResolvers() }
    this.#pastOf(student).failures.delete(kind)
    this.#jobs.push(job)
    this.#next()
    return job
  }

  #next(): void {
    const busy = new Set(this.#jobs.filter(isRunning).map(({ student }) => student.key))
    if (busy.size >= maxHandInRuns) return
    const ready = this.#jobs.filter(
      (job) => !busy.has(job.student.key) && !(isHandIn(job) && this.#pastOf(job.student).isPausing)
    )
    const job = ready.find(isHandIn) ?? (busy.size < maxCheckRuns ? ready[0] : undefined)
    if (job === undefined) return
    void this.#perform(job)
    this.#next()
  }

  async #perform(job: Job): Promise<void> {
    const { student, kind, atMs } = job
    const past = this.#pastOf(student)
    job.state = 'running'
    try {
      await this.#run(student, kind, this.#closed[kind].signal, atMs)
      past.failures.delete(kind)
      past.failures.delete('check')
    } catch (error: unknown) {
      past.failures.set(kind, error)
    }
    past.endedMs = this.#now()
    if (isHandIn(job)) void this.#pause(past)
    this.#jobs = this.#jobs.filter((other) => other !== job)
    job.ended.resolve()
    this.#next()
  }

  async #pause(past: Past): Promise<void> {
    past.isPausing = true
    await sleep(checkPauseMs, null, { ref: false })
    past.isPausing = false
    this.#next()
  }

  #jobsOf({ key }: Student): Job[] {
    return this.#jobs.filter(({ student }) => student.key === key)
  }

  #pastOf({ key }: Student): Past {
    return this.#pasts.getOrInsertComputed(key, () => ({
      endedMs: -Infinity,
      isPausing: false,
      failures: new Map()
    }))
  }
}

function isRunning({ state }: Job): boolean {
  return state === 'running'
}

function isHandIn({ kind }: Job): boolean {
  return kind === 'hand-in'
}
