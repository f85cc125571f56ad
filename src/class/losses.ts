/** Lists what a restart or a reset of a student's machine would lose, apart from running programs. */
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { type Baseline, changesOf, namesOf, unsavedChanges } from '#core/class/carry.ts'
import { isCorrection } from '#core/files/corrections.ts'
import type { EntityFile } from '#core/spec/spec.ts'
import { maxConfigurationBytes, settingsIn, startOf } from './starts.ts'
import { readMachine } from './work.ts'

export interface StudentMachine {
  readonly service: Service
  readonly copy: Show
  readonly name: string
  readonly baseline: Baseline | undefined
}

/** Throws Error. */
export async function restartLosses({ service, copy, name, baseline }: StudentMachine): Promise<string[]> {
  const entity = findByName((await service.topology({ name: copy.id })).entities, name)
  const machine = findByName(copy.entities, name)
  if (entity === undefined || machine?.state !== 'running') return []
  const paths = machine.keep ? entity.files.filter(isSmall).map(({ path }) => path) : []
  const state = await readMachine(service, copy.id, name, paths)
  const files = entity.files.map((file) => ({ ...file, data: state.get(`files${file.path}`) ?? file.data }))
  const start = await startOf(service, copy.id, { ...entity, files })
  const typed = unsavedChanges({ settings: settingsIn(state), start }, baseline)
  return machine.keep ? typed : ['all changed files', ...typed]
}

/** Names the edited files of the exercise, and the settings of the student, also those that a script makes. Throws Error. */
export async function resetLosses({ service, copy, name, baseline }: StudentMachine): Promise<string[]> {
  const entity = findByName((await service.topology({ name: copy.id })).entities, name)
  const machine = findByName(copy.entities, name)
  if (entity === undefined || (machine?.state !== 'running' && machine?.canEnter !== true)) return []
  const files = entity.files.filter((file) => isSmall(file) && !isCorrection(file))
  const state = await readMachine(
    service,
    copy.id,
    name,
    files.map(({ path }) => path)
  )
  const edited = files.filter(({ path, data }) => state.get(`files${path}`)?.equals(data) !== true)
  const start = await startOf(service, copy.id, entity)
  const { typed, deleted } = changesOf({ settings: settingsIn(state), start }, baseline)
  // The student has not deleted the settings that a failed start has skipped.
  const settings = namesOf({ typed, deleted: machine.state === 'running' ? deleted : [] })
  return [...edited.map(({ path }) => `the changes of ${path}`), ...settings]
}

function isSmall({ data }: EntityFile): boolean {
  return data.length <= maxConfigurationBytes
}
