/** Decides whether a run of an experiment was faithful. */
import { addTiming, type Timing, timingProblem } from './timing.ts'

/** Whether all hosts kept up; null: unknown. */
export type Faithful = boolean | null

export interface Span {
  readonly fromMs: number
  readonly atMs: number
}

/** What a host counted between two readings. */
export type TimingSample = Span & Timing & { readonly host: string }

export interface Verdict {
  readonly faithful: Faithful
  readonly warnings: readonly string[]
  readonly steps: Readonly<Record<string, Faithful>>
}

/** Judges a whole run, and each step that has measured. A short step can be wrong in a long run that looks right. */
export function verdictOf(
  samples: readonly TimingSample[],
  steps: ReadonlyMap<string, Span>,
  unknownHosts: readonly string[]
): Verdict {
  const ofSteps = Array.from(steps, ([step, { fromMs, atMs }]) => ({
    step,
    problems: problemsIn(samples.filter((one) => one.atMs > fromMs && one.fromMs < atMs))
  }))
  const byHost = new Map([...problemsIn(samples), ...ofSteps.flatMap(({ problems }) => problems)])
  const otherwise = unknownHosts.length > 0 ? null : true
  return {
    faithful: byHost.size === 0 && otherwise,
    warnings: [
      ...byHost.values(),
      ...unknownHosts.map(
        (host) => `${host} has not reported whether it kept up; check its state and release: violin hosts`
      )
    ],
    steps: Object.fromEntries(ofSteps.map(({ step, problems }) => [step, problems.length === 0 && otherwise]))
  }
}

/** Returns the worst of several verdicts. */
export function allFaithful(parts: readonly { readonly faithful?: Faithful }[]): Faithful {
  if (parts.some(({ faithful }) => faithful === false)) return false
  return parts.every(({ faithful }) => faithful === true) ? true : null
}

function problemsIn(samples: readonly TimingSample[]): (readonly [host: string, problem: string])[] {
  const byHost: Map<string, Timing[]> = Map.groupBy(samples, ({ host }) => host)
  return [...byHost].flatMap(([host, own]) => {
    const problem = timingProblem(host, own.reduce(addTiming))
    return problem === null ? [] : [[host, problem] as const]
  })
}
