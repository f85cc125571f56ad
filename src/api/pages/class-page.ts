/** Messages between the pages of a class and `violin class serve`. They name a copy by the id of its student. */
import type { Outcome } from '#core/class/class.ts'
import type { HandInDoubt, Outdated } from '#core/class/outdated.ts'
import type { ResultChoice } from '#core/class/results.ts'
import type { Task } from '#core/class/task-files.ts'
import type { CheckReport } from '#core/spec/check.ts'
import type { Trace } from '#core/trace/result.ts'
import type { Show, Stats, ViolinState } from '../results.ts'

/** The body of `POST /class/ROUTE`. Each route about one copy needs `student`. */
export interface ClassRequest {
  readonly student?: string
  /** The machine of a restart or a reset, and the sender of `trace`. */
  readonly entity?: string
  /** The target of `trace`: a machine, `MACHINE:NIC`, or an address. */
  readonly to?: string
  readonly ipv6?: boolean
  /** The hand-in of `work`. */
  readonly number?: number
  /** A random id for `handIn`. Requests with the same id are stored once. */
  readonly requestId?: string
  /** The result that counts in `grades`. */
  readonly use?: ResultChoice['use']
}

export interface ClassAnswers {
  readonly visit: Visit
  readonly copy: CopyView
  /** Starts the checks of a copy. */
  readonly check: CheckRun
  /** Queues a hand-in. It is stored when `copy` lists one with this time. */
  readonly handIn: Pick<HandIn, 'at'>
  readonly work: Work
  readonly task: Task & { readonly version: number }
  /** What a restart would lose, apart from running programs. */
  readonly losses: readonly string[]
  readonly restart: null
  /** The same for a reset of one machine, which also loses the files that this list does not name. */
  readonly resetLosses: readonly string[]
  readonly resetMachine: null
  readonly trace: Trace
  readonly progress: readonly ProgressRow[]
  readonly checkAll: readonly ProgressRow[]
  /** CSV. */
  readonly grades: string
  readonly pause: readonly Outcome[]
  readonly resume: readonly Outcome[]
  readonly pauseAll: readonly Outcome[]
  readonly resumeAll: readonly Outcome[]
  /** What the trash would lose or could not take at `resetCopy`. */
  readonly trashWarnings: readonly string[]
  readonly resetCopy: readonly Outcome[]
}

/** What a link opens. */
export interface Visit {
  readonly class: string
  /** Null: the link is the teacher's. */
  readonly student: string | null
  /** The link downloads grades, and pauses and resets copies. */
  readonly canManage: boolean
  /** ISO 8601. */
  readonly expiresAt: string
}

export interface CopyView {
  readonly name: string
  /** Without anything about hosts and owners; null: the copy does not exist now. */
  readonly show: Show | null
  readonly stats: Stats | null
  /** Of the exercise in the copy. */
  readonly version: number
  readonly run: CheckRun
  /** The reason to ask before a hand-in; null: there is none. */
  readonly doubt: HandInDoubt | null
  /** Oldest first. */
  readonly handIns: readonly HandIn[]
}

export interface HandIn extends Pick<CheckReport, 'passed' | 'points' | 'maxPoints'> {
  /** Identifies it among all stored runs of its student. */
  readonly number: number
  /** Time of the request, ISO 8601. */
  readonly at: string
  /** Version of the exercise. */
  readonly version: number
  readonly requestId?: string
}

export interface StoredRun extends HandIn, Pick<CheckReport, 'results'> {
  readonly note: string
}

/** A hand-in with its configurations. A path begins with the machine. */
export interface Work extends StoredRun {
  readonly files: readonly { readonly path: string; readonly text: string }[]
}

export interface CheckRun {
  readonly state: 'idle' | 'waiting' | 'running'
  /** The last stored run or hand-in; null: there is none. */
  readonly last: StoredRun | null
  /** The change of the copy after `last`; null: none is known. */
  readonly outdated: Outdated | null
  /** Null: the last run completed. */
  readonly failure: Failure | null
  /** A hand-in is accepted, but not stored yet. */
  readonly isHandingIn: boolean
  /** Null: the last hand-in was stored. */
  readonly handInFailure: Failure | null
}

export interface Failure {
  /** Time of the request, ISO 8601. */
  readonly at: string
  readonly cause: string
}

export interface ProgressRow {
  readonly student: string
  readonly name: string
  readonly state: ViolinState | 'paused' | 'missing'
  readonly entities: number
  readonly running: number
  readonly hasLink: boolean
  /** Number of consoles that the student has open. */
  readonly consoles: number
  /** Null: the student has handed in nothing. */
  readonly handIns: { readonly count: number; readonly last: HandIn } | null
  readonly run: CheckRun
}
