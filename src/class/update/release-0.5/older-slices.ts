/**
 * A host of release 0.5.0 can run a slice of 0.4.0 without announcing it. Such a slice runs no steps, and replaces each
 * corrected file. A machine can also move to such a slice.
 */
import { busyboxFirst } from '#core/files/lab-paths.ts'
import { correctorPath } from '#core/files/corrections.ts'
import { frrPath } from '#core/routing/config-paths.ts'
import type { TopologyEntity } from '#core/spec/spec.ts'
import { type Machine, runScript } from '../machine.ts'
import { examineFunctions, formerFrrPath, takeOverFunction } from '../shell-functions.ts'

/** Exists when the steps have run since the start. */
export const correctedMark = '/run/violin/corrected'

/**
 * Runs the steps at the beginning of `run:`, whose lines keep their numbers. Stored copies have this command, so without it
 * their next update would restart unchanged machines.
 */
export function withLateCorrection(entity: TopologyEntity): TopologyEntity {
  const command = `[ -e ${correctedMark} ] || (${busyboxFirst}; sh ${correctorPath} all)`
  return { ...entity, run: `${command}; ${entity.run ?? ''}` }
}

const protectFunction = `protect() {
  examine "$@"
  [ $state = edited ] || return 0
  if [ "$1" = ${frrPath} ] && [ $4 != - ] && [ $3 != $4 ]; then cp -p "$1" ${formerFrrPath}; else take_over "$1" $7; fi
}`

/** Keeps the host from replacing edited files. `protect` takes the arguments of `correct`. Throws ViolinError. */
export async function protectEdits(machine: Machine, lines: readonly string[]): Promise<void> {
  if (lines.length === 0) return
  const functions = [examineFunctions, takeOverFunction, protectFunction]
  await runScript(machine, 'mark its edited files', 'root= sh -e', [...functions, ...lines])
}
