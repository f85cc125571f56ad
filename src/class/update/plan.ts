/** Plans another version of the exercise for a copy. It changes nothing. */
import type { Service } from '#api/contract.ts'
import type { Plan, Show } from '#api/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import { redactSecrets, secretsAmong } from '#core/base/secrets.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { Student } from '#core/class/class.ts'
import type { Mount } from '#core/class/folder-origins.ts'
import type { PendingWork } from '#core/class/carry.ts'
import { findRenames } from '#core/class/renames.ts'
import { deletionNotice } from '#core/plan/plan.ts'
import { correctionsFolder } from '#core/files/corrections.ts'
import { evictionNotice } from '#core/files/trash.ts'
import { shortened } from '#core/plan/value-changes.ts'
import type { Topology, TopologyEntity } from '#core/spec/spec.ts'
import { readPendingWork } from '#store/classes/machine-records.ts'
import { getCopy } from '../copies.ts'
import { withClassRemedy } from '../exercise.ts'
import { gradable } from '../measure.ts'
import type { CopyVersions, CurrentVersion } from '../versions.ts'
import { type Correcting, isRunning } from './machine.ts'
import { type OwnUpdate, planOwnFiles } from './own-files.ts'
import { SharedUpdate } from './shared.ts'
import { ownPlace, withSteps } from './steps.ts'
import { assertResumed } from './unfinished.ts'

type PlanStep = Plan['steps'][number]

export interface UpdateParts {
  readonly service: Service
  readonly current: CurrentVersion
  readonly versions: CopyVersions
  readonly folder: string
}

export interface CopyPlan {
  /** The exercise before and after the correction. */
  readonly versions: readonly [Topology, Topology]
  readonly plan: Plan
  /** What happens to the work, where it does not simply stay. */
  readonly notes: readonly string[]
}

export interface CopyUpdate extends CopyPlan {
  readonly copy: Show
  /** The corrected exercise with its steps. */
  readonly topology: Topology
  readonly machines: readonly MachineUpdate[]
  readonly shared: SharedUpdate
}

export interface MachineUpdate extends OwnUpdate {
  readonly entity: TopologyEntity
  readonly formerName: string
}

/** Throws Error. */
export async function planUpdate(
  { service, current, versions, folder }: UpdateParts,
  student: Student
): Promise<CopyUpdate> {
  await assertResumed(folder, student)
  const pending = await readPendingWork(folder, student)
  const copy = gradable(withRestarts(await getCopy(service, student), pending), true)
  const former = await versions.topologyOf(student)
  const next = current.copyOf(student)
  const applied = await service.topology({ name: copy.id })
  const renames = findRenames(former.entities, next.entities)
  const formerName = ({ name }: TopologyEntity): string =>
    findByName(applied.entities, name) === undefined ? (renames.get(name) ?? name) : name
  const staying = new Set(
    next.entities
      .filter((one) => one.keep && findByName(copy.entities, formerName(one))?.keep)
      .map(formerName)
  )
  const parts = { service, copy, former, applied, staying, isUnfinished: student.unfinished !== undefined }
  const entities = next.entities.map((one) =>
    formerName(one) === one.name ? one : { ...one, formerName: formerName(one) }
  )
  // Each host has its own shared folders, and only a plan shows the hosts.
  const hasShared = entities.some((one) => one.shared !== undefined)
  const mounts = hasShared ? nextMounts(entities, copy, await planOf(service, { ...next, entities })) : []
  const shared = new SharedUpdate(parts)
  await shared.plan(mounts)
  const machines: MachineUpdate[] = []
  for (const entity of entities) machines.push(await planMachine(parts, entity, mounts, shared))
  const topology = { ...next, entities: machines.map(({ entity }) => entity) }
  const planned = await planOf(service, topology)
  const steps = planned.steps.map((step) => withStop(step, shared))
  const notes = new Set([
    ...Array.from(pending.keys(), (name) => `${name} gets its stored work back`),
    ...machines.flatMap((one) => one.notes),
    ...droppedFolders(planned, shared),
    ...shared.notes,
    ...lossesOf({ ...planned, steps }, copy, staying)
  ])
  const plan = { ...planned, steps: steps.map((step) => asInExercise(step, [former, next])) }
  return { copy, versions: [former, next], topology, plan, notes: [...notes], machines, shared }
}

/** An update first restarts the machines that an interrupted one has stopped. */
function withRestarts(copy: Show, pending: ReadonlyMap<string, PendingWork>): Show {
  const entities = copy.entities.map((one) =>
    one.state === 'stopped' && pending.get(one.name)?.isStopped === true
      ? { ...one, state: 'pending' as const }
      : one
  )
  return { ...copy, entities }
}

async function planOf(service: Service, topology: Topology): Promise<Plan> {
  const plan = await service.plan({ topology }).catch((error: unknown) => {
    throw withClassRemedy(error)
  })
  if (plan.refused === undefined) return plan
  throw new ViolinError('refused', plan.refused.message, plan.refused.remedy)
}

async function planMachine(
  parts: Correcting,
  next: TopologyEntity,
  mounts: readonly Mount[],
  { folders }: SharedUpdate
): Promise<MachineUpdate> {
  const { name, formerName = name } = next
  const own = await planOwnFiles(parts, next)
  const shared = mounts
    .filter(({ machine }) => machine === formerName)
    .flatMap((one) => folders.get(one) ?? [])
  const entity = withSteps(
    { ...next, files: own.files, ...(next.shared && { shared: shared.map(({ folder }) => folder) }) },
    new Map([[ownPlace, own.steps], ...shared.map(({ folder, steps }) => [folder.path, steps] as const)])
  )
  const notes = name === formerName ? own.notes : [`${name} gets the work of ${formerName}`, ...own.notes]
  return { ...own, entity, formerName, notes }
}

function withStop(step: PlanStep, { stopping }: SharedUpdate): PlanStep {
  const keepsRunning = step.what === 'entity' && (step.kind === 'keep' || step.kind === 'change')
  return keepsRunning && stopping.has(step.name)
    ? { ...step, kind: 'restart', why: 'its shared folder is copied' }
    : step
}

/** Hides the files and the command that bring the correction. The daemon's text on the fate of files does not know them. */
function asInExercise(step: PlanStep, versions: CopyPlan['versions']): PlanStep {
  const [former, next] = versions.map(({ entities }) => findByName(entities, step.name)?.run)
  const values = (step.values ?? []).flatMap((value) => {
    if (value.of !== `${step.name} run`) return value.of.includes(correctionsFolder) ? [] : value
    const env = versions.flatMap(({ entities }) => Object.entries(findByName(entities, step.name)?.env ?? {}))
    const [from = null, to = null] = [former, next].map(
      (run) => run && shortened(redactSecrets(run, secretsAmong(env))).text
    )
    return former === next ? [] : { ...value, from, to }
  })
  const why = step.why.replace(/; .*/, '')
  return { ...step, values, why: former === next ? why.replace(/, run\b|\brun, /, '') : why }
}

function nextMounts(entities: Topology['entities'], copy: Show, { steps }: Plan): Mount[] {
  const starts = steps.filter(({ kind, what }) => what === 'entity' && (kind === 'restart' || kind === 'add'))
  return entities.flatMap(({ name, formerName: machine = name, shared = [] }) => {
    const present = (findByName(copy.entities, machine) ?? copy.entities[0])?.host ?? null
    const { hosts = [] } = findByName(starts, name) ?? {}
    // A machine keeps running on any of its hosts.
    const stays = isRunning(copy, name) && hosts.some((one) => one === present)
    return shared.map((folder) => ({ machine, host: stays ? present : (hosts[0] ?? present), folder }))
  })
}

/** Promises no trash if the plan warns of deletions, because that warning does not list every folder. */
function droppedFolders({ notes = [] }: Plan, { dropped }: SharedUpdate): string[] {
  const isTrashFull = notes.some((note) => note.includes(evictionNotice))
  const fate = isTrashFull ? '' : ', which goes to the trash unless another machine has it'
  return dropped.map(({ machine, folder }) => `${machine} loses ${folder.path}${fate}`)
}

function lossesOf({ steps }: Plan, copy: Show, staying: ReadonlySet<string>): string[] {
  return steps.flatMap(({ kind, what, name, why }) => {
    if (what !== 'entity' || (kind !== 'restart' && kind !== 'remove')) return []
    if (staying.has(name)) return []
    return findByName(copy.entities, name)?.keep
      ? `the files of ${name} ${why.includes(deletionNotice) ? 'are deleted' : 'go to the trash'}`
      : `${name} has no \`keep:\`, and loses the files that students have written`
  })
}

export function changesNetwork({ steps }: Plan): boolean {
  return steps.some(({ kind }) => kind !== 'keep')
}
