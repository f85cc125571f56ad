/** Reads the files of an image without layers from the disk: into a manifest, or in pieces. */
import { createHash } from 'node:crypto'
import { chmod, lstat, open, readdir, readlink } from 'node:fs/promises'
import { join } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import {
  contentBytesOf,
  encodeManifest,
  type Extent,
  Extents,
  type ImageEntry,
  pieceBytes
} from '#core/spec/image.ts'

/** Modes of the stored files, which are read-only. Machines see others (layers/flat.ts). */
const modes = { plain: 0o444, executable: 0o555, folder: 0o755 } as const

/** Sets the modes of all files as in an image, and returns the encoded manifest. Throws ViolinError `too-large`. */
export async function sealTree(root: string): Promise<Uint8Array> {
  const entries: ImageEntry[] = []
  await addEntries(root, '', entries)
  entries.sort((a, b) => (a.path < b.path ? -1 : 1))
  const extents = new Extents(entries)
  const count = Math.ceil(contentBytesOf(entries) / pieceBytes)
  const pieces: Uint8Array[] = []
  for (let piece = 0; piece < count; piece++) {
    const bytes = await readExtents(root, extents.ofPiece(piece))
    pieces.push(createHash('sha256').update(bytes).digest())
  }
  try {
    return encodeManifest({ format: 1, entries, pieces })
  } catch (error: unknown) {
    if (!(error instanceof RangeError)) throw error
    throw new ViolinError('too-large', `the image is too large: ${error.message}`, 'leave something out', {
      cause: error
    })
  }
}

/** Returns the data of a piece. Throws if a file is shorter than in the manifest. */
export async function readExtents(root: string, extents: readonly Extent[]): Promise<Buffer> {
  const bytes = Buffer.alloc(extents.reduce((sum, extent) => sum + extent.bytes, 0))
  let start = 0
  for (const { path, at, bytes: length } of extents) {
    await using file = await open(join(root, path))
    const { bytesRead } = await file.read(bytes, start, length, at)
    if (bytesRead !== length) throw new Error(`${path} is shorter than it was`)
    start += length
  }
  return bytes
}

/** Returns the mode of a file in an image. */
export function fileMode(executable: boolean): number {
  return executable ? modes.executable : modes.plain
}

async function addEntries(root: string, folder: string, entries: ImageEntry[]): Promise<void> {
  for (const name of await readdir(join(root, folder))) {
    const path = folder === '' ? name : `${folder}/${name}`
    const place = join(root, path)
    const stats = await lstat(place)
    if (stats.isDirectory()) {
      await chmod(place, modes.folder)
      entries.push({ kind: 'folder', path })
      await addEntries(root, path, entries)
    } else if (stats.isSymbolicLink()) {
      entries.push({ kind: 'link', path, target: await readlink(place) })
    } else if (stats.isFile()) {
      const executable = (stats.mode & 0o111) !== 0
      await chmod(place, fileMode(executable))
      entries.push({ kind: 'file', path, executable, bytes: stats.size })
    } else throw new ViolinError('refused', `${place} is not a file, folder or link`, 'remove it')
  }
}
