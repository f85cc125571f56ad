/** Waits for the end of a machine's program. */
import type { Service } from '#api/contract.ts'
import { applyWatchRow } from '#api/changes.ts'
import type { Show, ShowEntity } from '#api/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { nearestNames } from '#core/base/suggest.ts'
import { describeState } from '#core/status/state-words.ts'
import type { Target } from '../input/names.ts'

/**
 * Returns the status of the program's last end, as soon as it has ended. For a program that runs again after an earlier end, it
 * waits for the next one. Throws ViolinError.
 */
export async function waitForExit(service: Service, target: Target, timeoutMs: number): Promise<number> {
  const deadline = AbortSignal.timeout(timeoutMs)
  const name = `${target.violin}/${target.entity}`
  let show: Show | null = null
  let knownRestarts = Infinity
  const rows = service.watch({ name: target.violin })[Symbol.asyncIterator]()
  deadline.addEventListener('abort', () => void rows.return?.())
  for await (const row of { [Symbol.asyncIterator]: () => rows }) {
    show = applyWatchRow(show, row)
    const machine = machineIn(show, target)
    const { state, exitStatus = null, restarts = 0, cannotStart = false } = machine.program ?? {}
    // During the start of its machine, a program may fail until `run:` has prepared what it needs.
    const isStarting = machine.state !== 'running' && machine.state !== 'failed'
    const hasEnded = isStarting
      ? state === 'exited' || cannotStart
      : (state !== 'running' && state !== 'paused') || restarts > knownRestarts
    if (exitStatus !== null && (hasEnded || machine.state === 'failed')) return exitStatus
    if (machine.state === 'running') knownRestarts = restarts
    assertCanEnd(name, machine)
  }
  if (!deadline.aborted)
    throw new ViolinError('unknown-violin', `${target.violin} was deleted`, 'see `violin list`')
  throw new ViolinError(
    'timeout',
    `the program of ${name} has not ended after ${Math.round(timeoutMs / 1_000)} s`,
    `raise --timeout, or see \`violin logs ${name}\``
  )
}

function machineIn({ entities }: Show, { violin, entity }: Target): ShowEntity {
  const machine = findByName(entities, entity)
  if (machine !== undefined) return machine
  const names = nearestNames(entity, entities)
  throw new ViolinError('unknown-entity', `${violin} has no machine ${entity}`, `choose one of ${names}`)
}

function assertCanEnd(name: string, { state, reason, program }: ShowEntity): void {
  if (state === 'failed' || state === 'refused')
    throw new ViolinError('boot-failed', `${name} ${describeState(state)}: ${reason}`, 'see `violin status`')
  if (state === 'running' && program === undefined)
    throw new ViolinError('refused', `${name} reports no program`, 'give it a `command:`')
}
