/** Turns a Compose file into the topology that `plan` and `up` send. */
import type { Service } from '#api/contract.ts'
import type { HostRow } from '#api/results.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { listFirst } from '#core/base/list-first.ts'
import { canKeepRoot, serviceDriver } from '#core/layout/service-driver.ts'
import type { MachineDriver } from '#core/spec/drivers.ts'
import { tinyImage } from '#core/spec/image.ts'
import { imageNameOf, looksLikeReference } from '#core/spec/image-reference.ts'
import type { Topology, TopologyEntity } from '#core/spec/spec.ts'
import type { Converted, ConvertOptions } from '#importer/formats/compose/convert.ts'
import type { ImageBuild } from '#importer/formats/compose/image-build.ts'
import type { FileAccess } from '#topology/files.ts'
import { type ParseOptions, parseTopology } from '#topology/parse.ts'
import { reportFileNote } from '../file-notes.ts'
import type { ConfirmOutside, UsedFiles } from '../used-files.ts'
import { type BindSituation, createFolders, ProjectBinds } from './binds.ts'
import { assertFormerVolumesStay } from './root-volumes.ts'
import { type ComposeFile, OpenProject } from './open.ts'
import { withPermittedPorts } from './permitted-ports.ts'
import type { BindUse } from '#importer/formats/compose/binds.ts'
import type { Choice } from '#importer/formats/compose/choice.ts'
import { textOfChosen, withUnchosen } from './chosen.ts'
import { withInternet } from './internet.ts'

/** The name under which the topology has the files that the conversion adds. */
const filesFolder = '.violin'
const maxNamed = 3
const isolationNote = 'services reach the Internet only with --internet; see docs/guides/from-compose.md'

export interface ComposeOptions {
  readonly variables?: ReadonlyMap<string, string>
  readonly driver?: MachineDriver
  /** Absent: all services that are on. */
  readonly choice?: Choice | undefined
  /** The networks that are not `internal` reach the Internet through this host. */
  readonly internet?: boolean | undefined
  /** Returns the daemon, which starts only after the file has proved valid. */
  readonly daemon?: () => Promise<Service>
  /** Absent: the caller sends no file to a host. */
  readonly confirmOutside?: ConfirmOutside
  /** Binds are the user's folders, mounted or mirrored; absent: they are private copies. */
  readonly mountsBinds?: true
  /** Gets the outside folders that services would write; absent: these are copies. */
  readonly confirmWrites?: ConfirmOutside
  /** Gets the names of the variables that the file takes from the environment. */
  readonly onInherited?: (names: readonly string[]) => void
  /** Gets the record of the files that the project uses, which is complete when it has been read. */
  readonly onUsed?: (used: UsedFiles) => void
  /** A program asks for its ports, because a temporary host moves them again. */
  readonly hidesChosenPorts?: true
  /** Builds images, and looks for the others in the user's tools; absent: the topology is only planned. */
  readonly prepareImages?: (builds: readonly ImageBuild[], others: readonly string[]) => Promise<void>
}

export interface ComposeParts {
  /** Returns the files of a folder. */
  readonly readBeside: (folder: string, used: UsedFiles) => Required<Omit<FileAccess, 'onFiles'>>
  /** Parses a topology, and gets its images. */
  readonly parse: (text: string, options: ParseOptions) => Promise<Topology>
  /** Replaces the name of the project. */
  readonly name: string | undefined
}

/** Throws ViolinError. */
export async function readCompose(
  file: ComposeFile,
  parts: ComposeParts,
  options: ComposeOptions
): Promise<Topology> {
  const { daemon, prepareImages, driver, choice = { services: [] }, internet = false } = options
  if (daemon === undefined)
    throw new ViolinError('usage', `${file.file} is a Compose file`, 'convert it first with `violin import`')
  const open = new OpenProject(file, options.variables, choice)
  options.onUsed?.(open.used)
  const places = { base: file.folder, filesFolder }
  const beside = parts.readBeside(file.folder, open.used)
  const binds = options.mountsBinds && new ProjectBinds(open, options.confirmWrites)
  const likely = binds?.likely(() => driver ?? 'netns') ?? []
  const trial = open.convert(
    { ...places, host: null, driverOf: () => driver ?? 'uml', mounted: likely },
    beside
  )
  const name = parts.name ?? open.project.name
  for (const note of open.notes) reportFileNote(note)
  options.onInherited?.([...open.reader.inherited].toSorted())

  await open.used.permit(name, options.confirmOutside)
  const parseOptionsOf = (converted: Converted): ParseOptions => ({
    ...withAddedFiles(beside, converted),
    file: file.file,
    errorAt: (path, problem, remedy) => open.reader.errorAt(converted.originOf(path), problem, remedy)
  })
  const { entities } = parseTopology(textOfChosen(trial), parseOptionsOf(trial))
  // `x-violin:` can name further files.
  await open.used.permit(name, options.confirmOutside)

  const service = await daemon()
  const situation = await situationOf(service, name, driver)
  if (situation.running === null && !internet) reportFileNote(isolationNote)
  const mounted = (await binds?.choose(situation)) ?? []
  const converted = open.convert({ ...places, ...situation, mounted })
  for (const note of open.notes) reportFileNote(note)
  const { builds, anyPorts, chosen, outerLans } = converted
  const images = [...new Set(entities.map(({ image }) => image))].filter(looksLikeReference)
  await prepareImages?.(
    builds,
    images.filter((image) => !builds.some((build) => build.image === image))
  )
  const missing = prepareImages === undefined ? await missingOf(service, images) : []
  const text = textOfChosen(converted)
  const parsed =
    missing.length === 0
      ? await parts.parse(text, parseOptionsOf(converted))
      : withStandIns(parseTopology(text, parseOptionsOf(converted)), missing)
  const limited = withUnchosen(parsed, situation.running, converted, choice)
  const topology = internet ? withInternet(limited, outerLans) : limited
  assertFormerVolumesStay(situation.running, topology)
  // A folder that is a copy after all can have links to further files.
  await open.used.permit(name, options.confirmOutside)
  if (prepareImages !== undefined)
    createFolders(
      file.folder,
      mounted.filter((use) => chosen.has(use.service.name))
    )
  if (prepareImages === undefined && builds.length > 0 && missing.length === 0)
    reportFileNote('only `up` builds, so this plan does not show changes of a build context')
  const permitted = await withPermittedPorts(service, { ...topology, name }, anyPorts)
  if (options.hidesChosenPorts !== true) for (const note of permitted.notes) reportFileNote(note)
  return { ...permitted.topology, ...fieldsOf(file, open, mounted) }
}

function fieldsOf(
  file: ComposeFile,
  { reader }: OpenProject,
  mounted: readonly BindUse[]
): Partial<Topology> {
  return {
    // So a project of the same name in another folder does not replace this one unasked. A mirror needs the folder, too.
    ...((file.origin !== 'text' || mounted.some(({ mirrors }) => mirrors !== undefined)) && {
      labFolder: file.folder
    }),
    ...(mounted.length > 0 && { grantsBinds: true }),
    ...(reader.hasSecrets && { hidesValues: true })
  }
}

function withAddedFiles(beside: Required<Omit<FileAccess, 'onFiles'>>, { storage }: Converted): FileAccess {
  return {
    ...beside,
    readFile: (local, maxBytes) => storage.files.get(local) ?? beside.readFile(local, maxBytes)
  }
}

async function situationOf(
  service: Service,
  name: string,
  chosen: MachineDriver | undefined
): Promise<BindSituation> {
  const [hosts, running] = await Promise.all([service.hosts({}), runningTopology(service, name)])
  const self = hosts.find((host) => host.self)
  if (running === null && chosen === undefined && self?.hasUsers !== true)
    reportFileNote('services are virtual machines here; namespaces start faster: docs/guides/without-root.md')
  const isShared =
    running !== null && self?.hasOnlyOwnNetns === true && (await hasOtherOwner(service, name, self.id))
  const hostsFor = (on: string | null | undefined): HostRow[] =>
    hosts.filter((host) => (on === undefined ? host.state === 'alive' : host.name === on || host.id === on))
  const formerOf = (machine: string): TopologyEntity | undefined =>
    findByName(running?.entities ?? [], machine)
  const driverOf: ConvertOptions['driverOf'] = (machine, on) =>
    chosen ?? serviceDriver(formerOf(machine), hostsFor(on), isShared)
  const canKeep: ConvertOptions['canKeep'] = (machine, driver, on) =>
    formerOf(machine)?.keep !== undefined || canKeepRoot(driver, hostsFor(on))
  return { service, name, running, host: self?.id ?? null, hostName: self?.name, driverOf, canKeep }
}

async function hasOtherOwner(service: Service, name: string, self: string): Promise<boolean> {
  const roles = await service.roles({ name })
  return roles.some(({ id, role, state }) => id !== self && role === 'owner' && state !== 'revoked')
}

function runningTopology(service: Service, name: string): Promise<Topology | null> {
  return service.topology({ name }).catch((error: unknown) => {
    if (['unknown-violin', 'ambiguous-name', 'not-owner', 'refused'].includes(errorData(error).code))
      return null
    throw error
  })
}

async function missingOf(service: Service, images: readonly string[]): Promise<string[]> {
  const rows = await service.images({})
  return images.filter(
    (image) => !rows.some(({ names, bytes }) => bytes !== null && names.includes(imageNameOf(image)))
  )
}

/** A user reads the plan of a downloaded file before `up` downloads or builds anything. */
function withStandIns(topology: Topology, missing: readonly string[]): Topology {
  reportFileNote(
    `\`up\` gets ${listFirst(missing, maxNamed)}; until then, the plan has the image tiny in their place`
  )
  const entities = topology.entities.map((entity) =>
    missing.includes(entity.image) ? { ...entity, image: tinyImage.name } : entity
  )
  return { ...topology, entities }
}
