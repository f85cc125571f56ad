/** `violin-sim SCENARIO`: runs one scenario with one or several seeds. */
import { readFileSync } from 'node:fs'
import { startMeasurement } from '../measure.ts'
import type { Figure } from '../figure.ts'
import { Random } from '../random.ts'
import { runScenario } from '../run.ts'
import type { Scenario } from '../scenario.ts'
import { families } from '../scenarios/list.ts'
import { type Failure, replayCommand, describeFailure, printFailure } from './failure.ts'
import { type Row, summarize, machine, stopwatch, formatTable } from './rows.ts'
import { ScenarioError, readScenario } from './scenario-file.ts'
import { shrink } from './shrink.ts'
import { type Options, UsageError } from './options.ts'

/** Scenarios of longer runs are not reduced, which would repeat the run many times. */
const maxShrunkMs = 10_000

export function runCommand(options: Options): number {
  const figures: Figure[] = []
  const first = options.seed ?? randomSeed()
  let failure: Failure | null = null
  for (let seed = first; seed < first + options.runs && failure === null; seed++) {
    const made = loadScenario(options.scenario, options.hosts, seed)
    const measuring = startMeasurement(made)
    let elapsed = stopwatch()
    const outcome = runScenario(made, {
      seed,
      bugs: options.bugs,
      onWorld: measuring.attach,
      onSettled: () => (elapsed = stopwatch())
    })
    const spent = elapsed()
    measuring.add(outcome, spent)
    figures.push(...measuring.figures())
    if (outcome.violation === null) continue
    const found = { seed, scenario: made, outcome }
    const hosts = options.hosts === null ? '' : ` --hosts ${options.hosts}`
    failure = describeFailure(
      spent.cpuMs > maxShrunkMs ? found : shrink(found, options.bugs),
      options.bugs,
      replayCommand(`${options.scenario} --seed ${seed}${hosts}`, options.bugs)
    )
  }
  printRows(options, mergeFigures(figures, first, failure), failure)
  return failure === null ? 0 : 1
}

/** Prints rows, and the failure if there is one. */
export function printRows(options: Options, rows: readonly Row[], failure: Failure | null): void {
  const lines = rows.map(summarize)
  if (failure !== null) printFailure(failure)
  if (!options.json) return void process.stdout.write(formatTable(lines))
  const violation = failure === null ? {} : { violation: failure.data }
  process.stdout.write(`${JSON.stringify({ rows: lines, machine: machine(), ...violation })}\n`)
}

/** Returns a random seed. */
export function randomSeed(): number {
  return Math.floor(Math.random() * 2 ** 31)
}

function loadScenario(name: string, hosts: number | null, seed: number): Scenario {
  const family = families.find((one) => one.name === name)
  if (family === undefined) return readScenarioFile(name, hosts)
  const { least = 2 } = family
  if (hosts !== null && hosts < least)
    throw new UsageError(
      `${name} needs at least ${least} hosts, not ${hosts}`,
      `write --hosts ${least} or more`
    )
  return family.make(hosts ?? family.hosts, new Random(seed, 'scenario'))
}

/** Reads a scenario file. Throws UsageError with the file and the location in it. */
function readScenarioFile(file: string, hosts: number | null): Scenario {
  let text: string
  try {
    text = readFileSync(file, 'utf8')
  } catch (error: unknown) {
    throw new UsageError(`${file} cannot be read: ${(error as Error).message}`, 'name an existing file')
  }
  try {
    return readScenario(text, file, hosts)
  } catch (error: unknown) {
    if (!(error instanceof ScenarioError)) throw error
    const at = error.path === '' ? file : `${file}: ${error.path}`
    throw new UsageError(`${at} ${error.message}`, error.remedy)
  }
}

/** Merges the figures of all runs into one row per name. */
function mergeFigures(figures: readonly Figure[], seed: number, failure: Failure | null): Row[] {
  const names = [...new Set(figures.map((figure) => figure.name))]
  const rows = names.map((name): Row => {
    const same = figures.filter((figure) => figure.name === name)
    return {
      name,
      unit: (same[0] as Figure).unit,
      values: same.flatMap((figure) => figure.values),
      runs: same.length,
      seed
    }
  })
  return [
    ...rows,
    { name: 'invariants violated', unit: '', values: [failure === null ? 0 : 1], goal: { atMost: 0 }, seed }
  ]
}
