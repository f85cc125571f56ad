/** Turns the verdicts of checks into results and points. */
import { printable } from '../base/printable.ts'
import type { Check, CheckReport, CheckResult } from '../spec/check.ts'

/** Longest detail of a result, characters. */
const maxDetail = 300

/** The outcome of one attempt. */
export interface Verdict {
  readonly isPassed: boolean
  readonly detail: string
}

export function pass(detail: string): Verdict {
  return { isPassed: true, detail }
}

export function fail(detail: string): Verdict {
  return { isPassed: false, detail }
}

export function resultOf(check: Check, verdict: Verdict, attempts: number, durationMs: number): CheckResult {
  const { name, points = 1, hint = null } = check
  const { isPassed, detail } = verdict
  return {
    name,
    status: isPassed ? 'passed' : 'failed',
    points: isPassed ? points : 0,
    maxPoints: points,
    hint: isPassed ? null : hint,
    detail: printable(detail, maxDetail).toWellFormed(),
    attempts,
    durationMs: Math.round(durationMs)
  }
}

/**
 * Returns the result of an `unreachable` check that must not run, because a broken network blocks everything; null: all
 * other checks have passed.
 */
export function skippedResult(check: Check, others: readonly CheckResult[]): CheckResult | null {
  const failed = others.find(({ status }) => status !== 'passed')
  if (failed === undefined) return null
  return { ...resultOf(check, fail(`counts only after "${failed.name}" passes`), 0, 0), status: 'skipped' }
}

export function reportOf(violin: string, results: readonly CheckResult[]): CheckReport {
  // Rounds, so that 0.1 and 0.2 points make 0.3.
  const sum = (field: 'points' | 'maxPoints'): number =>
    Number(results.reduce((total, result) => total + result[field], 0).toFixed(6))
  const passed = results.every(({ status }) => status === 'passed')
  return { violin, passed, points: sum('points'), maxPoints: sum('maxPoints'), results }
}
