/** Queues the runs of checks and the hand-ins that the pages request. Hand-ins go first. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { CheckRun, Failure } from '#api/pages/class-page.ts'
import { PausedError } from '#class/copies.ts'
import type { RunRequest } from '#class/coursework.ts'
import type { Student } from '#core/class/class.ts'
import { Refusal, type Visitor } from './guard.ts'

/** Most copies whose checks run at once. Each copy has at most one run. */
export const maxCheckRuns = 8
/** The same with hand-ins. Work that a student does while one waits would count for its earlier time. */
const maxHandInRuns = 64
/** Most hand-ins of one copy that are accepted, but not stored. */
export const maxOpenHandIns = 4
/** Shortest time from the end of a run to a student's next check, and between two hand-ins. */
export const checkPauseMs = 3_000
/** Time for which a server that ends still completes accepted hand-ins. */
const handInGraceMs = 20_000

type Kind = RunRequest['kind']
type Run = (student: Student, request: RunRequest, signal: AbortSignal) => Promise<unknown>

interface Job {
  readonly student: Student
  readonly request: RunRequest
  readonly ended: PromiseWithResolvers<void>
  state: 'waiting' | 'running'
}

interface Past {
  endedMs: number
  /** A hand-in has just ended, so the next one waits. */
  isPausing: boolean
  restartedMs: number
  readonly failures: Map<Kind, { readonly atMs: number; readonly error: unknown }>
  /** The times of the hand-ins that are open or stored, by the id of their request. */
  readonly accepted: Map<string, number>
}

export class CheckRuns implements AsyncDisposable {
  readonly startedMs: number
  readonly #run: Run
  readonly #now: () => number
  readonly #pasts = new Map<string, Past>()
  readonly #closed = { check: new AbortController(), 'hand-in': new AbortController() }
  /** In the order of the requests. A copy has at most one running job, and one waiting check. */
  #jobs: Job[] = []

  constructor(run: Run, now: () => number) {
    this.#run = run
    this.#now = now
    this.startedMs = now()
  }

  /** `describe` returns the text of an error for the reader. */
  runOf(student: Student, describe: (error: unknown) => string): Omit<CheckRun, 'last' | 'outdated'> {
    const jobs = this.#jobsOf(student)
    const { failures } = this.#pastOf(student)
    const failureOf = (kind: Kind): Failure | null => {
      const failure = failures.get(kind)
      return failure ? { at: new Date(failure.atMs).toISOString(), cause: describe(failure.error) } : null
    }
    return {
      state: (jobs.find(isRunning) ?? jobs[0])?.state ?? 'idle',
      failure: failureOf('check'),
      isHandingIn: this.isHandingIn(student),
      handInFailure: failureOf('hand-in')
    }
  }

  isHandingIn(student: Student): boolean {
    return this.#jobsOf(student).some(isHandIn)
  }

  /** Resolves when the accepted hand-ins of a copy have ended. */
  async untilHandedIn(student: Student): Promise<void> {
    await Promise.all(
      this.#jobsOf(student)
        .filter(isHandIn)
        .map(({ ended }) => ended.promise)
    )
  }

  /** Records that a machine of the copy restarts, which outdates the runs so far. */
  noteRestart(student: Student): void {
    this.#pastOf(student).restartedMs = this.#now()
  }

  restartedMsOf(student: Student): number {
    return this.#pastOf(student).restartedMs
  }

  /** Starts a run unless the copy has one. Throws {@link Refusal} during a student's pause. */
  start(student: Student, { isTeacher }: Visitor): void {
    if (this.#jobsOf(student).length > 0) return
    if (!isTeacher && this.#now() - this.#pastOf(student).endedMs < checkPauseMs)
      throw new Refusal('the checks have just run', `wait ${checkPauseMs / 1_000} s between runs`)
    this.#add(student, { kind: 'check', atMs: this.#now() })
  }

  /** Queues a hand-in unless its request was accepted before, and returns its time. Throws {@link Refusal}. */
  handIn(student: Student, atMs: number, requestId: string): number {
    const { accepted } = this.#pastOf(student)
    const earlierMs = accepted.get(requestId)
    if (earlierMs !== undefined) return earlierMs
    if (this.#jobsOf(student).filter(isHandIn).length >= maxOpenHandIns)
      throw new Refusal(`${maxOpenHandIns} hand-ins of this copy are in progress`, 'wait until one is stored')
    if (requestId !== '') accepted.set(requestId, atMs)
    this.#add(student, { kind: 'hand-in', atMs, ...(requestId !== '' && { requestId }) })
    return atMs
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

  #add(student: Student, request: RunRequest): void {
    this.#pastOf(student).failures.delete(request.kind)
    this.#jobs.push({ student, request, state: 'waiting', ended: Promise.withResolvers() })
    this.#next()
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
    const { student, request } = job
    const { kind, atMs, requestId = '' } = request
    const past = this.#pastOf(student)
    job.state = 'running'
    try {
      await this.#run(student, request, this.#closed[kind].signal)
      past.failures.delete(kind)
      past.failures.delete('check')
    } catch (error: unknown) {
      past.accepted.delete(requestId)
      // The pages show a pause for as long as it lasts.
      if (isHandIn(job) || !(error instanceof PausedError)) past.failures.set(kind, { atMs, error })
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
      restartedMs: -Infinity,
      failures: new Map(),
      accepted: new Map()
    }))
  }
}

function isRunning({ state }: Job): boolean {
  return state === 'running'
}

function isHandIn({ request }: Job): boolean {
  return request.kind === 'hand-in'
}
