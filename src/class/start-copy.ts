/** Starts a copy without work, and stores the settings with which it begins. An update tells the student's from them. */
import type { Service } from '#api/contract.ts'
import { ownMachines } from '#client/input/names.ts'
import type { Student } from '#core/class/class.ts'
import type { MachineRecords } from '#store/classes/machine-records.ts'
import type { Warn } from './copies.ts'
import { applyCopy } from './exercise.ts'
import { settingsIn } from './starts.ts'
import type { CurrentVersion } from './versions.ts'
import { readMachine } from './work.ts'

/** Returns the id of the copy. Throws ViolinError. */
export async function startCopy(
  service: Service,
  current: CurrentVersion,
  student: Student,
  timeoutMs: number,
  warn: Warn
): Promise<string> {
  let violin = ''
  try {
    await applyCopy(service, current.copyOf(student), timeoutMs, warn, async () => {
      violin = (await service.show({ name: student.copy, here: true })).id
      await current.assign(student, violin, new Map())
    })
  } finally {
    if (violin !== '') await current.assign(student, violin, await measureBaselines(service, violin))
  }
  return violin
}

/** Omits the machines that cannot be read. */
async function measureBaselines(service: Service, violin: string): Promise<MachineRecords> {
  const records: MachineRecords = new Map()
  for (const { name, state } of ownMachines(await service.show({ name: violin }))) {
    const files = state === 'running' ? await readMachine(service, violin, name, []).catch(() => null) : null
    if (files !== null) records.set(name, { baseline: settingsIn(files) })
  }
  return records
}
