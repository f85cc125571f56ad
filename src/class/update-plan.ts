/** Gives a copy another version of the exercise, and keeps the student's files and typed settings. */
import { hash } from 'node:crypto'
import type { Service } from '#api/contract.ts'
import type { Plan, Show } from '#api/results.ts'
import { readOutput } from '#client/streams/entity-output.ts'
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { listFirst } from '#core/base/list-first.ts'
import type { Student } from '#core/class/class.ts'
import { carrySettings, type Setting, type Start, without } from '#core/class/settings.ts'
import { frrPath } from '#core/routing/config-paths.ts'
import { isMachine } from '#core/spec/drivers.ts'
import type { EntityFile, Topology, TopologyEntity } from '#core/spec/spec.ts'
import { getCopy, type Warn } from './copies.ts'
import { applyCopy } from './exercise.ts'
import { gradable } from './measure.ts'
import { settingsIn, startOf } from './starts.ts'
import { machineTimeoutMs, readMachine } from './work.ts'

/** Ends the name of a corrected file beside the student's own. */
const correctedSuffix = '.new'
/** A larger file of an exercise is replaced, and the student's edit goes to the trash. */
const maxEditedBytes: number = 2 ** 20
const maxNamed = 5

export interface CopyUpdate {
  readonly copy: Show
  /** The exercise before and after the correction. */
  readonly versions: readonly [Topology, Topology]
  /** The corrected exercise with the student's files. */
  readonly topology: Topology
  readonly plan: Plan
  /** Files that both the student and the correction have changed. */
  readonly conflicts: readonly { readonly entity: string; readonly path: string }[]
}

/** Throws ViolinError. */
export async function planUpdate(
  service: Service,
  student: Student,
  versions: CopyUpdate['versions']
): Promise<CopyUpdate> {
  const copy = gradable(await getCopy(service, student))
  const [former, next] = versions
  const applied = await service.topology({ name: copy.id })
  const conflicts: CopyUpdate['conflicts'][number][] = []
  const entities: TopologyEntity[] = []
  for (const entity of next.entities) {
    const { name } = entity
    const fileIn = (topology: Topology, path: string): EntityFile | undefined =>
      findByName(topology.entities, name)?.files.find((file) => file.path === path)
    const corrected = entity.files.filter((file) => !isSame(file, fileIn(former, file.path)))
    const paths = corrected.flatMap(({ path, data }) =>
      data.length <= maxEditedBytes && fileIn(former, path) ? path : []
    )
    const present =
      paths.length > 0 && isRunning(copy, name) ? await readMachine(service, copy.id, name, paths) : null
    const files = entity.files.flatMap((file) => {
      const { path } = file
      const [own, aside] = [fileIn(applied, path), fileIn(applied, path + correctedSuffix)]
      // An earlier update has kept the student's file.
      if (!corrected.includes(file)) return own && aside && !fileIn(former, aside.path) ? [own, aside] : file
      const edited = { ...file, data: present?.get(`files${path}`) ?? file.data }
      if (isSame(edited, file) || isSame(edited, fileIn(former, path))) return file
      conflicts.push({ entity: name, path })
      return [edited, { ...file, path: path + correctedSuffix }]
    })
    entities.push({ ...entity, files })
  }
  const topology = { ...next, entities }
  const plan = await service.plan({ topology })
  if (plan.refused !== undefined) throw new ViolinError('refused', plan.refused.message, plan.refused.remedy)
  return { copy, versions, topology, plan, conflicts }
}

export function describeConflict({ entity, path }: CopyUpdate['conflicts'][number]): string {
  return path === frrPath
    ? `${entity} keeps the student's ${path}, with the corrected lines`
    : `${entity} keeps the student's ${path}; the corrected file is ${path}${correctedSuffix}`
}

export interface Updating {
  readonly timeoutMs: number
  readonly warn: Warn
  readonly onSigned: () => Promise<void>
}

/** Throws ViolinError, also if a setting of the student is missing afterwards. */
export async function applyUpdate(
  service: Service,
  update: CopyUpdate,
  { timeoutMs, warn, onSigned }: Updating
): Promise<void> {
  const { copy, versions, topology, plan } = update
  const before = new Map<TopologyEntity, MachineState>()
  for (const entity of changesNetwork(plan) ? versions[1].entities.filter(isMachine) : []) {
    const former = findByName(versions[0].entities, entity.name)
    if (former !== undefined && isRunning(copy, entity.name))
      before.set(entity, await stateOf(service, copy.id, former))
  }
  // If one machine fails, the others still need their settings.
  const [applied] = await Promise.allSettled([applyCopy(service, topology, timeoutMs, warn, onSigned)])
  const missing: string[] = []
  for (const [entity, state] of before) {
    const names = await carryOver(service, update, entity, state).catch(() => ['all typed settings'])
    missing.push(...names.map((name) => `${name} in ${entity.name}`))
  }
  const loss = `the copy lacks ${listFirst(missing, maxNamed)}`
  if (applied.status === 'rejected') {
    if (missing.length > 0) warn(loss)
    throw applied.reason
  }
  if (missing.length > 0)
    throw new ViolinError('refused', loss, 'type them again; the points from before the update are stored')
}

export function changesNetwork({ steps }: Plan): boolean {
  return steps.some(({ kind }) => kind !== 'keep')
}

interface MachineState {
  readonly settings: readonly Setting[]
  readonly start: Start
}

async function stateOf(service: Service, violin: string, entity: TopologyEntity): Promise<MachineState> {
  const settings = settingsIn(await readMachine(service, violin, entity.name, []))
  return { settings, start: await startOf(service, violin, entity) }
}

/** Returns the names of the settings that could not be made. */
async function carryOver(
  service: Service,
  { copy, conflicts }: CopyUpdate,
  entity: TopologyEntity,
  before: MachineState
): Promise<string[]> {
  const after = await stateOf(service, copy.id, entity)
  const keepsFrr = conflicts.some((one) => one.entity === entity.name && one.path === frrPath)
  const { kept, remove, add } = carrySettings(
    [before.settings, after.settings],
    [before.start, after.start],
    keepsFrr
  )
  if (remove.length + add.length === 0) return []
  const request = { violin: copy.id, entity: entity.name, maxBytes: maxEditedBytes }
  const run = async (argv: readonly string[]): Promise<boolean> =>
    (await readOutput(service, { ...request, argv, signal: AbortSignal.timeout(machineTimeoutMs) })) !== null
  const failed: Setting[] = []
  for (const setting of remove) await run(setting.remove)
  for (const setting of add) if (!(await run(setting.add))) failed.push(setting)
  const unsaved = keepsFrr && !(await run(['vtysh', '-c', 'write'])) ? [`a corrected ${frrPath}`] : []
  const { settings } = await stateOf(service, copy.id, entity)
  const stayed = without(remove, without(remove, settings)).map(({ name }) => `the removal of ${name}`)
  return [...new Set(without([...kept, ...failed], settings).map(({ name }) => name)), ...stayed, ...unsaved]
}

function isRunning({ entities }: Show, name: string): boolean {
  return findByName(entities, name)?.state === 'running'
}

function isSame(file: EntityFile, other: EntityFile | undefined): boolean {
  return (
    other !== undefined && hash('sha256', file.data) === (other.stored?.hash ?? hash('sha256', other.data))
  )
}
