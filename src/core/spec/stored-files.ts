/**
 * The files of a topology that is too large for its record. They are in *file sets*: images whose files are named by the
 * hashes of their contents. The first file set also has the index, which lists the files of each entity. A record names only the
 * file sets. Hosts load the index into the specification, so a machine is the same in both forms.
 */
import {
  decodeCbor,
  encodeCbor,
  MalformedDataError,
  readBytes,
  readInteger,
  readList,
  readName,
  readText
} from '../base/cbor.ts'
import { hex, unhex } from '../base/derive.ts'
import { servicePaths } from '../routing/config-paths.ts'
import type { ImageHash } from './image.ts'
import { specLimits } from './limits.ts'
import type { EntityFile, SharedFolder, Spec, SpecEntity, StoredContent, TopologyEntity } from './spec.ts'

/** Limit of the different files and scripts of a topology together, bytes. */
export const maxFilesBytes: number = 1024 * 1024 * 1024
/** Limit of the files of all entities. A file counts once for each entity that has it. */
export const maxFileCount = 100_000
/** Limit of a `run:` script and of the configuration of a service, bytes. */
export const maxScriptBytes: number = 4 * 1024 * 1024
/** Limit of the contents that a daemon loads for all entities of a VIOLIN, bytes. */
export const maxLoadedBytes: number = 128 * 1024 * 1024
export const maxSharedFolders = 16
/** Limit of an encoded index, bytes: a path and a hash for each file. */
export const maxIndexBytes: number = 64 * 1024 * 1024

/** Larger contents have a file set of their own, so a change of a configuration does not transfer them again. */
export const smallFileBytes: number = 64 * 1024
/** Small and large contents. */
export const maxFileSets = 2

/** Files and scripts up to this size are in the record, where all releases read them. */
export const recordFilesBytes: number = 40 * 1024
/** The shell functions of an imported lab. All its machines have this file, so a packed record stores it once. */
export const labFunctionsPath = '/etc/violin/lab.sh'
/** Limit of the shell functions of all machines in an unpacked record, bytes. */
const recordFunctionsBytes: number = 256 * 1024

/** The fields of an entity that file sets can contain. */
export type EntityFiles = Pick<TopologyEntity, 'files' | 'run' | 'shared'>

export function sizeOfFile({ data, stored }: Pick<EntityFile, 'data' | 'stored'>): number {
  return stored?.bytes ?? data.length
}

/** Returns whether a record can contain the files of these entities. */
export function fitsRecord(entities: readonly EntityFiles[]): boolean {
  let [bytes, functionsBytes, largestFunctions] = [0, 0, 0]
  for (const { files, run = '', shared } of entities) {
    if (shared !== undefined || files.length > specLimits.files || run.length > specLimits.text) return false
    bytes += utf8Length(run)
    for (const { path, data, stored } of files) {
      if (stored !== undefined) return false
      if (path === labFunctionsPath) {
        functionsBytes += data.length
        largestFunctions = Math.max(largestFunctions, data.length)
      } else bytes += data.length
    }
  }
  return bytes + largestFunctions <= recordFilesBytes && functionsBytes <= recordFunctionsBytes
}

function utf8Length(text: string): number {
  return encodeURIComponent(text.toWellFormed()).replaceAll(/%../g, '.').length
}

/**
 * Returns the files of an entity whose content its slice gets. The result depends on the entity alone, and includes all files
 * that a record could contain. So no machine restarts when the form of the record changes.
 */
export function loadedFiles<T extends EntityFile>(files: readonly T[]): readonly T[] {
  const bytes = files.reduce((sum, file) => sum + sizeOfFile(file), 0)
  const isSmall = files.length <= specLimits.files && bytes <= smallFileBytes
  return isSmall ? files : files.filter(({ path }) => servicePaths.includes(path))
}

/** Returns the contents that a machine reads from the disk of its host. */
export function storedContentsOf({ files, shared = [] }: EntityFiles): StoredContent[] {
  return [...files, ...shared.flatMap((folder) => folder.files)].flatMap(({ stored }) => stored ?? [])
}

/** Returns the file sets that a specification names. */
export function fileSetsOf(spec: Pick<Spec, 'entities'> | null): Set<ImageHash> {
  return new Set(spec?.entities.flatMap(({ fileSets = [] }) => fileSets))
}

/** Returns a specification as its record has it. The machines of `inherited` keep the files that they have in the record. */
export function withFileSets(
  spec: Spec,
  fileSets: readonly ImageHash[],
  inherited: ReadonlySet<string>
): Spec {
  if (fileSets.length === 0) return spec
  const entities = spec.entities.map((loaded): SpecEntity => {
    const { shared, ...entity } = loaded
    const hasFiles = entity.files.length > 0 || entity.run !== '' || shared !== undefined
    return hasFiles && !inherited.has(entity.name) ? { ...entity, files: [], run: '', fileSets } : loaded
  })
  return { ...spec, entities }
}

/** Returns whether a path inside an entity is absolute, normalised and without control characters. */
export function isEntityPath(path: string): boolean {
  return path.length <= specLimits.path && /^(?:\/(?!\.\.?(?:\/|$))[^/\0-\x1f\x7f]+)+$/.test(path) // oxlint-disable-line no-control-regex
}

export interface StoredFile extends EntityFile {
  readonly stored: StoredContent
}

export interface IndexEntry {
  readonly files: readonly StoredFile[]
  readonly run: StoredContent | null
  readonly shared: readonly (SharedFolder & { readonly files: readonly StoredFile[] })[]
}

/** The files of each entity that has any, by its name. */
export type FileIndex = ReadonlyMap<string, IndexEntry>

export function storedFile(
  { path, mode }: Pick<EntityFile, 'path' | 'mode'>,
  stored: StoredContent
): StoredFile {
  return { path, mode, data: noData, stored }
}

const noData = new Uint8Array(0)

/** Returns the size of each content of an index, by its hash. */
export function contentsOf(index: FileIndex): Map<string, number> {
  const all = [...index.values()].flatMap(({ files, run, shared }) => [
    ...storedContentsOf({ files, shared }),
    ...(run === null ? [] : [run])
  ])
  return new Map(all.map(({ hash, bytes }) => [hash, bytes]))
}

export function encodeFileIndex(index: FileIndex): Uint8Array {
  const content = ({ hash, bytes }: StoredContent): unknown[] => [unhex(hash), bytes]
  const list = (files: readonly StoredFile[]): unknown =>
    files.map(({ path, mode, stored }) => [path, mode, content(stored)])
  return encodeCbor(
    Array.from(index, ([entity, { files, run, shared }]) => [
      entity,
      list(files),
      run === null ? null : content(run),
      shared.map(({ path, source, files: below }) => [path, source, list(below)])
    ])
  )
}

/** Decodes an index, which another owner may have written, and checks its limits. Throws {@link MalformedDataError}. */
export function decodeFileIndex(bytes: Uint8Array): FileIndex {
  let [count, loadedBytes] = [0, 0]
  const filesOf = (value: unknown): StoredFile[] => {
    const files = readList(value, 'files', 0, maxFileCount - count).map(fileFromWire)
    count += files.length
    return files
  }
  const entries = readList(decodeCbor(bytes, maxIndexBytes), 'index', 0, specLimits.entities).map((item) => {
    const wire = readList(item, 'entry', 4, 4)
    const files = filesOf(wire[1])
    const run = wire[2] === null ? null : contentFromWire(wire[2])
    const shared = readList(wire[3], 'shared folders', 0, maxSharedFolders).map((folder) => {
      const [path, source, below] = readList(folder, 'shared folder', 3, 3)
      return { path: readPath(path), source: readText(source, 'source', 4_096), files: filesOf(below) }
    })
    for (const size of [run?.bytes ?? 0, ...loadedFiles(files).map(sizeOfFile)]) {
      loadedBytes += size
      if (size > maxScriptBytes || loadedBytes > maxLoadedBytes)
        throw new MalformedDataError('the scripts and configurations are too large')
    }
    return [readName(wire[0], 'name of an entity'), { files, run, shared }] as const
  })
  return new Map(entries)
}

function fileFromWire(value: unknown): StoredFile {
  const [path, mode, content] = readList(value, 'file', 3, 3)
  return storedFile(
    { path: readPath(path), mode: readInteger(mode, 'mode', 0, 0o777) },
    contentFromWire(content)
  )
}

function contentFromWire(value: unknown): StoredContent {
  const [hash, bytes] = readList(value, 'content', 2, 2)
  return { hash: hex(readBytes(hash, 'hash', 32, 32)), bytes: readInteger(bytes, 'size', 0, maxFilesBytes) }
}

/** Reads a path inside an entity. Throws {@link MalformedDataError}. */
export function readPath(value: unknown): string {
  const path = readText(value, 'path', specLimits.path)
  if (!isEntityPath(path)) throw new MalformedDataError('a path is not absolute or not normalised')
  return path
}
