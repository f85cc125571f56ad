/** Stops the machines whose shared folders an update changes. The following `apply` starts them. */
import type { Service } from '#api/contract.ts'
import { Lifecycle } from '#client/lifecycle/lifecycle.ts'
import { errorData } from '#core/base/errors.ts'
import type { Student } from '#core/class/class.ts'
import type { MachineRecords } from '#store/classes/machine-records.ts'
import { getCopy } from '../copies.ts'
import { carryFolder, freezePrograms } from './carry-folders.ts'
import { isRunning, machineOf } from './machine.ts'
import type { CopyUpdate } from './plan.ts'

interface Stopping {
  readonly service: Service
  readonly timeoutMs: number
}

/** Throws ViolinError. */
export async function stopMachines(
  { service, timeoutMs }: Stopping,
  { copy, shared }: CopyUpdate
): Promise<void> {
  const violin = copy.id
  for (const name of shared.freezing)
    if (isRunning(copy, name)) await freezePrograms(machineOf({ service, copy }, name))
  for (const carriage of shared.carriages) await carryFolder({ service, violin }, carriage)
  const entity = copy.entities.flatMap(({ name }) => (shared.stopping.has(name) ? name : []))
  if (entity.length > 0) await new Lifecycle({ service, isCopy: true }).stop({ violin, entity, timeoutMs })
}

/** Restarts the machines that an update has left stopped or frozen. Throws ViolinError. */
export async function restartStopped(
  { service, timeoutMs }: Stopping,
  student: Student,
  records: MachineRecords
): Promise<void> {
  const { id: violin, entities } = await getCopy(service, student)
  const entity = entities.flatMap(({ name }) => (records.get(name)?.pending?.isStopped === true ? name : []))
  if (entity.length === 0) return
  await new Lifecycle({ service, isCopy: true })
    .restart({ violin, entity, timeoutMs })
    .catch((error: unknown) => {
      // A failed machine must not prevent its own correction.
      if (errorData(error).code !== 'boot-failed') throw error
    })
}
