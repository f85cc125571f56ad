/**
 * Chooses the form in which the folders of `shared:` reach the daemon. A folder on the disk becomes an archive, and one that a
 * program or a page supplies has single files. A host's copy is named after its form, so a folder that runs as single files stays
 * so while it is unchanged. An archive would restart its machines without the files that they wrote.
 */
import { buffer } from 'node:stream/consumers'
import { readTar } from '#archive/tar.ts'
import { type ErrorCode, ViolinError } from '#core/base/errors.ts'
import { type FolderEntry, listFiles } from '#core/files/folder-entries.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { EntityFile, FolderArchive, SharedFolder, Topology } from '#core/spec/spec.ts'
import { isEntityPath, maxFileCount } from '#core/spec/stored-files.ts'
import type { Service } from './contract.ts'
import { digestOf } from './digest.ts'

type Queries = Pick<Service, 'topology'>

/** The errors of a VIOLIN that is new, belongs to others, or has files that this host lacks. */
const noTopology: readonly ErrorCode[] = ['unknown-violin', 'ambiguous-name', 'not-owner', 'refused']

/** Throws ViolinError. */
export async function chooseFolderForms(service: Queries, topology: Topology): Promise<Topology> {
  // An archive without data is one that the VIOLIN has already.
  const packed = foldersOf(topology).filter(
    ({ archive }) => archive !== undefined && (archive.data.length > 0 || archive.read !== undefined)
  )
  if (packed.length === 0) return topology
  const running = await service.topology({ name: topology.name }).catch((error: unknown) => {
    if (error instanceof ViolinError && noTopology.includes(error.code)) return null
    throw error
  })
  const present = foldersOf(running)
  const presentArchives = new Set(present.filter(({ archive }) => archive !== undefined).map(keyOf))
  const undecided = packed.filter((folder) => !presentArchives.has(keyOf(folder)))
  if (undecided.length === 0) return topology
  const listed = new Map<string, readonly EntityFile[]>()
  for (const [key, mounts] of Map.groupBy(undecided, keyOf)) {
    const { source, archive } = mounts[0] as Required<SharedFolder>
    const asFiles = present.filter((folder) => folder.source === source && folder.archive === undefined)
    const list = asFiles.length === 0 ? null : await listArchive(archive, mounts.length)
    if (list !== null && asFiles.some(({ files }) => hasSameContents(files, list))) listed.set(key, list)
  }
  const entities = topology.entities.map((entity) => {
    const shared = entity.shared?.map((folder) => {
      const files = folder.archive && listed.get(keyOf(folder))
      return files === undefined ? folder : { path: folder.path, source: folder.source, files }
    })
    return shared === undefined ? entity : { ...entity, shared }
  })
  return { ...topology, entities }
}

function foldersOf(topology: Topology | null): SharedFolder[] {
  return topology?.entities.flatMap(({ shared = [] }) => shared) ?? []
}

function keyOf({ source, archive }: SharedFolder): string {
  return JSON.stringify([source, archive?.exclude])
}

/** Returns an archive as single files; null: these cannot express it for so many mounts. */
async function listArchive(
  { data, read }: FolderArchive,
  mounts: number
): Promise<readonly EntityFile[] | null> {
  const entries: FolderEntry[] = []
  for await (const { kind, name: path, target, mode, body } of readTar(
    ReadableStream.from(read?.() ?? [data])
  )) {
    if (kind === 'link') entries.push({ kind, path, target })
    if (kind === 'file') entries.push({ kind, path, mode, data: await buffer(body) })
  }
  const { files, omittedLinks } = listFiles(entries)
  const fits = files.length * mounts <= maxFileCount && files.every(({ path }) => isEntityPath(path))
  return fits && omittedLinks === 0 ? files : null
}

function hasSameContents(one: readonly EntityFile[], other: readonly EntityFile[]): boolean {
  const contentsOf = (files: readonly EntityFile[]): unknown =>
    files.map(({ path, mode, data, stored }) => [path, mode, stored?.hash ?? digestOf(data)])
  return isDeepEqual(contentsOf(one), contentsOf(other))
}
