/** Plans another version of the exercise for a copy. The student's files become part of its topology, so one `apply` brings both. */
import type { Service } from '#api/contract.ts'
import type { Plan, Show } from '#api/results.ts'
import { hashOf } from '#client/lab-folder/entries.ts'
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { listFirst } from '#core/base/list-first.ts'
import type { Student } from '#core/class/class.ts'
import type { Mount } from '#core/class/folder-origins.ts'
import { correctedPaths, mergeFiles } from '#core/class/merge-files.ts'
import { findRenames } from '#core/class/renames.ts'
import { deletionNotice } from '#core/plan/plan.ts'
import { frrPath } from '#core/routing/config-paths.ts'
import type { EntityFile, Topology, TopologyEntity } from '#core/spec/spec.ts'
import { readPendingWork } from '#store/classes/machine-records.ts'
import { getCopy } from '../copies.ts'
import { gradable } from '../measure.ts'
import type { CopyVersions, CurrentVersion } from '../versions.ts'
import { isReadable, isRunning } from './machine.ts'
import { readOwnFiles } from './own-files.ts'
import { type Merging, SharedWork } from './shared.ts'

const maxNamed = 3
const maxPlans = 3
const formerFrrPath = `${frrPath}.before-update`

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
  /** The corrected exercise with the student's files. */
  readonly topology: Topology
  readonly machines: readonly MachineUpdate[]
  readonly leftovers: SharedWork['leftovers']
}

export interface MachineUpdate {
  readonly entity: TopologyEntity
  readonly formerName: string
  /** The corrected frr.conf replaces one that the student has saved. */
  readonly savesFrr: boolean
  readonly notes: readonly string[]
}

/** Throws Error. */
export async function planUpdate(
  { service, current, versions, folder }: UpdateParts,
  student: Student
): Promise<CopyUpdate> {
  const copy = gradable(await getCopy(service, student), true)
  const [former, next] = [await versions.topologyOf(student), current.copyOf(student)]
  const applied = await service.topology({ name: copy.id })
  const renames = findRenames(former.entities, next.entities)
  const formerName = ({ name }: TopologyEntity): string =>
    findByName(applied.entities, name) === undefined ? (renames.get(name) ?? name) : name
  const staying = new Set(
    next.entities
      .filter((one) => one.keep && findByName(copy.entities, formerName(one))?.keep)
      .map(formerName)
  )
  const merging = { service, copy, former, applied, staying }
  const machines: MachineUpdate[] = []
  for (const entity of next.entities) machines.push(await mergeMachine(merging, entity, formerName(entity)))
  const entities = machines.map(({ entity }) => entity)
  const { topology, plan, sharedWork } = await planWithSharedWork(merging, { ...next, entities })
  const losses = lossesOf(plan, copy, staying)
  // The daemon adds the fate of files to its reasons, but does not know that the new files are the student's own.
  const steps = plan.steps.map((step) => ({ ...step, why: step.why.replace(/; .*/, '') }))
  const returns = [...(await readPendingWork(folder, student)).keys()].map(
    (name) => `${name} gets its stored work back`
  )
  const notes = [
    ...new Set([...returns, ...machines.flatMap((one) => one.notes), ...sharedWork.notes, ...losses])
  ]
  const { leftovers } = sharedWork
  return { copy, versions: [former, next], topology, plan: { ...plan, steps }, notes, machines, leftovers }
}

/** The files of a shared folder depend on the hosts of its machines, and only a plan shows these. Throws Error. */
async function planWithSharedWork(
  merging: Merging,
  next: Topology
): Promise<{ topology: Topology; plan: Plan; sharedWork: SharedWork }> {
  const { service, copy } = merging
  let mounts = nextMounts(next, copy, [])
  for (let attempt = 0; attempt < maxPlans; attempt++) {
    const sharedWork = new SharedWork(merging)
    const merged = Map.groupBy(await sharedWork.merge(mounts), ({ machine }) => machine)
    const entities = next.entities.map((entity) => {
      const shared = merged.get(entity.formerName ?? entity.name)?.map(({ folder }) => folder)
      return { ...entity, ...(shared && { shared }) }
    })
    const topology = { ...next, entities }
    const plan = await service.plan({ topology })
    if (plan.refused !== undefined)
      throw new ViolinError('refused', plan.refused.message, plan.refused.remedy)
    const planned = nextMounts(next, copy, plan.steps)
    if (mounts.every(({ host }, at) => host === planned[at]?.host)) return { topology, plan, sharedWork }
    mounts = planned
  }
  throw new ViolinError('refused', 'the hosts of its machines changed during the plan', 'update again')
}

/** Without steps, no machine moves, and new ones have the host of the first. */
function nextMounts({ entities }: Topology, copy: Show, steps: Plan['steps']): Mount[] {
  const starts = steps.filter(({ kind, what }) => what === 'entity' && (kind === 'restart' || kind === 'add'))
  return entities.flatMap(({ name, formerName: machine = name, shared = [] }) => {
    const present = (findByName(copy.entities, machine) ?? copy.entities[0])?.host ?? null
    const { hosts = [] } = findByName(starts, name) ?? {}
    // A machine keeps running on any of its hosts.
    const stays = isRunning(copy, name) && hosts.some((one) => one === present)
    return shared.map((folder) => ({ machine, host: stays ? present : (hosts[0] ?? present), folder }))
  })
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

async function mergeMachine(
  merging: Merging,
  next: TopologyEntity,
  formerName: string
): Promise<MachineUpdate> {
  const { service, copy } = merging
  const { name } = next
  const applied = findByName(merging.applied.entities, formerName)
  const former = (applied && findByName(merging.former.entities, formerName)?.files) ?? []
  const notes = name === formerName ? [] : [`${name} gets the work of ${formerName}`]
  const paths = correctedPaths(former, next.files, hashOf)
  let present = applied?.files ?? []
  if (applied?.keep && paths.length > 0) {
    if (isReadable(copy, formerName))
      present = await readOwnFiles({ service, violin: copy.id, entity: formerName }, applied, paths)
    else notes.push(`${formerName} does not run, so edits of ${listFirst(paths, maxNamed)} go to the trash`)
  }
  const { files, conflicts } = mergeFiles({ former, next: next.files, present }, hashOf)
  for (const { path, aside } of conflicts)
    notes.push(
      path === frrPath
        ? `${name} gets the corrected ${path} with the student's lines; the student's file is ${formerFrrPath}`
        : `${name} keeps the student's ${path}; the corrected file is ${aside}`
    )
  const frr = conflicts.find(({ path }) => path === frrPath)
  const entity = {
    ...next,
    ...(name !== formerName && { formerName }),
    files: frr ? withCorrectedFrr(files, frr.aside) : files
  }
  return { entity, formerName, savesFrr: frr !== undefined, notes }
}

/** FRR rewrites the lines that it loads, so only FRR itself can merge two configurations. */
function withCorrectedFrr(files: readonly EntityFile[], aside: string): EntityFile[] {
  const places = new Map([
    [frrPath, formerFrrPath],
    [aside, frrPath]
  ])
  return files.flatMap((file) =>
    file.path === formerFrrPath ? [] : { ...file, path: places.get(file.path) ?? file.path }
  )
}

export function changesNetwork({ steps }: Plan): boolean {
  return steps.some(({ kind }) => kind !== 'keep')
}
