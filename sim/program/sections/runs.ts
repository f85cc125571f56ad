/** Runs scenarios for the report and collects their figures. */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { type RunTime, startMeasurement } from '../../measure.ts'
import type { Figure } from '../../figure.ts'
import { Random } from '../../random.ts'
import { type Outcome, lastEvents, runScenario } from '../../run.ts'
import type { Scenario } from '../../scenario.ts'
import { families } from '../../scenarios/list.ts'
import { stopwatch } from '../rows.ts'

export interface ScenarioRun {
  readonly figures: readonly Figure[]
  readonly outcome: Outcome
  readonly scenario: Scenario
  readonly runTime: RunTime
}

/** Runs a named scenario. A violated invariant ends the section, because its figures would be meaningless. */
export function runSeed(
  name: string,
  hosts: number,
  seed: number,
  change: Partial<Scenario> = {}
): ScenarioRun {
  const family = families.find((one) => one.name === name)
  if (family === undefined) throw new Error(`no scenario ${name}`)
  const scenario = { ...family.make(hosts, new Random(seed, 'scenario')), ...change }
  const measuring = startMeasurement(scenario)
  let runTime = stopwatch()
  const outcome = runScenario(scenario, {
    seed,
    onWorld: measuring.attach,
    onSettled: () => (runTime = stopwatch())
  })
  const spent = runTime()
  measuring.add(outcome, spent)
  if (outcome.violation !== null) {
    const { invariant, what } = outcome.violation
    const events = lastEvents(outcome.world).join('\n')
    throw new Error(`${invariant} violated: ${what}; ${scenarioCommand(name, hosts, seed)}\n${events}`)
  }
  return { figures: measuring.figures(), outcome, scenario, runTime: spent }
}

/** Returns the figures of `count` runs, with seeds from 1. */
export function runSeeds(
  name: string,
  hosts: number,
  count: number,
  change: Partial<Scenario> = {}
): Figure[] {
  return Array.from({ length: count }, (_, turn) => runSeed(name, hosts, turn + 1, change).figures).flat()
}

/** Returns the command that repeats the runs. */
export function scenarioCommand(name: string, hosts: number, seed: number, runs = 1): string {
  return `npm run sim -- ${name} --hosts ${hosts} --seed ${seed}${runs > 1 ? ` --runs ${runs}` : ''}`
}

/** Returns all values of one figure. */
export function valuesOf(figures: readonly Figure[], name: string): number[] {
  return figures.filter((one) => one.name === name).flatMap((one) => one.values)
}

/** Returns the upper bound at 95 % of the expected number of events (Poisson): 3 if none was observed. */
export function poissonUpperBound(observed: number): number {
  const chance = (expected: number): number => {
    let term = Math.exp(-expected)
    let total = term
    for (let count = 1; count <= observed; count++) total += term *= expected / count
    return total
  }
  let low = observed
  let high = 4 * observed + 4
  while (high - low > 1e-6) {
    const middle = (low + high) / 2
    if (chance(middle) > 0.05) low = middle
    else high = middle
  }
  return high
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, one) => total + one, 0)
}

/** Returns the memory retained by a result, in the heap and in buffers. */
export function measureRetainedBytes<T>(make: () => T): { readonly made: T; readonly bytes: number } {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  const used = (): number => {
    collect()
    const { heapUsed, arrayBuffers } = process.memoryUsage()
    return heapUsed + arrayBuffers
  }
  const before = used()
  const made = make()
  return { made, bytes: used() - before }
}
