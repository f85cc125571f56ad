/** Starts a copy without work, and stores the settings with which it begins. An update tells the student's from them. */
import type { Service } from '#api/contract.ts'
import { ownMachines } from '#client/input/names.ts'
import type { Student } from '#core/class/class.ts'
import type { MachineRecords } from '#store/classes/machine-records.ts'
import { getCopy, powerCopy, type Warn } from './copies.ts'
import { applyCopy } from './exercise.ts'
import { gradable } from './measure.ts'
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
  const started = (): Student => ({ ...student, startedMs: Date.now() })
  try {
    await applyCopy(service, current.copyOf(student), timeoutMs, warn, async () => {
      violin = (await service.show({ name: student.copy, here: true })).id
      await current.assign(started(), violin, new Map())
    })
  } finally {
    if (violin !== '') await current.assign(started(), violin, await measureBaselines(service, violin))
  }
  return violin
}

/** Moves the files of a copy to the trash, and starts the copy again. Its results stay. Throws ViolinError. */
export async function resetCopy(
  service: Service,
  current: CurrentVersion,
  student: Student,
  timeoutMs: number,
  warn: Warn
): Promise<void> {
  // An exercise that cannot be read must not cost the student's work.
  current.copyOf(student)
  await powerCopy(service, await getCopy(service, student), 'stop', { reset: true, timeoutMs })
  // If the start fails, a resume must not return the settings of an earlier pause.
  await current.put({ ...student, startedMs: Date.now() }, new Map())
  await startCopy(service, current, student, timeoutMs, warn)
  // `apply` does not wait for a lost host.
  gradable(await getCopy(service, student))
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
