/** Sums up the results of a run. */
import type { Result } from './run-job.ts'

export interface Summary {
  readonly lines: readonly string[]
  readonly isPassed: boolean
}

/** `needs` of test/support/abilities.ts begins its reasons with this. Other tests are skipped for what no remedy provides. */
const missingAbility = 'needs '

/** Returns the last lines of a run. `isStrict`: a test that was skipped for a missing ability fails the run. */
export function summarize(results: ReadonlyMap<string, Result>, isStrict: boolean): Summary {
  const all = [...results.values()]
  const passed = all.reduce((sum, one) => sum + one.passed, 0)
  const failed = all.reduce((sum, one) => sum + one.failed, 0)
  const skips = [...results].flatMap(([name, { skipped }]) => skipped.map((reason) => ({ name, reason })))
  const missing = skips.filter(({ reason }) => reason.startsWith(missingAbility))
  const failedNames = [...results].flatMap(([name, one]) => (one.failed > 0 ? [name] : []))
  const isRefused = isStrict && missing.length > 0
  const lines = [
    ...[...results].flatMap(([name, { failure }]) =>
      failure === undefined ? [] : [`✖ ${name}: ${failure}`]
    ),
    ...(failed > 0 ? [`✖ failed: ${failedNames.join(' ')}`] : []),
    `${passed} passed, ${failed} failed, ${skips.length} skipped`,
    ...(missing.length > 0 ? [`${isRefused ? '✖ CI permits no skip' : 'skipped'}: ${describe(missing)}`] : [])
  ]
  return { lines, isPassed: failed === 0 && passed + skips.length > 0 && !isRefused }
}

/** Returns the jobs that skipped a test for a missing ability. */
export function incompleteJobs(results: ReadonlyMap<string, Result>): string[] {
  return [...results].flatMap(([name, { skipped }]) =>
    skipped.some((reason) => reason.startsWith(missingAbility)) ? [name] : []
  )
}

function describe(skips: readonly { readonly name: string; readonly reason: string }[]): string {
  const parts = Array.from(
    Map.groupBy(skips, ({ reason }) => reason),
    ([reason, own]) => {
      const files = new Set(own.map(({ name }) => name.replaceAll(/^test\/|\.test\.ts$/g, '')))
      return `what ${reason} in ${[...files].join(', ')}`
    }
  )
  return parts.join('; ')
}
