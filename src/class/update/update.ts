/**
 * Gives a copy another version of the exercise: grades it, stores its settings, restarts its machines, and makes the settings
 * again. The machines correct their files during that start (steps.ts). The next update finishes one that was interrupted.
 */
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { listFirst } from '#core/base/list-first.ts'
import { printable } from '#core/base/printable.ts'
import { changesOf, common, stillDeleted, without } from '#core/class/carry.ts'
import type { Class, Student } from '#core/class/class.ts'
import { isWorse, pointsText } from '#core/class/results.ts'
import type { Setting } from '#core/class/settings.ts'
import { sourcesIn } from '#core/class/sources.ts'
import { correctorPath } from '#core/files/corrections.ts'
import { startedBy } from '#core/plan/plan.ts'
import { isMachine } from '#core/spec/drivers.ts'
import { sharedLossNotice } from '#core/status/reasons.ts'
import { type MachineRecords, readMachineRecords } from '#store/classes/machine-records.ts'
import { getCopy, waitForBoots, type Warn } from '../copies.ts'
import { applyCopy } from '../exercise.ts'
import { type Measured, measureCopy } from '../measure.ts'
import { startOf } from '../starts.ts'
import { isRunning, machineOf, runScript } from './machine.ts'
import { type CopyUpdate, planUpdate, type UpdateParts } from './plan.ts'
import { readSettings, returnSettings } from './return-settings.ts'
import { restartStopped, stopMachines } from './stop-machines.ts'

const maxNamed = 5
const maxErrorLength = 200

export interface Updating extends UpdateParts {
  readonly stored: Class
  readonly timeoutMs: number
}

/** Throws ViolinError, also if work of the student is missing afterwards. */
export async function updateCopy(parts: Updating, student: Student, warn: Warn): Promise<void> {
  const { service, current, timeoutMs } = parts
  const records = await readMachineRecords(parts.folder, student.id)
  await restartStopped(parts, student, records)
  const missing = await returnWork(parts, student, records, null, warn)
  const before = await measure(parts, student, true)
  // The student may have worked since the plan was shown.
  const update = await planUpdate(parts, student)
  await saveWork(service, update, records)
  let latest: Student = { ...student, unfinished: current.number }
  await current.put(latest, records)
  const onSigned = (): Promise<void> => {
    for (const [name, { baseline, pending }] of records)
      if (pending !== undefined) records.set(name, { baseline, pending: { ...pending, isStopped: false } })
    return current.put((latest = { ...latest, version: current.number }), records)
  }
  const onWarning: Warn = (text) => {
    if (!isFalseLoss(text, update)) warn(text)
  }
  const failure = await stopMachines(parts, update)
    .then(() => applyCopy(service, update.topology, timeoutMs, onWarning, onSigned))
    .then(() => null, errorData)
  if (failure !== null) await restartStopped(parts, latest, records)
  // If one machine fails, the others still need their work.
  if (failure?.code === 'boot-failed') await waitForBoots(service, latest, timeoutMs)
  missing.push(...(await returnWork(parts, latest, records, update, warn)))
  const lack = `the copy lacks ${listFirst(missing, maxNamed)}`
  const waiting = [...records].flatMap(([name, { pending }]) => (pending === undefined ? [] : name))
  if (failure !== null || waiting.length > 0) {
    if (missing.length > 0) warn(lack)
    if (waiting.length > 0) warn('the student cannot hand in until the update is finished')
    const message = failure?.message ?? `not running: ${listFirst(waiting, maxNamed)}`
    throw new ViolinError(
      failure?.code ?? 'refused',
      message,
      'correct that and update again; the typed settings are stored'
    )
  }
  await assertCorrected(service, update)
  await current.assign(student, update.copy.id, records)
  const was = before.result.report
  const now = (await measure(parts, latest, false)).result.report
  if (isWorse(now, was))
    warn(`${pointsText(now)} right after the update; the ${pointsText(was)} from before are stored`)
  if (missing.length > 0)
    throw new ViolinError('refused', lack, 'type the settings again; the earlier points are stored')
}

/**
 * A host reports each shared folder that begins again, and cannot know that a machine has brought its files. It repeats that
 * warning for as long as the machine runs.
 */
function isFalseLoss(warning: string, { plan, shared }: CopyUpdate): boolean {
  const [machine = '', places] = warning.split(`: it started ${sharedLossNotice} `)
  if (places === undefined) return false
  const isCarried = (place: string): boolean =>
    shared.carriages.some(({ path }) => `${place} `.startsWith(`${path} `))
  return !startedBy(plan.steps).has(machine) || places.split(', ').every(isCarried)
}

/** Throws ViolinError if a step has failed. */
async function assertCorrected(service: Service, { copy, topology }: CopyUpdate): Promise<void> {
  for (const { name, files } of topology.entities) {
    if (!files.some(({ path }) => path === correctorPath)) continue
    const errors = await runScript(
      machineOf({ service, copy }, name),
      'check its files',
      `sh ${correctorPath} errors`
    )
    if (errors.length > 0)
      throw new ViolinError(
        'refused',
        `${name} could not correct its files: ${printable(errors.toString().trim(), maxErrorLength)}`,
        `remove the cause, run \`violin restart ${copy.name}/${name}\`, and update again`
      )
  }
}

/** Runs the checks, and stores their result. */
async function measure(
  { service, stored, versions }: Updating,
  student: Student,
  withWork: boolean
): Promise<Measured> {
  const checks = await versions.checksOf(stored, student)
  const measured = await measureCopy(service, student, {
    kind: 'grade',
    atMs: Date.now(),
    checks,
    withWork,
    mayBoot: true
  })
  await service.addClassResult({ name: stored.name, ...measured })
  return measured
}

/** Adds the pending work of each machine that the update changes. A stopped one needs it even if the `apply` fails. */
async function saveWork(service: Service, update: CopyUpdate, records: MachineRecords): Promise<void> {
  const { copy, versions, plan, machines, shared } = update
  const changed = new Set(
    plan.steps.flatMap(({ kind, what, name }) => (what === 'entity' && kind !== 'keep' ? name : []))
  )
  for (const formerName of new Set([...machines.map((one) => one.formerName), ...shared.stopping])) {
    const { entity, savesFrr = false } = machines.find((one) => one.formerName === formerName) ?? {}
    if (entity !== undefined && (!isMachine(entity) || !changed.has(entity.name))) continue
    const machine = { service, violin: copy.id, entity: formerName }
    const former = findByName(versions[0].entities, formerName)
    const { baseline, pending } = records.get(formerName) ?? {}
    const changes =
      former !== undefined && isRunning(copy, formerName)
        ? changesOf(
            { settings: await readSettings(machine), start: await startOf(service, copy.id, former) },
            baseline
          )
        : { typed: [], deleted: [], rules: { former: [], own: [] } }
    const isStopped = shared.stopping.has(formerName)
    // A machine that has not run since an earlier update still waits for the work of that one.
    const record = { baseline, pending: { ...changes, savesFrr, ...pending, isStopped } }
    if (entity !== undefined) records.set(entity.name, record)
    if (isStopped) records.set(formerName, record)
  }
}

/**
 * Returns the pending work to the machines that run, stores their new baselines, and names what is missing. `update` is null
 * for the work of an earlier update.
 */
async function returnWork(
  { service, versions, current }: Updating,
  student: Student,
  records: MachineRecords,
  update: CopyUpdate | null,
  warn: Warn
): Promise<string[]> {
  const copy = await getCopy(service, student)
  const { entities } = await versions.topologyOf(student)
  const missing: string[] = []
  for (const name of records.keys()) if (findByName(copy.entities, name) === undefined) records.delete(name)
  for (const [name, { baseline = [], pending }] of records) {
    const entity = findByName(entities, name)
    if (pending === undefined || entity === undefined || !isRunning(copy, name)) continue
    const machine = { service, violin: copy.id, entity: name }
    const start = await startOf(service, copy.id, entity)
    const { kept, given, lacking, replaced } = await returnSettings(machine, pending, start)
    missing.push(...lacking.map((text) => `${text} in ${name}`))
    for (const one of replaced)
      warn(`${name} has the student's settings instead of ${one.name} of the exercise`)
    for (const one of withGoneAddresses(kept, update?.copy ?? copy, copy))
      warn(`${one.name} in ${name} has an address that the correction removes`)
    // After an interruption, the student may have typed some of these settings.
    const sourcesOf = sourcesIn(start)
    const isGiven = (one: Setting): boolean =>
      update !== null || common([one], baseline).length > 0 || sourcesOf(one).length > 0
    records.set(name, {
      baseline: [...given.filter(isGiven), ...without(stillDeleted(pending, start), given)]
    })
    await current.put(student, records)
  }
  return missing
}

/** The checks cannot reveal a former gateway, because the cache of ARP still leads to it. */
function withGoneAddresses(settings: readonly Setting[], before: Show, after: Show): Setting[] {
  const addressesOf = ({ entities }: Show): unknown[] =>
    entities.flatMap(({ nics }) => nics.flatMap(({ ips }) => ips.map((ip) => ip.split('/')[0])))
  const former = new Set(addressesOf(before))
  const present = new Set(addressesOf(after))
  return settings.filter(({ name }) =>
    name.split(/[ "]/).some((word) => former.has(word) && !present.has(word))
  )
}
