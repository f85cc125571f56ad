/** Turns a topology object or file into a request, and applies it. */
import type { Service } from '#api/contract.ts'
import type { Plan, Progress } from '#api/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import { onHost } from '#core/layout/placement/whole.ts'
import type { MachineDriver } from '#core/spec/drivers.ts'
import type { Topology } from '#core/spec/spec.ts'
import type { FileEntity, FileNic, TopologyFile } from '#topology/schema.ts'
import type { Host } from '#client/base/host.ts'
import { type ExecPlaces, withExecPlaces } from '#client/input/import-notes.ts'
import { findImages, type GetImages, pullImages, type PullPolicy } from '#client/input/lab-images.ts'
import { pullImage } from '#client/input/pull-container.ts'
import { readTopology } from '#client/input/topology-file.ts'
import { withFolderSync, withRunningLab } from '#client/lab-folder/running-lab.ts'
import { readObject, type Variables, variablesOf } from './objects.ts'

type EntityObject = Omit<FileEntity, 'nics'> & { readonly nics?: readonly (string | FileNic)[] }

/** The content of a topology file (docs/reference/topology.md). */
export interface TopologyObject extends Omit<TopologyFile, 'lans' | 'hosts' | 'routers'> {
  readonly lans?: TopologyFile['lans']
  readonly hosts?: Readonly<Record<string, EntityObject | null>>
  readonly routers?: Readonly<Record<string, EntityObject | null>>
}

/** A topology, the path of a topology file or lab, or the text of a file with its name for messages. */
export type TopologySource = TopologyObject | string | { readonly yaml: string; readonly file?: string }

export interface PlanOptions {
  /** Folder to which the paths of an object or text are relative (default: the current one). */
  readonly folder?: string
  /** Replaces the name of the VIOLIN. */
  readonly name?: string
  /** Values of the variables in `vars:`. */
  readonly variables?: Variables
  /** Driver of entities without a `driver:` of their own. */
  readonly driver?: MachineDriver
  /** Folder whose files a containerlab file can bind (default: its own). */
  readonly labRoot?: string
  /** Runs all machines on this host. */
  readonly local?: boolean
  /** Restarts machines that keep values of an earlier release. */
  readonly update?: boolean
}

export interface ApplyOptions extends PlanOptions {
  /** Waits until all entities run (default: true). */
  readonly wait?: boolean
  /** Default: 120 s. */
  readonly timeoutMs?: number
  /** Downloads container images that this host does not have (default), or never. */
  readonly pull?: PullPolicy
  /** Lets a lab replace another VIOLIN that has the same name. */
  readonly replace?: boolean
  /** Gets the plan, the steps and the warnings. */
  readonly onProgress?: (row: Progress) => void
}

type PlanRequest = Parameters<Service['plan']>[0]
type ReadOptions = NonNullable<Parameters<typeof readTopology>[2]>

/** Name of a topology object in messages. */
const objectName = 'topology'

export async function planSource(
  { service }: Host,
  source: TopologySource,
  options: PlanOptions
): Promise<Plan> {
  return service.plan(
    await requestOf(service, source, options, {
      followLab: (next, lab) => withRunningLab(service, next, lab, false)
    })
  )
}

/** Returns the name of the VIOLIN. */
export async function applySource(
  host: Host,
  source: TopologySource,
  options: ApplyOptions
): Promise<string> {
  const { wait = true, timeoutMs = 120_000, pull = 'missing', replace = false, onProgress } = options
  let execPlaces: ExecPlaces = new Map()
  const request = await requestOf(host.service, source, options, {
    ...imageSources(host, pull, false),
    onLab: (places) => void (execPlaces = places),
    issuesCertificates: true,
    followLab: (next, lab) => withRunningLab(host.service, next, lab, true)
  })
  const clash = replace ? null : await findOtherLab(host.service, request)
  if (clash !== null)
    throw new ViolinError(
      'refused',
      clash.text,
      'run both with the option `name`, or use the option `replace`'
    )
  const rows = withExecPlaces(host.service.apply({ ...request, wait, timeoutMs }), execPlaces)
  for await (const row of withFolderSync(rows, host, request.topology)) onProgress?.(row)
  return request.topology.name
}

/** Returns how `readTopology` gets missing images. Downloads show their progress. */
export function imageSources(
  host: Host,
  pull: PullPolicy,
  json: boolean
): { readonly getImages: GetImages; readonly pullImage?: (image: string) => Promise<void> } {
  if (pull === 'never') return { getImages: findImages(host.service) }
  return { getImages: pullImages(host), pullImage: (image) => pullImage(host, image, { json }) }
}

/** Describes the other VIOLIN of the same name that a lab would replace; null: none. */
export async function findOtherLab(
  service: Service,
  request: PlanRequest
): Promise<{ readonly text: string; readonly plan: Plan } | null> {
  const { name, labFolder } = request.topology
  if (labFolder === undefined || !(await service.list({})).some((row) => row.name === name)) return null
  const plan = await service.plan(request)
  const text = describeClash(plan)
  return text === null ? null : { text, plan }
}

export function describeClash({ name, replacesLab, replacesViolin }: Plan): string | null {
  if (replacesLab !== undefined) return `${name} is the lab of ${replacesLab}`
  return replacesViolin === true ? `${name} is another VIOLIN of the same name` : null
}

async function requestOf(
  service: Service,
  source: TopologySource,
  { folder = '.', name, variables, driver, labRoot, local, update }: PlanOptions,
  more: ReadOptions
): Promise<PlanRequest> {
  const options = {
    ...more,
    name,
    labRoot,
    variables: variablesOf(variables),
    ...(driver === undefined ? {} : { driver })
  }
  const topology = await readSource(source, folder, (file) => readTopology(file, service, options))
  return planRequest(service, topology, { local, update })
}

/** Returns the request for `plan` and `apply`. */
export async function planRequest(
  service: Pick<Service, 'about'>,
  topology: Topology,
  { local, update }: Readonly<Record<'local' | 'update', boolean | undefined>>
): Promise<PlanRequest> {
  const placed = local === true ? onHost(topology, (await service.about({})).id) : topology
  return { topology: placed, ...(update === true ? { update } : {}) }
}

async function readSource(
  source: TopologySource,
  folder: string,
  read: (file: Parameters<typeof readTopology>[0]) => Promise<Topology>
): Promise<Topology> {
  // The standard input of a program is not a topology.
  if (typeof source === 'string') return read(source === '-' ? './-' : source)
  if (typeof source !== 'object' || source === null)
    throw new ViolinError(
      'usage',
      `${String(source)} is not a topology`,
      'pass an object, or the path of a file'
    )
  if ('yaml' in source) return read({ text: source.yaml, file: source.file ?? objectName, folder })
  return readObject(source, objectName, (text) => read({ text, file: objectName, folder }))
}
