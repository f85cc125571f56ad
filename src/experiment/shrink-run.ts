/** Removes drawn faults from a failed run while it still fails in the same way. */
import { counted } from '#core/base/list-first.ts'
import type { Round } from '#core/faults/random-schedule.ts'
import { shrink } from '#core/faults/shrink.ts'
import { reportLine } from '#terminal/print.ts'
import type { Drawn } from '#topology/scenario/random-steps.ts'
import type { Outcome } from './one-run.ts'

/** Runs are not deterministic. The whole schedule gets this many tries to fail again, and the result runs as often. */
const repetitions = 3

type Failed = Pick<Outcome, 'failed' | 'failures'>

export interface Shrunk {
  readonly rounds: readonly Round[]
  /** Of `runs` further runs with these rounds. */
  readonly failedRuns: number
  readonly runs: number
}

/** `run` runs the scenario with some of its rounds. Returns null if the failure does not repeat. */
export async function shrinkRun(
  drawn: readonly Drawn[],
  first: Failed,
  run: (rounds: readonly Round[]) => Promise<Failed>
): Promise<Shrunk | null> {
  const [cause] = causesOf(first)
  const failsAgain = async (rounds: readonly Round[]): Promise<boolean> => {
    reportLine(`shrinking: a run with ${counted(rounds.length, 'fault')}`)
    return causesOf(await run(rounds)).includes(cause ?? '')
  }
  const all = drawn.flatMap(({ rounds }) => rounds)
  for (let tries = 1; !(await failsAgain(all)); tries++) if (tries === repetitions) return null
  const rounds = await shrink(all, failsAgain)
  let failedRuns = 0
  for (let count = 0; count < repetitions; count++) if (await failsAgain(rounds)) failedRuns++
  return { rounds, failedRuns, runs: repetitions }
}

/** A failed machine comes first, because it often fails a step, too. */
function causesOf({ failed, failures }: Failed): string[] {
  return [...failures.map(({ machine }) => `machine ${machine}`), ...failed.map(({ step }) => `step ${step}`)]
}
