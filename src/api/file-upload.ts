/** Sends the files of a topology to the daemon before a request that has the topology, if its record cannot contain them. */
import type {
  EntityFile,
  FolderArchive,
  SharedFolder,
  StoredContent,
  Topology,
  TopologyEntity
} from '#core/spec/spec.ts'
import {
  encodeFileIndex,
  type IndexEntry,
  type StoredFile,
  type StoredFolder,
  storedFile
} from '#core/files/file-index.ts'
import { fitsRecord } from '#core/spec/stored-files.ts'
import type { FilePart, Service } from './contract.ts'
import { digestOf } from './digest.ts'

/** Contents in one request, bytes. */
const batchBytes: number = 512 * 1024
/** Hashes or parts in one request. */
export const maxBatchItems = 1_000

interface Content {
  readonly bytes: number
  readonly read: () => Iterable<Uint8Array>
}

type Uploads = Pick<Service, 'missingFiles' | 'putFiles'>

/** Returns the topology for a request: unchanged, or with an index in place of its files. Throws ViolinError. */
export async function uploadFiles(service: Uploads, topology: Topology): Promise<Topology> {
  if (fitsRecord(topology.entities)) return topology
  const contents = new Map<string, Content>()
  const add = (data: Uint8Array): StoredContent => {
    const hash = digestOf(data)
    contents.set(hash, { bytes: data.length, read: () => [data] })
    return { hash, bytes: data.length }
  }
  const list = (files: readonly EntityFile[]): StoredFile[] =>
    files.map((file) => storedFile(file, file.stored ?? add(file.data)))
  const storeArchive = ({ read, ...archive }: FolderArchive): NonNullable<StoredFolder['archive']> => {
    const stored = archive.stored ?? add(archive.data)
    if (read !== undefined) contents.set(stored.hash, { bytes: stored.bytes, read })
    return { ...archive, stored }
  }
  const store = ({ archive, ...folder }: SharedFolder): StoredFolder => ({
    ...folder,
    files: list(folder.files),
    ...(archive && { archive: storeArchive(archive) })
  })
  const index = new Map<string, IndexEntry>()
  for (const { name, files, run = '', shared = [] } of topology.entities)
    if (files.length + run.length + shared.length > 0)
      index.set(name, {
        files: list(files),
        run: run === '' ? null : add(Buffer.from(run)),
        shared: shared.map(store)
      })
  const fileIndex = add(encodeFileIndex(index)).hash
  await send(service, contents)
  return { ...topology, entities: withoutFiles(topology.entities), fileIndex }
}

async function send(service: Uploads, contents: ReadonlyMap<string, Content>): Promise<void> {
  const all = [...contents.keys()]
  let parts: FilePart[] = []
  let bytes = 0
  for (let first = 0; first < all.length; first += maxBatchItems)
    for (const hash of await service.missingFiles({ hashes: all.slice(first, first + maxBatchItems) })) {
      const content = contents.get(hash) as Content
      let at = 0
      for (const data of piecesOf(content)) {
        if (bytes + data.length > batchBytes || parts.length === maxBatchItems) {
          await service.putFiles({ parts })
          parts = []
          bytes = 0
        }
        parts.push({ hash, bytes: content.bytes, at, data })
        at += data.length
        bytes += data.length
      }
    }
  if (parts.length > 0) await service.putFiles({ parts })
}

/** Returns one piece for an empty content, too. */
function* piecesOf({ read }: Content): Generator<Uint8Array> {
  for (const chunk of read())
    for (let at = 0; at === 0 || at < chunk.length; at += batchBytes)
      yield chunk.subarray(at, at + batchBytes)
}

/** The daemon needs only to know which files and scripts were converted, so their originals are left out, too. */
function withoutFiles(entities: readonly TopologyEntity[]): TopologyEntity[] {
  return entities.map((whole) => {
    const { run: _, shared: __, ...entity } = whole
    if (entity.written === undefined) return { ...entity, files: [] }
    const { files, run } = entity.written
    const written = {
      ...entity.written,
      ...(run === undefined ? {} : { run: '' }),
      ...(files === undefined ? {} : { files: files.map((file) => storedFile(file, unknownContent)) })
    }
    return { ...entity, files: [], written }
  })
}

/** Equals no content of a machine. */
const unknownContent: StoredContent = { hash: '0'.repeat(64), bytes: 0 }
