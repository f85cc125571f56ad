/** Finds and reads the topology file of `apply`, `plan` and `run`. */
import { existsSync, lstatSync, readdirSync, realpathSync, statSync } from 'node:fs'
import { dirname, isAbsolute, join, resolve } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import { listFiles } from '#core/files/folder-entries.ts'
import { tinyImage } from '#core/spec/image.ts'
import type { FolderArchive, Topology } from '#core/spec/spec.ts'
import { isName } from '#core/base/name.ts'
import { decodeText } from '#core/base/text-file.ts'
import type { Service } from '#api/contract.ts'
import { maxFilesBytes } from '#core/spec/stored-files.ts'
import { chooseConversion } from '#importer/choose-conversion.ts'
import { type DeclaredFile, type FileAccess, type FilesListener, readerOf } from '#topology/files.ts'
import { type ForeignLab, Notes } from '#importer/foreign.ts'
import { readName } from '#importer/formats/compose/compose.ts'
import { mountedFilesOf } from '#importer/formats/lab-mounts.ts'
import { imagesOf } from '#importer/container.ts'
import { appliedFilesFolder } from '#core/files/lab-paths.ts'
import {
  violinNameOf,
  type WriteOptions,
  writeTopology,
  type WrittenTopology
} from '#importer/output/write.ts'
import { isFileContent, type LocalFile, type ReadFile } from '#topology/local-files.ts'
import { type ParseOptions, parseTopology } from '#topology/parse.ts'
import { openSource } from '#topology/include.ts'
import { ownPathsOf } from '#topology/own-paths.ts'
import type { MachineInput } from '#topology/input.ts'
import type { ReadTopology } from '#topology/scenario/scenario.ts'
import { declaredVariables, replaceVariables, variablesOfName } from '#topology/variables.ts'
import { type ComposeFile, findComposeFile, openCompose, OpenProject } from './compose/open.ts'
import { type ComposeOptions, readCompose } from './compose/read.ts'
import { reportFileNote } from './file-notes.ts'
import { type ExecPlaces, reportNotes } from './import-notes.ts'
import { digestsOf, labInputsOf } from './input-digests.ts'
import { findImages, type GetImages, type ImageSuppliers, supplyImages } from './lab-images.ts'
import { isContainerlab, isNamedAsLab, labFilesIn, readLabInput } from './import-source.ts'
import {
  type FolderOptions,
  followsFolders,
  importLab,
  type OpenedLab,
  withBoundFolders
} from './opened-lab.ts'
import { danglingLinkNote, loadEntries, type PackedFolder, packFolder } from './pack-folder.ts'
import { type ConfirmOutside, UsedFiles } from './used-files.ts'
import { issueCertificates } from '../lab-folder/certificates.ts'
import {
  isBelow,
  listLocal,
  maxReadBytes,
  readFileAt,
  readInside,
  readLocal,
  writeInside,
  writeUserFile
} from '../base/user-file.ts'

/** Name of standard input in messages. */
const inputName = 'standard input'

/** The text of a topology, and access to its files. */
interface TopologyText extends FileAccess {
  readonly text: string
  /** Its name in messages. */
  readonly file: string
}

/** A topology that a program passes. The paths in its text need no permission. */
export interface InlineTopology {
  readonly text: string
  /** Its name in messages. */
  readonly file: string
  /** The folder to which its paths are relative. */
  readonly folder: string
}

/** The files that a topology uses, by their paths in it. */
export interface FilesBeside extends Required<Omit<FileAccess, 'onFiles'>> {
  /** Throws ViolinError. */
  readonly writeFile: (local: string, data: Uint8Array) => Promise<void>
}

/** Settings that replace those of the file. */
export interface ReadOptions
  extends Pick<ParseOptions, 'keep'>, ImageSuppliers, ComposeOptions, FolderOptions {
  /** Gets the images of a lab; absent: only those that this host has. */
  readonly getImages?: GetImages
  /** The folder whose files a lab can use; absent: its own. */
  readonly labRoot?: string | undefined
  /** Gets the places of a lab's `exec` lines. */
  readonly onLab?: (places: ExecPlaces, lab: ForeignLab) => void
  /** With it, nodes get tools if these fit, unless more machines restart then. */
  readonly countRestarts?: (next: Topology) => Promise<number>
  /** With it, nodes get tools if it chooses that topology of a lab. */
  readonly chooseTools?: (withTools: Topology, withTiny: Topology) => Promise<Topology>
  /** Adds the field `inputs`, for a topology that is applied as it was read. */
  readonly hasInputs?: true
  /** Reads the folders of `shared:` as single files, which `class update` compares. */
  readonly listsFolders?: true
  /** The folder of the host, which remembers the large folders of `shared:`. */
  readonly hostFolder?: string
  /** Replaces the name in the file. */
  readonly name?: string | undefined
}

/**
 * Reads a topology file, standard input (`-`), or the only `*.violin.yaml` of a folder (default: this one). Imports
 * labs of other tools and Compose files. Checks the images if a daemon is given as `service`. Throws ViolinError.
 */
export async function readTopology(
  file: string | InlineTopology | undefined,
  service?: Pick<Service, 'images'>,
  options: ReadOptions = {}
): Promise<Topology> {
  const { pullImage, buildImage, checkTopology, labRoot, name, hasInputs, variables, driver, keep } = options
  const opened =
    typeof file === 'object'
      ? openText(file, options.hostFolder)
      : file === '-'
        ? openInput(await readInput())
        : openTopology(file ?? defaultSource(), labRoot, followsFolders(options), options.hostFolder)
  if (!('compose' in opened)) assertNoComposeOptions(options)
  const confirmOutside =
    typeof file === 'object' ? exceptOwnPaths(file, options.confirmOutside) : options.confirmOutside
  const settings = { ...(variables && { variables }), ...(driver && { driver }), ...(keep && { keep }) }
  const suppliers = { pullImage, checkTopology, buildImage: buildImage && onceEach(buildImage) }
  const parse: Parse = async ({ text, ...source }) => {
    const topology = parseTopology(text, { ...source, ...settings })
    // The question comes before the daemon starts, and before an image is fetched.
    if ('used' in opened) await opened.used.permit(name ?? topology.name, confirmOutside)
    if (service === undefined) return topology
    return withImages(topology, text, { ...source, ...settings }, service, suppliers)
  }
  if ('lab' in opened) return convertLab(opened, parse, service ?? noImages, options)
  let inputs: ReadonlyMap<string, MachineInput> = new Map()
  const onInputs = (found: typeof inputs): void => void (inputs = found)
  const parseConverted = (text: string, own: ParseOptions): Promise<Topology> =>
    parseWithImages(text, { ...own, onInputs }, service ?? noImages, suppliers)
  const topology =
    'compose' in opened
      ? await readCompose(opened, { readBeside, parse: parseConverted, name }, options)
      : await parse({ ...(options.listsFolders ? withoutArchives(opened) : opened), onInputs })
  return {
    ...topology,
    ...(name === undefined ? {} : { name }),
    ...(hasInputs && { inputs: digestsOf(inputs) })
  }
}

function assertNoComposeOptions({ choice, internet }: ComposeOptions): void {
  if (internet === true)
    throw new ViolinError('usage', '--internet is for Compose files', 'add a jetway: docs/guides/jetway.md')
  if (choice !== undefined)
    throw new ViolinError(
      'usage',
      'only a Compose file has services to choose',
      'name one file, and nothing else'
    )
}

const noImages: Pick<Service, 'images'> = { images: () => Promise.resolve([]) }

/** The files that a program includes can come from other people, so their paths still need a yes. */
function exceptOwnPaths({ text, file, folder }: InlineTopology, confirm?: ConfirmOutside): ConfirmOutside {
  return async (name, paths) => {
    const own = ownPathsOf(text, file)?.flatMap((local) =>
      existsSync(resolve(folder, local)) ? realpathSync.native(resolve(folder, local)) : []
    )
    const others = own === undefined ? [] : paths.filter((path) => !own.some((one) => isBelow(path, one)))
    if (others.length > 0) await confirm?.(name, others)
  }
}

function withoutArchives(opened: TopologyText): TopologyText {
  const { packFolder: _, ...listing } = opened
  return listing
}

/** Returns whether a path is a file, or a folder with a topology, a lab or a Compose file. */
export function namesSource(path: string): boolean {
  const info = statSync(path, { throwIfNoEntry: false })
  if (info?.isDirectory() !== true) return info !== undefined || /\.(?:ya?ml|json)$/i.test(path)
  return topologyFilesIn(path).length + labFilesIn(path).length > 0 || findComposeFile(path) !== null
}

/** Returns the source for a command without one: the topology of this folder, or else its Compose file. */
function defaultSource(): string {
  return topologyFilesIn('.').length === 0 && findComposeFile('.') !== null ? '.' : findTopologyFile('.')
}

type Parse = (source: TopologyText & Pick<ParseOptions, 'onInputs'>) => Promise<Topology>

async function convertLab(
  opened: OpenedLab,
  parse: Parse,
  service: Pick<Service, 'images'>,
  given: ReadOptions
): Promise<Topology> {
  const {
    getImages = findImages(service),
    followLab,
    countRestarts,
    chooseTools,
    name,
    driver,
    ...options
  } = given
  const violin = name ?? violinNameOf(opened.lab)
  await opened.used.permit(violin, options.confirmOutside)
  const missingImages = await getImages(imagesOf(opened.lab))
  const { lab, source, notes, folder, mounts } = await withBoundFolders(
    opened,
    { name: violin, missingImages },
    given
  )
  const labFolder = options.copiesLab === true ? undefined : folder
  const plain: WriteOptions = {
    filesFolder: appliedFilesFolder,
    ...(name === undefined ? {} : { name }),
    missingImages,
    mounts,
    isInSync: followLab !== undefined && labFolder !== undefined,
    ...(driver === undefined ? {} : { driver })
  }
  const withTools = { ...plain, givesTools: (countRestarts ?? chooseTools) !== undefined }
  const first = writeTopology(lab, notes, withTools)
  options.onLab?.(first.execPlaces, lab)
  if (options.issuesCertificates) issueCertificates(lab, folder ?? '.', notes)
  else if (lab.certificates !== undefined && followLab === undefined)
    notes.add(lab.certificates.place, 'settings', 'only `violin up` and `violin import` issue certificates')
  reportNotes(notes)
  const samples = mounts && mountedFilesOf(lab, mounts)
  const complete = async (written: WrittenTopology, used: WriteOptions): Promise<Topology> => {
    const files = readerOf(written.files, 'not a file of the lab')
    const topology = {
      ...(await parse({ text: written.yaml, file: `${source} as a topology`, ...files })),
      ...(labFolder === undefined ? {} : { labFolder }),
      ...(mounts && { grantsBinds: true as const }),
      ...(options.hasInputs && { inputs: digestsOf(labInputsOf(lab, folder, written, used), samples) })
    }
    return (await followLab?.(topology, lab)) ?? topology
  }
  const convert = (used: WriteOptions): Promise<Topology> =>
    complete(writeTopology(lab, new Notes(), used), used)
  const preferred = async (): Promise<Topology> => {
    const topology = await complete(first, withTools)
    return chooseTools === undefined ? topology : chooseTools(topology, await convert(plain))
  }
  const fallbacks = [() => convert(plain), () => convert({ ...plain, isMinimal: true })]
  return chooseConversion({ preferred, fallbacks, countRestarts, note: reportFileNote })
}

/** A lab can be parsed twice, and a failed build must not run again. */
function onceEach(build: (image: string) => Promise<void>): typeof build {
  const builds = new Map<string, Promise<void>>()
  return (image) => builds.get(image) ?? (builds.set(image, build(image)).get(image) as Promise<void>)
}

/** Returns the names of the variables that a topology file declares; null: it is a lab. Throws ViolinError. */
export function readVariableNames(path: string, labRoot: string | undefined): string[] | null {
  const opened = openTopology(path, labRoot, true)
  return 'lab' in opened || 'compose' in opened
    ? null
    : [...declaredVariables(openSource(opened.text, opened.file, opened.readFile)).keys()]
}

/** Returns the name in a topology file or a lab, even if its other parts are invalid by now. Throws ViolinError. */
export function readViolinName(
  path: string,
  variables: ReadonlyMap<string, string>
): Pick<Topology, 'name' | 'labFolder'> {
  const opened = openTopology(path, undefined, true)
  if ('compose' in opened)
    return { name: readName(new OpenProject(opened, variables).reader), labFolder: opened.folder }
  if ('lab' in opened)
    return {
      name: violinNameOf(opened.lab),
      ...(opened.folder === undefined ? {} : { labFolder: opened.folder })
    }
  const source = openSource(opened.text, opened.file, opened.readFile)
  replaceVariables(source, opened.file, variables)
  const { name } = Object(source.value()) as { readonly name?: unknown }
  if (typeof name === 'string' && isName(name)) return { name }
  throw source.errorAt(['name'], 'has no valid `name:`', 'use a name of `violin list`')
}

/**
 * Parses a topology, and checks that the host of the daemon has its images. Calls `pullImage` and `buildImage` for images that
 * it lacks. Throws ViolinError.
 */
export async function parseWithImages(
  text: string,
  options: ParseOptions,
  service: Pick<Service, 'images'>,
  suppliers: ImageSuppliers = {}
): Promise<Topology> {
  return withImages(parseTopology(text, options), text, options, service, suppliers)
}

async function withImages(
  topology: Topology,
  text: string,
  options: ParseOptions,
  service: Pick<Service, 'images'>,
  suppliers: ImageSuppliers
): Promise<Topology> {
  if (topology.entities.every(({ image }) => image === tinyImage.name)) return topology
  const images = await supplyImages(service, topology.entities, suppliers, () =>
    suppliers.checkTopology?.(topology)
  )
  return parseTopology(text, { ...options, images })
}

type Opened = (TopologyText & { readonly used: UsedFiles }) | OpenedLab | ComposeFile

/** `isSampled`: of the folders that a lab could mount or mirror, only samples are read. */
function openTopology(
  source: string,
  labRoot: string | undefined,
  isSampled: boolean,
  hostFolder?: string
): Opened {
  const isFolder = existsSync(source) && statSync(source).isDirectory()
  if (isFolder && topologyFilesIn(source).length === 0)
    return openComposeFile(source) ?? importLab(source, labRoot, isSampled)
  const file = isFolder ? findTopologyFile(source) : source
  if (isNamedAsLab(file)) return importLab(file, labRoot, isSampled)
  const text = readText(file)
  if (isContainerlab(file, text)) return importLab(file, labRoot, isSampled)
  return openCompose(text, file, 'file') ?? withFiles(text, file, dirname(file), hostFolder)
}

/** Returns the Compose file of a path, or of a folder without a lab; null: it is none. Throws ViolinError. */
export function openComposeFile(source: string): ComposeFile | null {
  const info = statSync(source, { throwIfNoEntry: false })
  if (info?.isDirectory() !== true)
    return info !== undefined && /\.(?:ya?ml|json)$/i.test(source)
      ? openCompose(readText(source), source, 'file')
      : null
  const file = labFilesIn(source).length === 0 ? findComposeFile(source) : null
  return file === null ? null : openCompose(readText(file), file, 'folder')
}

/** Returns the Compose file on standard input. Throws ViolinError. */
export async function openComposeInput(): Promise<ComposeFile> {
  const opened = openCompose(decodeText(await readInput(), inputName), inputName, 'text', '.')
  if (opened !== null) return opened
  throw new ViolinError('usage', `${inputName} is not a Compose file`, 'name the file or folder of a lab')
}

/** Returns the topology or lab of standard input, whose files are in this folder. */
function openInput(data: Uint8Array): Opened {
  const notes = new Notes()
  const lab = readLabInput(data, inputName, notes)
  if (lab !== null) return { lab, source: inputName, notes, used: new UsedFiles('.') }
  return openText({ text: decodeText(data, inputName), file: inputName, folder: '.' })
}

function openText({ text, file, folder }: InlineTopology, hostFolder?: string): Opened {
  return openCompose(text, file, 'text', folder) ?? withFiles(text, file, folder, hostFolder)
}

function withFiles(text: string, file: string, folder: string, hostFolder?: string): Opened {
  const used = new UsedFiles(folder)
  return { text, file, used, ...readBeside(folder, used, { hostFolder }) }
}

interface PackOptions {
  readonly onFolder?: (local: string, packed: PackedFolder) => void
  readonly hostFolder?: string | undefined
}

/**
 * Reads each file once, because a topology is parsed again after its images are known. A path that the topology names may
 * lead anywhere, so `used` gets it. A link that is only found in a folder may come from a guest, and must stay in that folder
 * or in `folder`.
 */
export function readBeside(
  folder: string,
  used?: UsedFiles,
  { onFolder, hostFolder }: PackOptions = {}
): FilesBeside {
  const archives = new Map<string, FolderArchive | null>()
  const files = new Map<string, LocalFile>()
  /** The folder in which each file was found. */
  const found = new Map<string, string>()
  const read = (path: string, maxBytes: number): LocalFile => {
    const listed = found.get(path)
    const file =
      listed === undefined ? readLocal(path, maxBytes) : readInside(path, [listed, folder], maxBytes)
    if (file === null)
      throw new ViolinError(
        'refused',
        "it is a link out of the topology's folder",
        'remove it; if you made it, name its target in `files:`, or copy that'
      )
    used?.add(path)
    return file
  }
  const pack = (local: string, exclude: readonly string[]): FolderArchive | null => {
    const packed = packFolder(resolve(folder, local), folder, exclude, hostFolder)
    if (packed === null) return null
    const { archive, entries } = packed
    const real = realpathSync.native(resolve(folder, local))
    if (used !== undefined && !isBelow(real, used.folder))
      for (const { kind, name } of entries) if (kind !== 'folder') used.addReal(join(real, name))
    const note = danglingLinkNote(resolve(folder, local), folder, entries)
    if (note !== null) reportFileNote(note)
    onFolder?.(local, packed)
    return archive
  }
  return {
    onNote: reportFileNote,
    packFolder: (local, exclude = []) => {
      const key = JSON.stringify([local, exclude])
      if (!archives.has(key)) archives.set(key, pack(local, exclude))
      return archives.get(key) ?? null
    },
    readFile: (local, maxBytes = maxFilesBytes) => {
      const path = resolve(folder, local)
      return files.getOrInsertComputed(path, () => read(path, maxBytes))
    },
    writeFile: (local, data) => {
      const listed = found.get(resolve(folder, local))
      const path = isAbsolute(local) ? local : join(folder, local)
      return listed === undefined ? writeUserFile(path, data) : writeInside(path, [listed, folder], data)
    },
    listFolder: (local) => {
      const listed = resolve(folder, local)
      const paths = listLocal(listed)
      for (const path of paths ?? []) found.set(join(listed, path), listed)
      return paths
    },
    statFile: (local) => {
      const path = resolve(folder, local)
      const info = lstatSync(path)
      return info.isSymbolicLink()
        ? { path, bytes: statSync(path).size, isLink: true }
        : { path, bytes: info.size }
    }
  }
}

/** Receives the files of a topology by their full paths. */
export interface FileListener {
  readonly used: UsedFiles
  readonly onFile: (path: string, data: Uint8Array) => void
  /** Gets the files of `files:`, with their paths `inside` a machine. */
  readonly onTarget: (path: string, inside: string) => void
}

/** Reads a topology file with those variables of `settings` that it declares. The listener also gets that file. Throws ViolinError. */
export function readTopologyAndFiles(
  path: string,
  settings: Pick<ParseOptions, 'variables' | 'driver'>,
  { used, onFile, onTarget }: FileListener
): ReadTopology {
  const data = readFileAt(path, 'choose a topology file')
  used.add(path)
  onFile(path, data)
  const text = decodeText(data, path)
  const fullPath = (local: string): string => resolve(dirname(path), local)
  const beside = readBeside(dirname(path), used, {
    onFolder(local, packed) {
      for (const file of listFiles(loadEntries(packed)).files) onFile(fullPath(local + file.path), file.data)
    }
  })
  const readFile: ReadFile = (local, maxBytes) => {
    const file = beside.readFile(local, maxBytes)
    onFile(fullPath(local), file.data)
    return file
  }
  const onFiles: FilesListener = (_, { local, path: inside }) => {
    if (!isFileContent(local)) onTarget(fullPath(local), inside)
  }
  const defaults = declaredVariables(openSource(text, path, readFile))
  const variables = new Map([...(settings.variables ?? [])].filter(([name]) => defaults.has(name)))
  const access = { ...beside, readFile, onFiles }
  const topology = parseTopology(text, { ...settings, ...access, file: path, variables })
  return { topology, variables: new Map([...defaults, ...variables]) }
}

/** Returns the variable that gives the VIOLIN of a topology file this name, if there is one. Throws ViolinError. */
export function readVariablesOfName(file: string, name: string): ReadonlyMap<string, string> {
  return variablesOfName(openSource(readText(file), file, readBeside(dirname(file)).readFile), name)
}

/** A file inside an entity, and its local path relative to the topology file. */
export interface TopologyPath extends DeclaredFile {
  readonly entity: string
}

/** Reads a topology file, and lists the files of its entities. Throws ViolinError. */
export function readTopologyPaths(
  file: string,
  variables: ReadonlyMap<string, string>
): {
  readonly topology: Topology
  readonly paths: readonly TopologyPath[]
  readonly beside: FilesBeside
} {
  const beside = readBeside(dirname(file))
  const paths: TopologyPath[] = []
  const topology = parseTopology(readText(file), {
    file,
    variables,
    ...beside,
    onFiles: (entities, declared) => paths.push(...entities.map((entity) => ({ entity, ...declared })))
  })
  return { topology, paths, beside }
}

async function readInput(): Promise<Uint8Array> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
    chunks.push(chunk)
    bytes += chunk.length
    // The parser rejects the text with the exact limit.
    if (bytes > maxReadBytes) break
  }
  return Buffer.concat(chunks)
}

function readText(path: string): string {
  return decodeText(readFileAt(path, 'choose a topology file'), path)
}

/** Returns the only `*.violin.yaml` of a folder. `command` takes such a file. Throws ViolinError `usage`. */
export function findTopologyFile(folder: string, command: string = 'violin up'): string {
  const found = existsSync(folder) ? topologyFilesIn(folder) : []
  const [only] = found
  if (only !== undefined && found.length === 1) return join(folder, only)
  const count = found.length === 0 ? 'no *.violin.yaml is' : `${found.length} *.violin.yaml are`
  const place = folder === '.' ? 'this folder' : folder
  throw new ViolinError('usage', `${count} in ${place}`, `specify the topology file: ${command} FILE`)
}

export function topologyFilesIn(folder: string): string[] {
  return readdirSync(folder).filter((name) => name.endsWith('.violin.yaml'))
}
