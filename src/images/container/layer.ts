/** Reads tar archives, plain or compressed, into trees. */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createReadStream } from 'node:fs'
import { pipeline, type Readable } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { ViolinError } from '#core/base/errors.ts'
import { imageLimits } from '#core/spec/image.ts'
import { areCapabilities, type Attributes, layerLimits } from '#core/spec/layer.ts'
import { readTar, type TarEntry } from '#archive/tar.ts'
import type { FileNode, FolderNode } from '../layers/tree.ts'
import { imageError, smallerImage } from './errors.ts'
import { TreeBuilder } from './tree-builder.ts'
import { decompressZstd, isZstd } from './zstd.ts'

/** Maximum size of all uncompressed archives of an import: twice the largest image, because one archive contains the others. */
export const maxUnpackedBytes: number = 16 * 2 ** 30

/** The size of all archives that an import has read. */
export class UnpackedBytes {
  #bytes = 0

  count(bytes: number): void {
    this.expect(bytes)
    this.#bytes += bytes
  }

  /** Throws ViolinError `too-large` if this many further bytes would exceed the limit. */
  expect(bytes: number): void {
    if (this.#bytes + bytes > maxUnpackedBytes)
      throw new ViolinError('too-large', `it unpacks to over ${maxUnpackedBytes / 2 ** 30} GiB`, smallerImage)
  }
}

/** Stores the data of a file, and returns its node. */
export type AddFile = (attributes: Attributes, data: AsyncIterable<Uint8Array>) => Promise<FileNode>

/** Returns the tree of a layer, and the digest of its uncompressed archive. Throws as {@link readArchive} does. */
export async function readLayerArchive(
  archive: AsyncIterable<Uint8Array>,
  addFile: AddFile,
  unpacked: UnpackedBytes
): Promise<{ readonly root: FolderNode; readonly digest: string }> {
  const hash = createHash('sha256')
  async function* hashed(): AsyncGenerator<Uint8Array, void, void> {
    for await (const chunk of archive) {
      hash.update(chunk)
      yield chunk
    }
  }
  const root = await readArchive(hashed(), addFile, unpacked)
  return { root, digest: `sha256:${hash.digest('hex')}` }
}

/** Returns the tree of an uncompressed archive. Throws ViolinError `refused`, `too-large`, and the system's errors. */
export async function readArchive(
  archive: AsyncIterable<Uint8Array>,
  addFile: AddFile,
  unpacked: UnpackedBytes
): Promise<FolderNode> {
  async function* counted(): AsyncGenerator<Uint8Array, void, void> {
    for await (const chunk of archive) {
      unpacked.count(chunk.length)
      yield chunk
    }
  }
  const tree = new TreeBuilder()
  try {
    for await (const entry of readTar(counted(), 'latin1')) {
      unpacked.expect(entry.size)
      await addEntry(entry, tree, addFile)
    }
  } catch (error: unknown) {
    if (error instanceof ViolinError || isSystemError(error)) throw error
    throw imageError(`it is not a whole tar archive: ${(error as Error).message.replace(/\.$/, '')}`, error)
  }
  return tree.root
}

/** Opens an archive, which may be compressed with gzip or zstd. Opens the path once only, because it may be a pipe. */
export async function openArchive(file: string | Readable): Promise<AsyncIterable<Uint8Array>> {
  const source = typeof file === 'string' ? createReadStream(file, { highWaterMark: 2 ** 20 }) : file
  await once(source, 'readable')
  const first = (source.read() as Buffer | null) ?? Buffer.alloc(0)
  if (first.length > 0) source.unshift(first)
  // The reader of the returned stream gets the errors of both streams.
  if (first.length >= 2 && first.readUInt16BE() === 0x1f8b)
    return pipeline(source, createGunzip({ chunkSize: 2 ** 18 }), () => undefined)
  return isZstd(first) ? decompressZstd(source) : source
}

const whiteout = '.wh.'
/** Name of a file that hides the content of its folder in earlier layers. */
const opaque = '.wh..wh..opq'

async function addEntry(entry: TarEntry, tree: TreeBuilder, addFile: AddFile): Promise<void> {
  const { kind, name: path, target } = entry
  const slash = path.lastIndexOf('/') + 1
  const folder = path.slice(0, slash)
  const name = path.slice(slash)
  if (name === opaque) return tree.hideContent(folder)
  // Other names with this prefix are metadata of aufs, an old file system.
  if (name.startsWith('.wh..wh.') || name === whiteout) return
  if (name.startsWith(whiteout)) return tree.hide(folder + name.slice(whiteout.length))
  const attributes = attributesOf(entry)
  switch (kind) {
    case 'file':
      return tree.add(path, await addFile(attributes, entry.body))
    case 'folder':
      return void tree.addFolder(path, attributes)
    case 'link':
      return tree.add(path, { kind, attributes: { ...attributes, mode: 0o777 }, target })
    case 'pipe':
      return tree.add(path, { kind, attributes })
    case 'hard-link':
      return tree.addHardLink(path, target)
    case 'device':
      // Machines have their own /dev. The device still replaces the entry of a lower layer.
      return tree.add(path, { kind: 'whiteout' })
  }
}

/** Drops all other extended attributes. Those of overlays would redirect a machine's files. */
function attributesOf({ kind, uid, gid, mode, modified, records }: TarEntry): Attributes {
  const stored = kind === 'file' ? records.get('SCHILY.xattr.security.capability') : undefined
  const capabilities = stored === undefined ? '' : capabilitiesOf(stored)
  if (Math.min(uid, gid) < 0 || Math.max(uid, gid) > layerLimits.id)
    throw imageError(`the owner ${uid}:${gid} of a file is not valid`)
  return {
    uid,
    gid,
    mode: mode & 0o7777,
    modified: Math.max(0, Math.min(modified, imageLimits.modified)),
    ...(areCapabilities(capabilities) && { capabilities })
  }
}

/** Revision 3 of the value adds the root of the builder's user namespace (capabilities(7)), which machines do not have. */
function capabilitiesOf(stored: Buffer): string {
  const value = Buffer.from(stored.subarray(0, 20))
  if (value[3] === 3) value[3] = 2
  return value.toString('hex')
}

/** Returns whether this machine caused an error, such as a full disk, and not the archive. */
function isSystemError(error: unknown): boolean {
  return error instanceof Error && typeof Reflect.get(error, 'syscall') === 'string'
}
