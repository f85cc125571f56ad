/**
 * Records how long a step of a test took. No test fails for that, because a busy computer takes longer.
 * `npm run bench -- limits` runs the files that import this one alone, and compares the figures with their limits.
 */
import { appendFileSync } from 'node:fs'

export interface Timing {
  readonly what: string
  readonly ms: number
  readonly limitMs: number
}

/** Whether the benchmark `limits` runs the test. */
export const isMeasuring = process.env['TEST_TIMINGS'] !== undefined

export function recordTime(what: string, ms: number, limitMs: number): void {
  const path = process.env['TEST_TIMINGS']
  if (path !== undefined) appendFileSync(path, `${JSON.stringify({ what, ms, limitMs } satisfies Timing)}\n`)
}
