/**
 * Gives a copy another version of the exercise, and sets again what the student has typed. These settings are stored first,
 * so the next update finishes one that failed or was interrupted.
 */
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { readOutput } from '#client/streams/entity-output.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { listFirst } from '#core/base/list-first.ts'
import { carrySettings, type MachineState, without } from '#core/class/carry.ts'
import type { Class, Student } from '#core/class/class.ts'
import { isWorse, pointsText, typedSettingsPath } from '#core/class/results.ts'
import type { Setting } from '#core/class/settings.ts'
import { frrPath } from '#core/routing/config-paths.ts'
import { isMachine } from '#core/spec/drivers.ts'
import type { TopologyEntity } from '#core/spec/spec.ts'
import type { ResultFiles } from '#store/classes/result-files.ts'
import { getCopy, type Warn } from './copies.ts'
import { applyCopy } from './exercise.ts'
import { type Measured, measureCopy } from './measure.ts'
import { maxConfigurationBytes, settingsIn, startOf } from './starts.ts'
import { changesNetwork, type CopyUpdate, isRunning, planUpdate, type UpdateParts } from './update-plan.ts'
import { machineTimeoutMs, readMachine } from './work.ts'

const maxNamed = 5

export interface Updating extends UpdateParts {
  readonly stored: Class
  readonly results: ResultFiles
  readonly timeoutMs: number
}

interface SavedMachine extends MachineState {
  readonly name: string
  readonly keepsFrr: boolean
}

/** Throws ViolinError, also if a setting of the student is missing afterwards. */
export async function updateCopy(parts: Updating, student: Student, warn: Warn): Promise<void> {
  const { service, stored, current, timeoutMs } = parts
  const { name } = stored
  const before = await measure(parts, student, true)
  // The student may have worked since the plan was shown.
  const update = await planUpdate(parts, student)
  const saved = [...(await saveMachines(service, update)), ...(await unfinishedOf(parts.results, student))]
  const work = [...before.work, { path: typedSettingsPath, data: Buffer.from(JSON.stringify(saved)) }]
  const { number } = await service.addClassResult({ name, ...before, work })
  await current.put({ ...student, unfinished: number })
  const onSigned = (): Promise<void> =>
    current.put({ ...student, unfinished: number, version: current.number })
  const failure = await applyCopy(service, update.topology, timeoutMs, warn, onSigned).then(
    () => null,
    errorData
  )
  const missing: string[] = []
  // If one machine fails, the others still need their settings.
  const copy = await getCopy(service, student)
  for (const machine of saved) {
    const entity = findByName(update.versions[1].entities, machine.name)
    if (entity === undefined || (failure !== null && !isRunning(copy, entity.name))) continue
    const { kept, lacking } = await carryOver(service, copy.id, entity, machine)
    missing.push(...lacking.map((text) => `${text} in ${entity.name}`))
    for (const one of withGoneAddresses(kept, update.copy, copy))
      warn(`${one.name} in ${entity.name} has an address that the correction removes`)
  }
  if (failure !== null)
    throw new ViolinError(
      failure.code,
      failure.message,
      'correct that and update again; the typed settings are stored'
    )
  await current.assign(student, copy.id)
  const after = await measure(parts, { ...student, version: current.number }, false)
  await service.addClassResult({ name, ...after })
  const [was, now] = [before.result.report, after.result.report]
  if (isWorse(now, was))
    warn(`${pointsText(now)} right after the update; the ${pointsText(was)} from before are stored`)
  if (missing.length > 0)
    throw new ViolinError(
      'refused',
      `the copy lacks ${listFirst([...new Set(missing)], maxNamed)}`,
      'type them again; the points from before the update are stored'
    )
}

async function measure(
  { service, stored, versions }: Updating,
  student: Student,
  withWork: boolean
): Promise<Measured> {
  const checks = await versions.checksOf(stored, student)
  return measureCopy(service, student, { kind: 'grade', atMs: Date.now(), checks, withWork, mayBoot: true })
}

async function saveMachines(
  service: Service,
  { copy, versions, plan, conflicts }: CopyUpdate
): Promise<SavedMachine[]> {
  const saved: SavedMachine[] = []
  for (const entity of changesNetwork(plan) ? versions[0].entities.filter(isMachine) : []) {
    const { name } = entity
    const keepsFrr = conflicts.some((one) => one.entity === name && one.path === frrPath)
    if (isRunning(copy, name)) saved.push({ name, keepsFrr, ...(await stateOf(service, copy.id, entity)) })
  }
  return saved
}

async function unfinishedOf(results: ResultFiles, { id, unfinished }: Student): Promise<SavedMachine[]> {
  const result = (await results.list(id)).find(({ number }) => number === unfinished)
  const file = result && (await results.workOf(id, result)).find(({ path }) => path === typedSettingsPath)
  return file === undefined ? [] : (JSON.parse(Buffer.from(file.data).toString()) as SavedMachine[])
}

async function stateOf(service: Service, violin: string, entity: TopologyEntity): Promise<MachineState> {
  const settings = settingsIn(await readMachine(service, violin, entity.name, []))
  return { settings, start: await startOf(service, violin, entity) }
}

/** `lacking`: the names of the changes that could not be made. */
async function carryOver(
  service: Service,
  violin: string,
  entity: TopologyEntity,
  before: SavedMachine
): Promise<{ readonly kept: readonly Setting[]; readonly lacking: readonly string[] }> {
  const { kept, remove, add } = carrySettings(before, await stateOf(service, violin, entity), before.keepsFrr)
  if (remove.length + add.length === 0) return { kept, lacking: [] }
  const request = { violin, entity: entity.name, maxBytes: maxConfigurationBytes }
  const run = async (argv: readonly string[]): Promise<boolean> =>
    (await readOutput(service, { ...request, argv, signal: AbortSignal.timeout(machineTimeoutMs) })) !== null
  const failed: Setting[] = []
  for (const setting of remove) await run(setting.remove)
  for (const setting of add) if (!(await run(setting.add))) failed.push(setting)
  const unsaved = before.keepsFrr && !(await run(['vtysh', '-c', 'write'])) ? [`a corrected ${frrPath}`] : []
  const { settings } = await stateOf(service, violin, entity)
  const stayed = without(remove, without(remove, settings)).map(({ name }) => `the removal of ${name}`)
  return {
    kept,
    lacking: [...without([...kept, ...failed], settings).map(({ name }) => name), ...stayed, ...unsaved]
  }
}

/** The checks cannot reveal a former gateway, because the cache of ARP still leads to it. */
function withGoneAddresses(settings: readonly Setting[], before: Show, after: Show): Setting[] {
  const addressesOf = ({ entities }: Show): unknown[] =>
    entities.flatMap(({ nics }) => nics.flatMap(({ ips }) => ips.map((ip) => ip.split('/')[0])))
  const [former, present] = [new Set(addressesOf(before)), new Set(addressesOf(after))]
  return settings.filter(({ name }) =>
    name.split(/[ "]/).some((word) => former.has(word) && !present.has(word))
  )
}
