/** Reads the root file system of an image from disk: into a manifest, or in pieces. */
import { createHash } from 'node:crypto'
import type { BigIntStats } from 'node:fs'
import { chmod, lstat, open, readdir, readlink } from 'node:fs/promises'
import { join } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import {
  contentBytesOf,
  encodeManifest,
  type Extent,
  Extents,
  type ImageEntry,
  type ImageFormat,
  pieceBytes
} from '#core/spec/image.ts'

/** Modes of files in an image, which are read-only. */
const modes = { plain: 0o444, executable: 0o555, folder: 0o755 } as const

/** An entry as it is on the disk. */
interface Found {
  readonly entry: ImageEntry
  readonly stats: BigIntStats
}

/** Sets the modes of all files as in an image, and returns the encoded manifest. Throws ViolinError `too-large`. */
export async function sealTree(root: string, format: ImageFormat): Promise<Uint8Array> {
  const found: Found[] = []
  await addEntries(root, '', found)
  found.sort((a, b) => (a.entry.path < b.entry.path ? -1 : 1))
  const entries = format === 1 ? found.map(({ entry }) => entry) : withLinksAndTimes(found)
  const extents = new Extents(entries)
  const count = Math.ceil(contentBytesOf(entries) / pieceBytes)
  const pieces: Uint8Array[] = []
  for (let piece = 0; piece < count; piece++) {
    const bytes = await readExtents(root, extents.ofPiece(piece))
    pieces.push(createHash('sha256').update(bytes).digest())
  }
  try {
    return encodeManifest({ format, entries, pieces })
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

async function addEntries(root: string, folder: string, found: Found[]): Promise<void> {
  for (const name of await readdir(join(root, folder))) {
    const path = folder === '' ? name : `${folder}/${name}`
    const place = join(root, path)
    const stats = await lstat(place, { bigint: true })
    if (stats.isDirectory()) {
      await chmod(place, modes.folder)
      found.push({ entry: { kind: 'folder', path }, stats })
      await addEntries(root, path, found)
    } else if (stats.isSymbolicLink()) {
      found.push({ entry: { kind: 'link', path, target: await readlink(place) }, stats })
    } else if (stats.isFile()) {
      const executable = (stats.mode & 0o111n) !== 0n
      await chmod(place, fileMode(executable))
      found.push({ entry: { kind: 'file', path, executable, bytes: Number(stats.size) }, stats })
    } else throw new ViolinError('refused', `${place} is not a file, folder or link`, 'remove it')
  }
}

/** Makes the later names of each file hard links to its first one. */
function withLinksAndTimes(found: readonly Found[]): ImageEntry[] {
  const firstNames = new Map<bigint, string>()
  return found.map(({ entry, stats }) => {
    const modified = Number(stats.mtimeMs / 1_000n)
    const target = entry.kind === 'file' ? firstNames.get(stats.ino) : undefined
    if (target !== undefined) return { kind: 'hard-link', path: entry.path, target, modified }
    if (entry.kind === 'file') firstNames.set(stats.ino, entry.path)
    return { ...entry, modified }
  })
}
