/**
 * Pulls an image from another host: first its manifest, then its contents in pieces, several at a time. All data is
 * verified, also that of an interrupted pull (partial.ts).
 */
import { createHash } from 'node:crypto'
import { chmod, link, lutimes, mkdir, open, readFile, rename, rm, symlink, writeFile } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import {
  contentBytesOf,
  decodeManifest,
  diskFormatIn,
  diskPath,
  type ImageHash,
  imageHashOf,
  type ImageManifest,
  pieceBytes
} from '#core/spec/image.ts'
import { sameBytes } from '#core/base/cbor.ts'
import { checkDiskHeader, diskHeaderBytes } from './disk/header.ts'
import { hashOfPiece, isHole, storedBytesOf } from './disk/holes.ts'
import { partialFolder, removePartial } from './partial.ts'
import type { ImageStore } from './store.ts'
import { fileMode } from './tree.ts'

/** Number of pieces requested at the same time. More pieces would use a slow path better, but need more memory. */
const maxParallelPieces = 4
/** Size of the buffer for copying contents. */
const copyBytes: number = 1024 * 1024

/** Fetches the manifest (null) or a piece that satisfies `isRight`. Throws if no host has it. */
export type FetchPart = (
  piece: number | null,
  isRight: (bytes: Uint8Array) => boolean,
  signal: AbortSignal
) => Promise<Uint8Array>

export interface PullOptions {
  readonly fetch: FetchPart
  /** Throws if the host refuses an image of this size. */
  readonly accept?: (totalBytes: number) => Promise<void>
  readonly onProgress?: (progress: PullProgress) => void
  readonly signal: AbortSignal
}

export interface PullProgress {
  readonly bytes: number
  readonly totalBytes: number
}

const sha256 = (bytes: Uint8Array): Uint8Array => createHash('sha256').update(bytes).digest()

/** Pulls an image into the store, unless it is there. Throws the errors of the options, and the signal's reason. */
export async function pullImage(store: ImageStore, image: ImageHash, options: PullOptions): Promise<void> {
  const { fetch, accept, signal } = options
  if (store.has(image)) return
  const folder = await partialFolder(store, image)
  const { bytes, manifest } = await fetchManifest(folder, image, fetch, signal)
  await accept?.(storedBytesOf(manifest))
  const disk = diskFormatIn(manifest)
  // The header is checked first, so that a refused disk is not transferred.
  if (disk !== null) {
    const first = await fetchPiece(manifest, 0, fetch, signal)
    checkDiskHeader(disk, Buffer.from(first.subarray(0, diskHeaderBytes)))
  }
  await fetchContent(join(folder, 'content'), manifest, options)
  const staging = await store.staging()
  try {
    if (disk === null) await createTree(join(staging, 'root'), manifest, join(folder, 'content'), signal)
    else await moveDisk(join(folder, 'content'), join(staging, 'root', diskPath(disk)))
    await store.add(staging, bytes)
  } finally {
    await rm(staging, { recursive: true, force: true })
  }
  await removePartial(store, image)
}

async function fetchManifest(
  folder: string,
  image: ImageHash,
  fetch: FetchPart,
  signal: AbortSignal
): Promise<{ readonly bytes: Uint8Array; readonly manifest: ImageManifest }> {
  const path = join(folder, 'manifest')
  const isRight = (bytes: Uint8Array): boolean => imageHashOf(bytes, { sha256 }) === image
  const stored = await readFile(path).catch(() => null)
  if (stored !== null && isRight(stored)) return { bytes: stored, manifest: decodeManifest(stored) }
  const bytes = await fetch(null, isRight, signal)
  const manifest = decodeManifest(bytes)
  await writeFile(`${path}.new`, bytes)
  await rename(`${path}.new`, path)
  return { bytes, manifest }
}

async function fetchContent(
  path: string,
  manifest: ImageManifest,
  { fetch, onProgress, signal }: PullOptions
): Promise<void> {
  const totalBytes = contentBytesOf(manifest.entries)
  await using file = await open(path, 'a+', 0o600)
  const valid = await countValidPieces(file, manifest)
  await file.truncate(Math.min(valid * pieceBytes, totalBytes))
  const stop = new AbortController()
  const both = AbortSignal.any([signal, stop.signal])
  const pieces: Promise<Uint8Array | null>[] = []
  const hasHoles = diskFormatIn(manifest) !== null
  const count = manifest.pieces.length
  try {
    for (let piece = valid; piece < count; piece++) {
      for (let next = piece + pieces.length; next < Math.min(count, piece + maxParallelPieces); next++) {
        const isSkipped = hasHoles && next < count - 1 && isHole(manifest.pieces[next] as Uint8Array)
        const request = isSkipped ? Promise.resolve(null) : fetchPiece(manifest, next, fetch, both)
        // The error is handled when this piece is awaited below.
        request.catch(() => undefined)
        pieces.push(request)
      }
      const bytes = await (pieces.shift() as Promise<Uint8Array | null>)
      // No request of a hole would notice the signal.
      if (bytes === null) signal.throwIfAborted()
      await (bytes === null ? file.truncate((piece + 1) * pieceBytes) : file.appendFile(bytes))
      onProgress?.({ bytes: Math.min((piece + 1) * pieceBytes, totalBytes), totalBytes })
    }
  } finally {
    stop.abort()
  }
}

function fetchPiece(
  manifest: ImageManifest,
  piece: number,
  fetch: FetchPart,
  signal: AbortSignal
): Promise<Uint8Array> {
  return fetch(piece, (bytes) => sameBytes(sha256(bytes), manifest.pieces[piece] as Uint8Array), signal)
}

/** Returns the number of valid pieces at the start of the file. */
async function countValidPieces(file: FileHandle, manifest: ImageManifest): Promise<number> {
  const buffer = Buffer.alloc(pieceBytes)
  for (let piece = 0; piece < manifest.pieces.length; piece++) {
    const { bytesRead } = await file.read(buffer, 0, pieceBytes, piece * pieceBytes)
    if (!sameBytes(hashOfPiece(buffer.subarray(0, bytesRead)), manifest.pieces[piece] as Uint8Array))
      return piece
  }
  return manifest.pieces.length
}

/** The users of slices must read the folder, whatever the umask. */
async function makeImageFolder(path: string): Promise<void> {
  await mkdir(path)
  await chmod(path, 0o755)
}

/** Moves the contents into the image, because a copy would need their space twice. */
async function moveDisk(content: string, path: string): Promise<void> {
  await mkdir(dirname(path))
  await rename(content, path)
  await chmod(path, fileMode(false))
}

/**
 * Creates the files. In a manifest, folders precede their entries, and no path leads through a link (decodeManifest).
 */
async function createTree(
  root: string,
  { entries }: ImageManifest,
  content: string,
  signal: AbortSignal
): Promise<void> {
  await using source = await open(content)
  await makeImageFolder(root)
  let at = 0
  for (const entry of entries) {
    signal.throwIfAborted()
    const path = join(root, entry.path)
    if (entry.kind === 'folder') await makeImageFolder(path)
    else if (entry.kind === 'link') await symlink(entry.target, path)
    else if (entry.kind === 'hard-link') await link(join(root, entry.target), path)
    else {
      await using file = await open(path, 'wx', fileMode(entry.executable))
      for (let done = 0; done < entry.bytes;) {
        const buffer = Buffer.alloc(Math.min(copyBytes, entry.bytes - done))
        const { bytesRead } = await source.read(buffer, 0, buffer.length, at + done)
        if (bytesRead === 0) throw new Error(`${content} is shorter than it was`)
        await file.appendFile(buffer.subarray(0, bytesRead))
        done += bytesRead
      }
      // Sets the mode again, because the umask applies to new files.
      await file.chmod(fileMode(entry.executable))
      at += entry.bytes
    }
  }
  // Times come last, because a new entry changes that of its folder.
  for (const { path, modified } of entries)
    if (modified !== undefined) await lutimes(join(root, path), modified, modified)
}
