/**
 * The files of a topology that is too large for its record. They are in *file sets*: images whose files are named by the
 * hashes of their contents. The first file set also has the index (run/file-index.ts). A record names only the
 * file sets. Hosts load the index into the specification, so a machine is the same in both forms.
 */
import { MalformedDataError, readText } from '../base/cbor.ts'
import type { ImageHash } from './image.ts'
import { specLimits } from './limits.ts'
import type { EntityFile, Spec, SpecEntity, StoredContent, TopologyEntity } from './spec.ts'

/** Limit of the different files and scripts of a topology together, bytes. */
export const maxFilesBytes: number = 1024 * 1024 * 1024
/** Limit of the files of all entities. A file counts once for each entity that has it. */
export const maxFileCount = 100_000
/** Limit of a `run:` script and of the configuration of a service, bytes. */
export const maxScriptBytes: number = 4 * 1024 * 1024
export const maxSharedFolders = 16
/** Limit of the archives of a topology's shared folders together, bytes. Node hashes less than 2 GiB at once. */
export const maxArchiveBytes: number = 2_000 * 2 ** 20
/** Limit of the files, folders and links in the archive of a shared folder. */
export const maxArchiveEntries = 500_000
/** Limits of `exclude:` of a shared folder. */
export const maxExcludePatterns = 256
export const maxPatternLength = 256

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
  let bytes = 0
  let functionsBytes = 0
  let largestFunctions = 0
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

/** Returns the contents that a machine reads from the disk of its host. */
export function storedContentsOf({ files, shared = [] }: EntityFiles): StoredContent[] {
  const ofFolders = shared.flatMap<Pick<EntityFile, 'stored'>>((folder) => folder.archive ?? folder.files)
  return [...files, ...ofFolders].flatMap(({ stored }) => stored ?? [])
}

export function hasArchives({ shared = [] }: Pick<EntityFiles, 'shared'>): boolean {
  return shared.some(({ archive }) => archive !== undefined)
}

/** Returns the file sets that a specification names. */
export function fileSetsOf(spec: Pick<Spec, 'entities'> | null): Set<ImageHash> {
  return new Set(spec?.entities.flatMap(({ fileSets = [] }) => fileSets))
}

/** Returns a specification as its record has it. The machines of `inherited` keep their own file sets, or none. */
export function withFileSets(
  spec: Spec,
  current: readonly ImageHash[],
  inherited: ReadonlyMap<string, readonly ImageHash[]> = new Map()
): Spec {
  if (current.length === 0 && inherited.size === 0) return spec
  const entities = spec.entities.map((loaded): SpecEntity => {
    const { shared, ...entity } = loaded
    const hasFiles = entity.files.length > 0 || entity.run !== '' || shared !== undefined
    const fileSets = inherited.get(entity.name) ?? current
    if (!hasFiles || fileSets.length === 0) return loaded
    return { ...entity, files: [], run: '', fileSets, ...(hasArchives(loaded) && { hasArchives: true }) }
  })
  return { ...spec, entities }
}

/** Returns whether a path inside an entity is absolute, normalised and without control characters. */
export function isEntityPath(path: string, maxLength: number = specLimits.path): boolean {
  return path.length <= maxLength && /^(?:\/(?!\.\.?(?:\/|$))[^/\0-\x1f\x7f]+)+$/.test(path) // oxlint-disable-line no-control-regex
}

/** Returns the folders above a relative path, the highest first. */
export function parentFolders(path: string): string[] {
  const names = path.split('/').slice(0, -1)
  return names.map((_, index) => names.slice(0, index + 1).join('/'))
}

/** Reads a path inside an entity. Throws {@link MalformedDataError}. */
export function readPath(value: unknown): string {
  const path = readText(value, 'path', specLimits.path)
  if (!isEntityPath(path)) throw new MalformedDataError('a path is not absolute or not normalised')
  return path
}

/** Returns whether a machine is a node of another tool's lab. */
export function isImported({ files }: { readonly files: readonly { readonly path: string }[] }): boolean {
  return files.some(({ path }) => path === labFunctionsPath)
}
