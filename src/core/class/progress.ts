/** Sums up the last runs of a class for its teacher. Pure. */
import type { CheckResult } from '../spec/check.ts'
import type { Outdated } from './outdated.ts'

interface Run {
  readonly version: number
  readonly passed: boolean
  readonly results: readonly Pick<CheckResult, 'name' | 'status'>[]
}

export interface Progress {
  /** The number of copies whose current run passes all checks. */
  readonly passing: number
  readonly outdated: number
  /** The newest version with a current run. Checks of other versions can have the same names, so they get no column. */
  readonly version: number
  readonly columns: readonly { readonly name: string; readonly passing: number }[]
}

export function progressOf(
  runs: readonly { readonly last: Run | null; readonly outdated: Outdated | null }[]
): Progress {
  const current = runs.flatMap(({ last, outdated }) => (last === null || outdated !== null ? [] : last))
  const version = Math.max(0, ...current.map((run) => run.version))
  const results = current.flatMap((run) => (run.version === version ? run.results : []))
  return {
    passing: current.filter(({ passed }) => passed).length,
    outdated: runs.filter(({ outdated }) => outdated !== null).length,
    version,
    columns: Array.from(
      Map.groupBy(results, ({ name }) => name),
      ([name, all]) => ({
        name,
        passing: all.filter(({ status }) => status === 'passed').length
      })
    )
  }
}
