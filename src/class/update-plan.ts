/** Plans another version of the exercise for a copy, so that the files which its student has edited stay. */
import { hash } from 'node:crypto'
import type { Service } from '#api/contract.ts'
import type { Plan, Show } from '#api/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { Student } from '#core/class/class.ts'
import { frrPath } from '#core/routing/config-paths.ts'
import type { EntityFile, Topology, TopologyEntity } from '#core/spec/spec.ts'
import { getCopy } from './copies.ts'
import { gradable } from './measure.ts'
import type { CopyVersions, CurrentVersion } from './versions.ts'
import { readMachine } from './work.ts'

/** Ends the name of a corrected file beside the student's own. */
const correctedSuffix = '.new'
/** A larger file of an exercise is replaced, and the student's edit goes to the trash. */
const maxEditedBytes: number = 2 ** 20

export interface UpdateParts {
  readonly service: Service
  readonly current: CurrentVersion
  readonly versions: CopyVersions
}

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
  { service, current, versions }: UpdateParts,
  student: Student
): Promise<CopyUpdate> {
  const copy = gradable(await getCopy(service, student), true)
  const [former, next] = [await versions.topologyOf(student), current.copyOf(student)]
  const applied = await service.topology({ name: copy.id })
  const conflicts: CopyUpdate['conflicts'][number][] = []
  const keepingAll = new Set<string>()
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
    const isRemoved = ({ path }: EntityFile): boolean => fileIn(next, path) === undefined
    if (
      present !== null &&
      paths.length === corrected.length &&
      !findByName(former.entities, name)?.files.some(isRemoved)
    )
      keepingAll.add(name)
    entities.push({ ...entity, files })
  }
  const topology = { ...next, entities }
  const plan = await service.plan({ topology })
  if (plan.refused !== undefined) throw new ViolinError('refused', plan.refused.message, plan.refused.remedy)
  // The daemon does not know that these new files are the student's own.
  const steps = plan.steps.map((step) =>
    keepingAll.has(step.name) ? { ...step, why: step.why.replace(/; edits of [^;]*/, '') } : step
  )
  return { copy, versions: [former, next], topology, plan: { ...plan, steps }, conflicts }
}

export function describeConflict({ entity, path }: CopyUpdate['conflicts'][number]): string {
  return path === frrPath
    ? `${entity} keeps the student's ${path}, with the corrected lines`
    : `${entity} keeps the student's ${path}; the corrected file is ${path}${correctedSuffix}`
}

export function changesNetwork({ steps }: Plan): boolean {
  return steps.some(({ kind }) => kind !== 'keep')
}

export function isRunning({ entities }: Show, name: string): boolean {
  return findByName(entities, name)?.state === 'running'
}

function isSame(file: EntityFile, other: EntityFile | undefined): boolean {
  return (
    other !== undefined && hash('sha256', file.data) === (other.stored?.hash ?? hash('sha256', other.data))
  )
}
