/** Reads running machines for the plan. The machines decide again when they start, so no work depends on these results. */
import { hashOf } from '#client/lab-folder/entries.ts'
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { quote } from '#core/base/shell.ts'
import type { CorrectedFile } from '#core/class/corrected-files.ts'
import { type Machine, runScript } from './machine.ts'
import { examineFunctions } from './shell-functions.ts'
import { argumentsOf } from './steps.ts'

/** Prints the state of a file, its other name, and the entry above it that is no folder. */
const forecastFunction = String.raw`forecast() {
  examine "$@"
  above=${'$'}{path%/*}
  until [ -z "$above" ] || exists "$above"; do above=${'$'}{above%/*}; done
  [ ! -d "$above" ] || above=
  printf '%s\t%s\t%s\n' $state "$aside" "$above"
}`

/** A file that both sides have changed. The student's stays at `path`, and the corrected one is at `aside`. */
export interface Conflict {
  readonly path: string
  readonly aside: string
}

/** Returns the conflicts in a place. Throws ViolinError, also if the student has a file where the correction needs a folder. */
export async function forecastConflicts(
  machine: Machine,
  root: string,
  corrected: readonly CorrectedFile[]
): Promise<Conflict[]> {
  if (corrected.length === 0) return []
  const lines = [
    examineFunctions,
    forecastFunction,
    ...corrected.map((one) => `forecast ${argumentsOf(one)}`)
  ]
  const output = await runScript(machine, 'list its files', `root=${quote(root)} sh -e`, lines)
  const rows = output.toString().split('\n')
  const removed = new Set<string>()
  return corrected.flatMap(({ path, former, next }, at) => {
    const [state, aside = '', obstacle = ''] = rows[at]?.split('\t') ?? []
    if (next === undefined && state === 'former') removed.add(root + path)
    if (next === undefined) return []
    if (obstacle !== '' && !removed.has(obstacle))
      throw new ViolinError(
        'refused',
        `the student's ${printable(obstacle)} is in the way of the correction`,
        'rename it in the copy, and update again'
      )
    const hasNewContent = former === undefined || hashOf(former) !== hashOf(next)
    return state === 'edited' && hasNewContent ? { path: root + path, aside: printable(aside) } : []
  })
}
