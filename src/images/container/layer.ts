/** Reads tar archives, plain or compressed, into a tree; the contents of files go to a folder. */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createReadStream } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pipeline, type Readable } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { ViolinError } from '#core/base/errors.ts'
import { imageLimits } from '#core/spec/image.ts'
import { readTar, type TarEntry } from '#archive/tar.ts'
import { type Attributes, type FileTree, imageError, smallerImage } from './tree.ts'
import { decompressZstd, isZstd } from './zstd.ts'

/** Maximum size of all uncompressed layers of an image: twice the largest image, because layers can replace files. */
export const maxUnpackedBytes: number = 16 * 2 ** 30

/** The folder for the contents of unpacked files, and their total size, which is limited. */
export class Unpacked {
  readonly folder: string
  #files = 0
  #bytes = 0

  constructor(folder: string) {
    this.folder = folder
  }

  nextFile(): string {
    return join(this.folder, String(this.#files++))
  }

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

/**
 * Applies an archive to the tree as its next layer, and returns the digest of the uncompressed archive. Throws
 * ViolinError `refused`, `too-large`, and the system's errors.
 */
export async function applyLayer(
  archive: AsyncIterable<Uint8Array>,
  tree: FileTree,
  unpacked: Unpacked
): Promise<string> {
  const hash = createHash('sha256')
  async function* counted(): AsyncGenerator<Uint8Array, void, void> {
    for await (const chunk of archive) {
      unpacked.count(chunk.length)
      hash.update(chunk)
      yield chunk
    }
  }
  tree.nextLayer()
  try {
    for await (const entry of readTar(counted())) await applyEntry(entry, tree, unpacked)
  } catch (error: unknown) {
    if (error instanceof ViolinError || isSystemError(error)) throw error
    throw imageError(`it is not a whole tar archive: ${(error as Error).message.replace(/\.$/, '')}`, error)
  }
  return `sha256:${hash.digest('hex')}`
}

/** Opens an archive, which may be compressed with gzip or zstd. Opens the path once only, because it may be a pipe. */
export async function openArchive(file: string | Readable): Promise<AsyncIterable<Uint8Array>> {
  const source = typeof file === 'string' ? createReadStream(file, { highWaterMark: 256 * 1024 }) : file
  await once(source, 'readable')
  const first = (source.read() as Buffer | null) ?? Buffer.alloc(0)
  if (first.length > 0) source.unshift(first)
  // The reader of the returned stream gets the errors of both streams.
  if (first.length >= 2 && first.readUInt16BE() === 0x1f8b)
    return pipeline(source, createGunzip(), () => undefined)
  return isZstd(first) ? decompressZstd(source) : source
}

const whiteout = '.wh.'
/** Name of a file that hides the content of its folder in earlier layers. */
const opaque = '.wh..wh..opq'

async function applyEntry(entry: TarEntry, tree: FileTree, unpacked: Unpacked): Promise<void> {
  const { kind, name: path, target } = entry
  unpacked.expect(entry.size)
  const slash = path.lastIndexOf('/') + 1
  const folder = path.slice(0, slash)
  const name = path.slice(slash)
  if (name.startsWith(whiteout)) {
    if (name === opaque) tree.hideContent(folder)
    // Other names with this prefix are metadata of aufs, an old file system.
    else if (!name.startsWith('.wh..wh.')) tree.hide(folder + name.slice(whiteout.length))
  } else if (kind === 'file') {
    const source = unpacked.nextFile()
    await writeFile(source, entry.body, { flag: 'wx', mode: (entry.mode & 0o111) === 0 ? 0o600 : 0o700 })
    tree.addFile(path, source, attributesOf(entry))
  } else if (kind === 'folder') tree.addFolder(path, attributesOf(entry))
  else if (kind === 'link') tree.addLink(path, target, attributesOf(entry))
  else if (kind === 'hard-link') tree.addHardLink(path, target)
  // Devices and pipes are left out: machines have their own /dev.
}

function attributesOf({ kind, uid, gid, mode, modified, records }: TarEntry): Attributes {
  const stored = kind === 'file' ? records.get('SCHILY.xattr.security.capability') : undefined
  return {
    uid,
    gid,
    mode: mode & 0o7777,
    modified: Math.max(0, Math.min(modified, imageLimits.modified)),
    ...(stored === undefined || stored.length === 0 ? {} : { capabilities: capabilitiesOf(stored) })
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
