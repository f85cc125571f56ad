/** Decides whether the copies of a lab get the image `router` for its tools. It needs more memory than `tiny`. */
import { randomBytes } from 'node:crypto'
import type { Service } from '#api/contract.ts'
import { reportFileNote } from '#client/input/file-notes.ts'
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { Class, Student } from '#core/class/class.ts'
import { isMachine } from '#core/spec/drivers.ts'
import { specLimits } from '#core/spec/limits.ts'
import type { Topology } from '#core/spec/spec.ts'
import { findCopy } from './copies.ts'

/** Leaves room for late students, and for copies that start at once and choose the same host. */
const headroom = 2

/** Students with equal values get the same images. */
export interface CopyImages {
  readonly hasCopy: boolean
  /** The machines of the student's copy, or else of the first one of the class. */
  readonly machines: readonly { readonly name: string; readonly image: string }[]
  /** The number of students who also have a copy, or also have none. */
  readonly copies: number
}

/** Returns a function whose results do not change while copies start. Both throw ViolinError. */
export async function copyImagesReader(
  service: Service,
  { students }: Class
): Promise<(student: Student) => Promise<CopyImages>> {
  const ids = new Set<string | null>((await service.list({})).map(({ id }) => id))
  const started = students.filter(({ violin }) => ids.has(violin))
  const known = new Map<Student | undefined, CopyImages['machines']>()
  return async (student) => {
    const hasCopy = ids.has(student.violin)
    const model = hasCopy ? student : started[0]
    if (model !== undefined && !known.has(model)) {
      const entities = (await findCopy(service, model))?.entities ?? []
      known.set(
        model,
        entities.map(({ name, image }) => ({ name, image }))
      )
    }
    const copies = hasCopy ? started.length : students.length - started.length
    return { hasCopy, machines: known.get(model) ?? [], copies }
  }
}

/** Returns the option `chooseTools` for copies on the hosts `among`. */
export function toolChooser(
  service: Service,
  among: readonly string[],
  { hasCopy, machines, copies }: CopyImages
): (withTools: Topology, withTiny: Topology) => Promise<Topology> {
  return async (withTools, withTiny) => {
    const changed = withTiny.entities.filter(
      ({ name, image }) => findByName(withTools.entities, name)?.image !== image
    )
    const present = changed.map(({ name }) => findByName(machines, name)?.image)
    if (changed.length === 0 || present.includes('tiny')) return withTiny
    if (hasCopy && present.every((image) => image === 'router')) return withTools
    if (await fits(service, among, withTools, headroom * copies)) return withTools
    reportFileNote(
      'the copies lack tools such as curl: the hosts have too little room for the image router; for a new class, add a host or raise `ownerMemoryMiB`'
    )
    return withTiny
  }
}

/** Plans the machines of all copies as one VIOLIN, without their networks and files. */
async function fits(
  service: Service,
  among: readonly string[],
  copy: Topology,
  copies: number
): Promise<boolean> {
  const machines = copy.entities.filter(isMachine)
  if (machines.length * copies > specLimits.entities) return false
  const bare = { kind: 'host', nics: [], env: {}, files: [] } as const
  const entities = Array.from({ length: copies }, () => machines)
    .flat()
    .map(({ driver, image, memoryMiB }, index) => ({ ...bare, name: `m${index}`, driver, image, memoryMiB }))
  const name = `class-${randomBytes(8).toString('hex')}`
  try {
    await service.plan({ topology: { name, lans: [], entities, among } })
    return true
  } catch (error: unknown) {
    if (error instanceof ViolinError) return false
    throw error
  }
}
