/** Turns a topology object or file into a request, and applies it. */
import type { Plan, Progress } from '#api/results.ts'
import { Lifecycle } from '#client/lifecycle/lifecycle.ts'
import {
  findOtherLab,
  prepareApply,
  readRequest,
  type Source,
  type SourceOptions
} from '#client/lifecycle/source.ts'
import { ViolinError } from '#core/base/errors.ts'
import { listFirst } from '#core/base/list-first.ts'
import { printable } from '#core/base/printable.ts'
import type { MachineDriver } from '#core/spec/drivers.ts'
import { reportLine } from '#terminal/print.ts'
import type { FileEntity, FileNic, TopologyFile } from '#topology/schema.ts'
import type { Host } from '#client/base/host.ts'
import type { PullPolicy } from '#client/input/lab-images.ts'
import type { ConfirmOutside } from '#client/input/used-files.ts'
import { checkOptions, type OptionTypes } from './arguments.ts'
import { readObject, type Variables, variablesOf } from './objects.ts'

type EntityObject = Omit<FileEntity, 'nics'> & { readonly nics?: readonly (string | FileNic)[] }

/** The content of a topology file (docs/reference/topology.md). */
export interface TopologyObject extends Omit<TopologyFile, 'lans' | 'hosts' | 'routers'> {
  readonly lans?: TopologyFile['lans']
  readonly hosts?: Readonly<Record<string, EntityObject | null>>
  readonly routers?: Readonly<Record<string, EntityObject | null>>
}

/** A topology, the path of a topology file, lab or Compose file, or the text of a file with its name for messages. */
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
  /** Restarts machines that keep values or code of an earlier release. */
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
  /** Lets a file use files and folders outside its own folder. The paths in an object or a text need no permission. */
  readonly allowOutside?: boolean
  /** Gets the plan, the steps and the warnings. */
  readonly onProgress?: (row: Progress) => void
}

export const planOptions: OptionTypes<PlanOptions> = {
  folder: 'string',
  name: 'string',
  variables: 'object',
  driver: 'string',
  labRoot: 'string',
  local: 'boolean',
  update: 'boolean'
}

export const applyOptions: OptionTypes<ApplyOptions> = {
  ...planOptions,
  wait: 'boolean',
  timeoutMs: 'number',
  pull: 'string',
  replace: 'boolean',
  allowOutside: 'boolean',
  onProgress: 'function'
}

/** Name of a topology object in messages. */
const objectName = 'topology'
const maxNamedPaths = 5

export async function planSource(
  { service, isTemporary }: Host,
  source: TopologySource,
  options: PlanOptions
): Promise<Plan> {
  return service.plan(
    await readSource(source, options, (file, read) =>
      readRequest(service, file, { ...read, copiesLab: isTemporary })
    )
  )
}

/** Returns the name of the VIOLIN, and whether the daemon has created it for this request. */
export async function applySource(
  host: Host,
  source: TopologySource,
  options: ApplyOptions
): Promise<{ readonly name: string; readonly isCreated: boolean }> {
  const { wait = true, timeoutMs, pull = 'missing', replace = false, onProgress } = options
  let isCreated = false
  const follow = async (rows: AsyncIterable<Progress>): Promise<void> => {
    for await (const row of rows) {
      isCreated ||= createsViolin(row)
      onProgress?.(row)
    }
  }
  const prepared = await readSource(source, options, (file, read) =>
    prepareApply(host, file, {
      ...read,
      pull,
      timeoutMs,
      follow,
      confirmOutside: outsideRule(options)
    })
  )
  const { request } = prepared
  const clash = replace ? null : await findOtherLab(host.service, request)
  if (clash !== null)
    throw new ViolinError(
      'refused',
      clash.text,
      'run both with the option `name`, or use the option `replace`'
    )
  const lifecycle = new Lifecycle({ ...host, notify: reportLine })
  await follow(await prepared.apply(lifecycle, wait, timeoutMs))
  return { name: request.topology.name, isCreated }
}

/** Returns whether a row of `apply` is the plan of a VIOLIN that did not exist before. */
export function createsViolin(row: Progress): boolean {
  return row.kind === 'plan' && row.plan.steps.some(({ what, kind }) => what === 'violin' && kind === 'add')
}

export function outsideRule({ allowOutside }: Pick<ApplyOptions, 'allowOutside'>): ConfirmOutside {
  return (name, paths) => {
    if (allowOutside === true) return Promise.resolve()
    const message = `${name} reads files from outside its folder: ${printable(listFirst(paths, maxNamedPaths))}`
    return Promise.reject(new ViolinError('refused', message, 'permit that with the option `allowOutside`'))
  }
}

async function readSource<T>(
  source: TopologySource,
  { folder = '.', name, variables, driver, labRoot, local, update }: PlanOptions,
  reader: (file: Source, options: SourceOptions) => Promise<T>
): Promise<T> {
  const options = {
    name,
    labRoot,
    local,
    update,
    hidesChosenPorts: true as const,
    variables: variablesOf(variables),
    ...(driver && { driver })
  }
  const read = (file: Source): Promise<T> => reader(file, options)
  // The standard input of a program is not a topology.
  if (typeof source === 'string') return read(source === '-' ? './-' : source)
  if (typeof source !== 'object' || source === null)
    throw new ViolinError(
      'usage',
      `${String(source)} is not a topology`,
      'pass an object, or the path of a file'
    )
  if (!('yaml' in source))
    return readObject(source, objectName, (text) => read({ text, file: objectName, folder }))
  checkOptions('a topology with `yaml`', source, { yaml: 'string', file: 'string' })
  return read({ text: source.yaml, file: source.file ?? objectName, folder })
}
