/** Decides when each check is attempted. */
import { type Check, type CheckResult, defaultDeadlineMs } from '../spec/check.ts'
import { resultOf, skippedResult, type Verdict } from './report.ts'

/** The pause between two attempts doubles from the first to the longest. */
const firstPauseMs = 250
const longestPauseMs = 2_000

export interface Runner {
  readonly now: () => number
  readonly sleep: (ms: number) => Promise<void>
  /** Attempts a check once. `endsAt` is its deadline. */
  readonly attempt: (check: Check, endsAt: number) => Promise<Verdict>
}

/** Runs all checks at once, and then the `unreachable` ones. Returns the results in the order of the checks. */
export async function runChecks(
  checks: readonly Check[],
  runner: Runner,
  maxDeadlineMs: number = Infinity
): Promise<CheckResult[]> {
  const run = (check: Check): Promise<CheckResult> => retry(check, runner, maxDeadlineMs)
  const first = await Promise.all(checks.map(async (one) => (one.kind === 'unreachable' ? null : run(one))))
  const positive = first.filter((result) => result !== null)
  return Promise.all(checks.map(async (one, at) => first[at] ?? skippedResult(one, positive) ?? run(one)))
}

async function retry(check: Check, runner: Runner, maxDeadlineMs: number): Promise<CheckResult> {
  const { now, sleep, attempt } = runner
  const startedAt = now()
  const endsAt = startedAt + Math.min(check.deadlineMs ?? defaultDeadlineMs, maxDeadlineMs)
  for (let attempts = 1; ; attempts++) {
    const verdict = await attempt(check, endsAt)
    const leftMs = endsAt - now()
    if (verdict.isPassed || leftMs <= 0) return resultOf(check, verdict, attempts, now() - startedAt)
    await sleep(Math.min(leftMs, longestPauseMs, firstPauseMs * 2 ** (attempts - 1)))
  }
}
