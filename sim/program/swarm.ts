/** `violin-sim swarm` and `absences`: run random scenarios until one violates an invariant or the time is over. */
import { absenceScenario } from '../absences.ts'
import type { Outcome } from '../run.ts'
import { randomScenario, swarm } from '../swarm.ts'
import { replayCommand, describeFailure } from './failure.ts'
import { randomSeed, printRows } from './run.ts'
import { type Row, cpuMs } from './rows.ts'
import { shrink } from './shrink.ts'
import type { Options } from './options.ts'

const usualHosts = 20
const usualSeeds = 100

export function swarmCommand(options: Options): number {
  const { command, seconds, bugs } = options
  const hosts = options.hosts ?? usualHosts
  const seed = options.seed ?? randomSeed()
  const seeds = options.seeds ?? (seconds === null ? usualSeeds : Infinity)
  const replay = (one: number): string =>
    replayCommand(`${command} --seed ${one} --seeds 1 --hosts ${hosts}`, bugs)
  process.stderr.write(
    `random worlds of ${hosts} hosts, starting with seed ${seed}; repeat one with: ${replay(seed)}\n`
  )
  const endsAt = performance.now() + (seconds ?? Infinity) * 1_000
  const from = cpuMs()
  let simulatedMs = 0
  let runs = 0
  const goOn = (_seed: number, outcome: Outcome): boolean => {
    simulatedMs += outcome.ms
    runs++
    return performance.now() < endsAt
  }
  const found = swarm(
    seed,
    seeds,
    hosts,
    bugs,
    goOn,
    command === 'absences' ? absenceScenario : randomScenario
  )
  const tookMs = cpuMs() - from
  const failure = found === null ? null : describeFailure(shrink(found, bugs), bugs, replay(found.seed))
  const about = {
    runs,
    seed,
    command: replayCommand(`${command} --seed ${seed} --seeds ${runs} --hosts ${hosts}`, bugs)
  }
  const rows: Row[] = [
    { name: 'random worlds', unit: '', values: [runs], ...about },
    { name: 'simulated', unit: 'h', values: [simulatedMs / 3_600_000], ...about },
    { name: 'simulated time over CPU time', unit: '×', values: [simulatedMs / tookMs], ...about },
    { name: 'invariants violated', unit: '', values: [found === null ? 0 : 1], goal: { atMost: 0 }, ...about }
  ]
  printRows(options, rows, failure)
  return failure === null ? 0 : 1
}
