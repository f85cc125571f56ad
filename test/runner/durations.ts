/**
 * Reads and writes how long the jobs take. The figures are committed, so that the choice of CI depends on no clock.
 * `npm run test:all -- --record` measures them, on two idle cores.
 */
import { readFileSync, writeFileSync } from 'node:fs'

export interface Duration {
  /** Time from the start of a job to its end. */
  readonly seconds: number
  /** Its part of the time of the whole run: jobs that run at once divide each second among them. */
  readonly costSeconds: number
}

export type Durations = ReadonlyMap<string, Duration>

const path = new URL('durations.txt', import.meta.url)
const header =
  '# Seconds of each job, and its part of the whole run. Written by `npm run test:all -- --record`.'
/** Assumed for a job that was never measured. */
const usual: Duration = { seconds: 360, costSeconds: 120 }

export function readDurations(): Durations {
  const lines = readFileSync(path, 'utf8').matchAll(/^(\S+) (\d+) (\d+)$/gm)
  return new Map(
    Array.from(lines, ([, name = '', seconds, cost]) => [
      name,
      { seconds: Number(seconds), costSeconds: Number(cost) }
    ])
  )
}

export function durationOf(name: string, durations: Durations): Duration {
  return durations.get(name) ?? usual
}

/** Stores the durations of the named jobs, and drops those of others. */
export function writeDurations(names: readonly string[], durations: Durations): void {
  const lines = names.flatMap((name) => {
    const one = durations.get(name)
    return one === undefined ? [] : [`${name} ${Math.round(one.seconds)} ${Math.round(one.costSeconds)}\n`]
  })
  writeFileSync(path, `${header}\n${lines.join('')}`)
}

/** Measures jobs that run at the same time. */
export class Stopwatch {
  readonly #now: () => number
  #running = 0
  #lastMs = 0
  /** The cost of a job that has run from the beginning. */
  #costMs = 0

  constructor(now: () => number = () => performance.now()) {
    this.#now = now
  }

  /** Starts to measure a job, and returns the function that ends this. */
  start(): () => Duration {
    this.#count(1)
    const beganMs = this.#lastMs
    const costBeforeMs = this.#costMs
    return () => {
      this.#count(-1)
      return { seconds: (this.#lastMs - beganMs) / 1_000, costSeconds: (this.#costMs - costBeforeMs) / 1_000 }
    }
  }

  #count(change: number): void {
    const nowMs = this.#now()
    if (this.#running > 0) this.#costMs += (nowMs - this.#lastMs) / this.#running
    this.#lastMs = nowMs
    this.#running += change
  }
}
