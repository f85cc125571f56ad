/** Pauses and resumes a copy. The typed settings take the same way as in an update: stored first, and made again after the start. */
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { ownMachines } from '#client/input/names.ts'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { listFirst } from '#core/base/list-first.ts'
import { printable } from '#core/base/printable.ts'
import { type Changes, changesOf, hasChanges, namesOf } from '#core/class/carry.ts'
import type { Class, Student } from '#core/class/class.ts'
import type { TopologyEntity } from '#core/spec/spec.ts'
import { classFolder } from '#store/classes/class-file.ts'
import { readMachineRecords, readPendingWork } from '#store/classes/machine-records.ts'
import { getCopy, powerCopy, waitForBoots, type Warn } from './copies.ts'
import { type PutStudent, studentWriter } from './put-student.ts'
import { startOf } from './starts.ts'
import { readSettings, returnSettings } from './update/return-settings.ts'

const maxNamed = 5

export interface Pausing {
  readonly service: Service
  readonly folder: string
  readonly put: PutStudent
  readonly timeoutMs: number
}

/** The caller has the lock of the classes. */
export function pausingOf(
  { service, dir }: { readonly service: Service; readonly dir: string },
  stored: Class,
  timeoutMs: number
): Pausing {
  return { service, folder: classFolder(dir, stored.name), put: studentWriter(service, stored), timeoutMs }
}

/** Can be repeated. Throws ViolinError. */
export async function pauseCopy(
  { service, folder, put, timeoutMs }: Pausing,
  student: Student,
  warn: Warn
): Promise<void> {
  const copy = await getCopy(service, student)
  const { entities } = await service.topology({ name: copy.id })
  const records = await readMachineRecords(folder, student.id)
  const pending = await readPendingWork(folder, student)
  for (const { name, state } of ownMachines(copy)) {
    const record = records.get(name) ?? {}
    const entity = findByName(entities, name)
    // A machine that still waits for stored settings has no newer ones.
    if (state !== 'running' || entity === undefined || record.paused || pending.has(name)) continue
    try {
      const settings = await readSettings({ service, violin: copy.id, entity: name })
      const paused = changesOf({ settings, start: await startOf(service, copy.id, entity) }, record.baseline)
      if (hasChanges(paused)) records.set(name, { ...record, paused })
    } catch (error: unknown) {
      // A student must not be able to prevent the pause.
      warn(`${name} loses its typed settings, which cannot be read: ${reasonOf(error)}`)
    }
  }
  await put(student, records)
  await powerCopy(service, copy, 'stop', { timeoutMs })
}

/** Can be repeated. Throws ViolinError. */
export async function resumeCopy(
  { service, folder, put, timeoutMs }: Pausing,
  student: Student,
  warn: Warn
): Promise<void> {
  const before = await getCopy(service, student)
  // If one machine fails, the others still need their settings.
  const failure = await powerCopy(service, before, 'start', { timeoutMs }).then(
    () => null,
    (error: unknown) => error
  )
  const copy = await waitForBoots(service, student, timeoutMs)
  const { entities } = await service.topology({ name: copy.id })
  const records = await readMachineRecords(folder, student.id)
  const hadSettings = records.values().some(({ paused }) => paused !== undefined)
  const waiting: string[] = []
  for (const [name, { paused, ...record }] of records) {
    if (paused === undefined) continue
    const lacking = await returnPaused(service, copy, findByName(entities, name), paused)
    if (lacking === null) waiting.push(name)
    else records.set(name, record)
    if (lacking?.length) warn(`${name} lacks ${printable(listFirst(lacking, maxNamed))}`)
  }
  const hasStarted = hadSettings || ownMachines(before).some(({ state }) => state !== 'running')
  await put(hasStarted ? { ...student, startedMs: Date.now() } : student, records)
  if (failure !== null) throw failure
  if (waiting.length > 0)
    throw new ViolinError(
      'refused',
      `the typed settings of ${listFirst(waiting, maxNamed)} have not returned`,
      'resume again; they are still stored'
    )
}

/** Returns the names of the settings that are lost; null: a later resume can still return them. */
async function returnPaused(
  service: Service,
  copy: Show,
  entity: TopologyEntity | undefined,
  paused: Changes
): Promise<readonly string[] | null> {
  const state = entity && findByName(copy.entities, entity.name)?.state
  // The student must be able to mend a failed machine, and its restart would end the settings anyway.
  if (entity === undefined || state === 'failed') return namesOf(paused)
  if (state !== 'running') return null
  const machine = { service, violin: copy.id, entity: entity.name }
  const start = await startOf(service, copy.id, entity)
  return returnSettings(machine, { ...paused, savesFrr: false }, start).then(
    ({ lacking }) => lacking,
    () => null
  )
}
