/** Messages between the pages of a class and `violin class serve`. They name a copy by the id of its student. */
import type { CheckReport } from '#core/spec/check.ts'
import type { Show, Stats, ViolinState } from '../results.ts'

/** The answers to `POST /class/ROUTE`. `copy` and `check` take `{ student }`, the others `{}`. */
export interface ClassAnswers {
  readonly visit: Visit
  readonly copy: CopyView
  /** Starts the checks of a copy. */
  readonly check: CheckRun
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
}

export interface CheckRun {
  readonly state: 'idle' | 'waiting' | 'running'
  /** The last complete run, with its end in ISO 8601; null: there was none since the server started. */
  readonly last: (Omit<CheckReport, 'violin'> & { readonly at: string }) | null
  /** Why the last run did not complete; empty: it did. */
  readonly problem: string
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
  readonly run: CheckRun
}
