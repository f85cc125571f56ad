/** Messages between the pages of a class and `violin class serve`. They name a copy by the id of its student. */
import type { CheckReport } from '#core/spec/check.ts'
import type { Trace } from '#core/trace/result.ts'
import type { Show, Stats, ViolinState } from '../results.ts'

/** The body of `POST /class/ROUTE`. All routes but `visit`, `progress` and `checkAll` need `student`. */
export interface ClassRequest {
  readonly student?: string
  /** The machine of `losses` and `restart`, and the sender of `trace`. */
  readonly entity?: string
  /** The target of `trace`: a machine, `MACHINE:NIC`, or an address. */
  readonly to?: string
  readonly ipv6?: boolean
  /** The hand-in of `work`. */
  readonly number?: number
}

export interface ClassAnswers {
  readonly visit: Visit
  readonly copy: CopyView
  /** Starts the checks of a copy. */
  readonly check: CheckRun
  /** Queues a hand-in. It is stored when `copy` lists one with this time. */
  readonly handIn: Pick<HandIn, 'at'>
  readonly work: Work
  /** Markdown; empty: the exercise has no task. */
  readonly task: { readonly version: number; readonly text: string }
  /** What a restart would lose, apart from running programs. */
  readonly losses: readonly string[]
  readonly restart: null
  readonly trace: Trace
  readonly progress: readonly ProgressRow[]
  readonly checkAll: readonly ProgressRow[]
}

/** What a link opens. */
export interface Visit {
  readonly class: string
  /** Null: the link is the teacher's. */
  readonly student: string | null
  /** ISO 8601. */
  readonly expiresAt: string
}

export interface CopyView {
  readonly name: string
  /** Without anything about hosts and owners; null: the copy does not exist now. */
  readonly show: Show | null
  readonly stats: Stats | null
  readonly run: CheckRun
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
  /** Why the last run did not complete; empty: it did. */
  readonly problem: string
  /** A hand-in is accepted, but not stored yet. */
  readonly isHandingIn: boolean
  /** Why the last hand-in was not stored; empty: it was. */
  readonly handInProblem: string
}

export interface ProgressRow {
  readonly student: string
  readonly name: string
  readonly state: ViolinState | 'missing'
  readonly entities: number
  readonly running: number
  readonly hasLink: boolean
  /** Number of consoles that the student has open. */
  readonly consoles: number
  /** Null: the student has handed in nothing. */
  readonly handIns: { readonly count: number; readonly last: HandIn } | null
  readonly run: CheckRun
}
