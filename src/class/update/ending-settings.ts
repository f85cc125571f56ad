/** Names the typed settings that an update ends, as far as a machine lists them. */
import { findByName } from '#core/base/find-by-name.ts'
import { listFirst } from '#core/base/list-first.ts'
import { printable } from '#core/base/printable.ts'
import { changesOf } from '#core/class/carry.ts'
import type { Student } from '#core/class/class.ts'
import { canAdd, typedLinkValues } from '#core/class/interfaces.ts'
import { stateFiles } from '#core/class/settings.ts'
import { startedBy } from '#core/plan/plan.ts'
import { isMachine } from '#core/spec/drivers.ts'
import { readMachineRecords } from '#store/classes/machine-records.ts'
import { maxConfigurationBytes, settingsIn, startOf } from '../starts.ts'
import { readMachine } from '../work.ts'
import { isRunning } from './machine.ts'
import type { CopyUpdate, UpdateParts } from './plan.ts'

const maxNamed = 8

/** Returns notes for the plan. Throws Error. */
export async function endingSettings(
  { service, folder }: UpdateParts,
  student: Student,
  { copy, versions: [exercise], plan, machines }: CopyUpdate
): Promise<string[]> {
  const records = await readMachineRecords(folder, student.id)
  const starting = startedBy(plan.steps)
  const notes: string[] = []
  for (const { entity, formerName } of machines) {
    const former = findByName(exercise.entities, formerName)
    if (!former || !isMachine(former) || !starting.has(entity.name) || !isRunning(copy, formerName)) continue
    const state = await readMachine(service, copy.id, formerName, [])
    const start = await startOf(service, copy.id, former)
    const { typed } = changesOf({ settings: settingsIn(state), start }, records.get(formerName)?.baseline)
    const nics = (findByName(copy.entities, formerName)?.nics ?? []).map(({ name, mac, lan }) => ({
      name,
      mac,
      mtu: findByName(exercise.lans, lan)?.mtu
    }))
    const links = state.get(stateFiles.interfaces)?.toString('utf8', 0, maxConfigurationBytes) ?? ''
    const ending = [
      ...typedLinkValues(links, nics, start.lines),
      ...typed.flatMap((one) => (canAdd(one) ? [] : printable(one.name)))
    ]
    if (ending.length > 0) notes.push(`the restart of ${formerName} ends ${listFirst(ending, maxNamed)}`)
  }
  return notes
}
