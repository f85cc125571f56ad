/** Plans another version of the exercise for a copy. The student's files become part of its topology, so one `apply` brings both. */
import type { Service } from '#api/contract.ts'
import type { Plan, Show } from '#api/results.ts'
import { hashOf } from '#client/lab-folder/entries.ts'
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { listFirst } from '#core/base/list-first.ts'
import type { Student } from '#core/class/class.ts'
import { correctedPaths, mergeFiles } from '#core/class/merge-files.ts'
import { findRenames } from '#core/class/renames.ts'
import { deletionNotice } from '#core/plan/plan.ts'
import { frrPath } from '#core/routing/config-paths.ts'
import type { EntityFile, SharedFolder, Topology, TopologyEntity } from '#core/spec/spec.ts'
import { readPendingWork } from '#store/classes/machine-records.ts'
import { getCopy } from '../copies.ts'
import { gradable } from '../measure.ts'
import type { CopyVersions, CurrentVersion } from '../versions.ts'
import { isReadable } from './machine.ts'
import { readOwnFiles } from './own-files.ts'
import { SharedWork } from './shared.ts'

const maxNamed = 3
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

interface Merging {
  readonly service: Service
  readonly copy: Show
  readonly former: Topology
  readonly applied: Topology
  readonly sharedWork: SharedWork
}

/** `moving`: the machines that take their shared folders to another host, by their present names. Throws Error. */
export async function planUpdate(
  parts: UpdateParts,
  student: Student,
  moving: ReadonlySet<string> = new Set()
): Promise<CopyUpdate> {
  const { service, current, versions, folder } = parts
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
  const sharedWork = new SharedWork(service, copy, { former, applied }, { staying, moving })
  const machines: MachineUpdate[] = []
  for (const entity of next.entities)
    machines.push(
      await mergeMachine({ service, copy, former, applied, sharedWork }, entity, formerName(entity))
    )
  const topology = { ...next, entities: machines.map(({ entity }) => entity) }
  const plan = await service.plan({ topology })
  if (plan.refused !== undefined) throw new ViolinError('refused', plan.refused.message, plan.refused.remedy)
  // Only the daemon's plan shows which machines move.
  const allMoving = new Set([...moving, ...movingWithFolders(plan, copy, machines)])
  if (allMoving.size > moving.size) return planUpdate(parts, student, allMoving)
  const losses = lossesOf(plan, copy, staying)
  // The daemon adds the fate of files to its reasons, but does not know that the new files are the student's own.
  const steps = plan.steps.map((step) => ({ ...step, why: step.why.replace(/; .*/, '') }))
  const returns = [...(await readPendingWork(folder, student)).keys()].map(
    (name) => `${name} gets its stored work back`
  )
  const notes = [...new Set([...returns, ...machines.flatMap((one) => one.notes), ...losses])]
  const { leftovers } = sharedWork
  return { copy, versions: [former, next], topology, plan: { ...plan, steps }, notes, machines, leftovers }
}

function movingWithFolders({ steps }: Plan, copy: Show, machines: readonly MachineUpdate[]): string[] {
  const starts = steps.filter(({ kind, what }) => what === 'entity' && (kind === 'restart' || kind === 'add'))
  return machines.flatMap(({ entity, formerName }) => {
    const [step, present] = [findByName(starts, entity.name), findByName(copy.entities, formerName)]
    return entity.shared && step && present && step.hosts[0] !== present.host ? formerName : []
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
  const { service, copy, sharedWork } = merging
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
  const shared: SharedFolder[] = []
  for (const folder of next.shared ?? []) {
    const merged = await sharedWork.merge(formerName, folder)
    shared.push({ ...folder, files: merged.files })
    if (!merged.isKept) notes.push(`work in ${folder.path} goes to the trash`)
    for (const { path, aside } of merged.conflicts)
      notes.push(`the student's ${folder.path + path} stays; the corrected file is ${folder.path + aside}`)
  }
  for (const { path, source } of applied?.shared ?? [])
    if (!shared.some((one) => one.path === path || (source !== '' && one.source === source)))
      notes.push(`${name} loses ${path}, which goes to the trash unless another machine has it`)
  const frr = conflicts.find(({ path }) => path === frrPath)
  const entity = {
    ...next,
    ...(name !== formerName && { formerName }),
    files: frr ? withCorrectedFrr(files, frr.aside) : files,
    ...(next.shared && { shared })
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
