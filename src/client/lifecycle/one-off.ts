import type { Service } from '#api/contract.ts'
import type { Progress } from '#api/results.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { isMachine } from '#core/spec/drivers.ts'
import { withoutMachine } from '../input/compose/chosen.ts'
import type { Lifecycle } from './lifecycle.ts'
import { Writable } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import type { SessionTarget } from '#core/base/session.ts'
import { mirroredVolumesOf } from '#core/files/mirrored-volumes.ts'
import { oneOffPidPath } from '#core/routing/config-paths.ts'
import { runSession } from '../streams/session.ts'

const timeoutMs = 120_000

/** Removes the machine of a one-off command with its root, and the VIOLIN if it has no other. Named volumes stay. Throws ViolinError. */
export async function* removeOneOff(
  service: Service,
  lifecycle: Lifecycle,
  { violin, entity: machine }: SessionTarget
): AsyncGenerator<Progress> {
  if (!(await service.list({})).some(({ name }) => name === violin)) return
  const running = await service.topology({ name: violin })
  const own = findByName(running.entities, machine)
  if (own === undefined) return
  const topology = withoutMachine(running, machine)
  const unsaved = new ViolinError(
    'refused',
    `the binds of ${machine} are not saved`,
    `correct the cause above, and run \`violin down ${violin}\``
  )
  yield* await (topology.entities.some(isMachine)
    ? lifecycle.apply({ topology, wait: true, timeoutMs })
    : lifecycle.delete({ name: violin, timeoutMs }, () => Promise.reject(unsaved)))
  // The removal has saved its mirrors to their folders.
  const names = [machine, ...mirroredVolumesOf(own).map(({ name }) => name)]
  const { items } = await service.trash({})
  for (const { id } of items.filter(({ name }) => names.includes(name)))
    await service.emptyTrash({ which: id })
}

/** Sends a signal to the command. Throws ViolinError if that has not started. */
export async function signalOneOff(
  service: Service,
  machine: SessionTarget,
  signal: NodeJS.Signals
): Promise<void> {
  const argv = ['/bin/sh', '-c', `read -r id <${oneOffPidPath} && kill -s ${signal.slice('SIG'.length)} $id`]
  const silent = new Writable({ write: (_chunk, _encoding, next) => next() })
  const status = await runSession(
    service,
    { ...machine, argv },
    { input: null, output: silent, errors: silent }
  )
  if (status !== 0) throw new ViolinError('refused', `${machine.entity} runs no command`, 'repeat the signal')
}
