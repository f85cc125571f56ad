/** Runs the scripts of an update in a student's machine. */
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { busyboxFirst } from '#core/files/lab-paths.ts'
import { readOutput } from '#client/streams/entity-output.ts'
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { Topology } from '#core/spec/spec.ts'
import { maxCollectedBytes } from '../pack-work.ts'
import { machineTimeoutMs } from '../work.ts'

export interface Machine {
  readonly service: Service
  readonly violin: string
  readonly entity: string
}

/** A copy before its correction. */
export interface Correcting {
  readonly service: Service
  readonly copy: Show
  /** Its version of the exercise, and the same with the steps of earlier updates. */
  readonly former: Topology
  readonly applied: Topology
  /** The machines whose own files outlive the update. */
  readonly staying: ReadonlySet<string>
  /** Its machines may not have run the steps of the last update. */
  readonly isUnfinished: boolean
}

export function machineOf({ service, copy }: Pick<Correcting, 'service' | 'copy'>, entity: string): Machine {
  return { service, violin: copy.id, entity }
}

/** Returns the output of a script that reads `lines`. `purpose` completes "cannot …". Throws ViolinError. */
export async function runScript(
  { service, violin, entity }: Machine,
  purpose: string,
  script: string,
  lines: readonly string[] = []
): Promise<Buffer> {
  const output = await readOutput(service, {
    violin,
    entity,
    argv: ['sh', '-ec', `${busyboxFirst}; ${script}`],
    input: lines.map((line) => `${line}\n`).join(''),
    maxBytes: maxCollectedBytes,
    signal: AbortSignal.timeout(machineTimeoutMs)
  })
  if (output !== null) return Buffer.from(output)
  throw new ViolinError(
    'refused',
    `${entity} cannot ${purpose}`,
    'check its files and its free space, and update again'
  )
}

export function isRunning({ entities }: Show, name: string): boolean {
  return findByName(entities, name)?.state === 'running'
}

/** Returns whether the files of a machine can be read. A failed one must not prevent its own correction. Throws ViolinError. */
export function isReadable(copy: Show, name: string): boolean {
  const machine = findByName(copy.entities, name)
  if (machine?.state !== 'stopped' || machine.keep !== true) return isRunning(copy, name)
  throw new ViolinError(
    'refused',
    `${name} is stopped, so its work cannot be read`,
    `run \`violin start ${copy.name}/${name}\`, and update again`
  )
}
