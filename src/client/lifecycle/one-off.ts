import type { Service } from '#api/contract.ts'
import type { Progress } from '#api/results.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { isMachine } from '#core/spec/drivers.ts'
import { withoutMachine } from '../input/compose/chosen.ts'
import type { Lifecycle } from './lifecycle.ts'

const timeoutMs = 120_000

/** Removes the machine of a one-off command with its root, and the VIOLIN if it has no other. Named volumes stay. Throws ViolinError. */
export async function* removeOneOff(
  service: Service,
  lifecycle: Lifecycle,
  violin: string,
  machine: string
): AsyncGenerator<Progress> {
  if (!(await service.list({})).some(({ name }) => name === violin)) return
  const running = await service.topology({ name: violin })
  if (findByName(running.entities, machine) === undefined) return
  const topology = withoutMachine(running, machine)
  yield* await (topology.entities.some(isMachine)
    ? lifecycle.apply({ topology, wait: true, timeoutMs })
    : lifecycle.delete({ name: violin, timeoutMs }))
  const { items } = await service.trash({})
  for (const { id } of items.filter(({ name }) => name === machine)) await service.emptyTrash({ which: id })
}
