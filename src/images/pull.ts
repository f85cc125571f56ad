/**
 * Pulls an image from another host: first its manifest, then its contents or its missing layers in pieces, several at a time. All data is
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
  type FlatManifest,
  layerBytesOf,
  layeredFormat,
  type LayeredManifest,
  type LayerHash,
  pieceBytes
} from '#core/spec/image.ts'
import { decodeLayer, layerLimits } from '#core/spec/layer.ts'
import { MalformedDataError, sameBytes } from '#core/base/cbor.ts'
import { checkDiskHeader, diskHeaderBytes } from './disk/header.ts'
import { hashOfPiece, isHole, storedBytesOf } from './disk/holes.ts'
import { KnownLayers } from './layers/known-layers.ts'
import { placeLayer } from './layers/writer.ts'
import { partialFolder, removePartial } from './partial.ts'
import type { ImageStore } from './store.ts'
import { fileMode } from './tree.ts'

/** Number of pieces requested at the same time. More pieces would use a slow path better, but need more memory. */
const maxParallelPieces = 4
/** Size of the buffer for copying contents. */
const copyBytes: number = 1024 * 1024

/** Fetches the manifest (null) or a piece that satisfies `isRight`, of the image or of one of its layers. Throws if no host has it. */
export type FetchPart = (
  piece: number | null,
  isRight: (bytes: Uint8Array) => boolean,
  signal: AbortSignal,
  layer?: LayerHash
) => Promise<Uint8Array>

export interface PullOptions {
  readonly fetch: FetchPart
  /** Throws if the host refuses to store this many further bytes. */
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
  if (store.has(image)) return
  const folder = await partialFolder(store, image)
  const bytes = await fetchManifest(folder, image, options)
  const manifest = decodeManifest(bytes)
  const fill =
    manifest.format === layeredFormat
      ? await fetchLayers(folder, manifest, await KnownLayers.in(store.folder), options)
      : await fetchFiles(folder, manifest, options)
  const staging = await store.staging()
  try {
    await fill(staging)
    await store.add(staging, bytes)
  } finally {
    await rm(staging, { recursive: true, force: true })
  }
  await removePartial(store, image)
}

/** Moves the fetched data into the staging folder of the image. */
type Fill = (staging: string) => Promise<void>

/** The data of an image without layers, or of one layer. */
interface Content {
  readonly pieces: readonly Uint8Array[]
  readonly totalBytes: number
  readonly hasHoles: boolean
}

async function fetchFiles(folder: string, manifest: FlatManifest, options: PullOptions): Promise<Fill> {
  const { fetch, accept, signal } = options
  await accept?.(storedBytesOf(manifest))
  const disk = diskFormatIn(manifest)
  const content = {
    pieces: manifest.pieces,
    totalBytes: contentBytesOf(manifest.entries),
    hasHoles: disk !== null
  }
  // The header is checked first, so that a refused disk is not transferred.
  if (disk !== null) {
    const first = await fetchPiece(content, 0, fetch, signal)
    checkDiskHeader(disk, Buffer.from(first.subarray(0, diskHeaderBytes)))
  }
  const path = join(folder, 'content')
  await fetchContent(path, content, options)
  return (staging) =>
    disk === null
      ? createTree(join(staging, 'root'), manifest, path, signal)
      : moveDisk(path, join(staging, 'root', diskPath(disk)))
}

/**
 * Fetches the manifest of every layer, also of one that the store has: anybody can name the hash of another owner's layer, but
 * only a host with the layer can send its manifest.
 */
async function fetchLayers(
  folder: string,
  { layers }: LayeredManifest,
  known: KnownLayers,
  { fetch, accept, onProgress, signal }: PullOptions
): Promise<Fill> {
  const missing = layers.filter(({ hash }) => !known.has(hash))
  const totalBytes = layerBytesOf(missing)
  await accept?.(totalBytes)
  let doneBytes = 0
  let entries = 0
  for (const { hash, contentBytes } of layers) {
    const ofLayer: PullOptions = {
      fetch: (piece, isRight, until) => fetch(piece, isRight, until, hash),
      onProgress: ({ bytes }) => onProgress?.({ bytes: doneBytes + bytes, totalBytes }),
      signal
    }
    await mkdir(join(folder, hash), { recursive: true })
    const layer = decodeLayer(await fetchManifest(join(folder, hash), hash, ofLayer))
    entries += layer.entries.length
    // The import adds a layer with the commands of busybox to the largest image.
    if (layer.contentBytes !== contentBytes || entries > 2 * layerLimits.entries)
      throw new MalformedDataError('a layer is larger than its image permits')
    if (known.has(hash)) continue
    await fetchContent(
      join(folder, hash, 'content'),
      { pieces: layer.pieces, totalBytes: contentBytes, hasHoles: false },
      ofLayer
    )
    doneBytes += contentBytes
  }
  return async (staging) => {
    for (const { hash } of layers)
      if (!known.has(hash)) await placeLayer(join(folder, hash), staging, hash)
      else if ((await known.linkInto(staging, hash)) === null)
        throw new Error('an image with one of its layers was removed')
  }
}

/** Returns the bytes with this hash, which the folder keeps for the next attempt. */
async function fetchManifest(
  folder: string,
  hash: string,
  { fetch, signal }: PullOptions
): Promise<Uint8Array> {
  const path = join(folder, 'manifest')
  const isRight = (bytes: Uint8Array): boolean => sha256(bytes).toHex() === hash
  const stored = await readFile(path).catch(() => null)
  if (stored !== null && isRight(stored)) return stored
  const bytes = await fetch(null, isRight, signal)
  await writeFile(`${path}.new`, bytes)
  await rename(`${path}.new`, path)
  return bytes
}

async function fetchContent(
  path: string,
  content: Content,
  { fetch, onProgress, signal }: PullOptions
): Promise<void> {
  const { totalBytes, hasHoles } = content
  await using file = await open(path, 'a+', 0o600)
  const valid = await countValidPieces(file, content)
  await file.truncate(Math.min(valid * pieceBytes, totalBytes))
  const stop = new AbortController()
  const both = AbortSignal.any([signal, stop.signal])
  const pieces: Promise<Uint8Array | null>[] = []
  const count = content.pieces.length
  try {
    for (let piece = valid; piece < count; piece++) {
      for (let next = piece + pieces.length; next < Math.min(count, piece + maxParallelPieces); next++) {
        const isSkipped = hasHoles && next < count - 1 && isHole(content.pieces[next] as Uint8Array)
        const request = isSkipped ? Promise.resolve(null) : fetchPiece(content, next, fetch, both)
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
  content: Content,
  piece: number,
  fetch: FetchPart,
  signal: AbortSignal
): Promise<Uint8Array> {
  return fetch(piece, (bytes) => sameBytes(sha256(bytes), content.pieces[piece] as Uint8Array), signal)
}

/** Returns the number of valid pieces at the start of the file. */
async function countValidPieces(file: FileHandle, content: Content): Promise<number> {
  const buffer = Buffer.alloc(pieceBytes)
  for (let piece = 0; piece < content.pieces.length; piece++) {
    const { bytesRead } = await file.read(buffer, 0, pieceBytes, piece * pieceBytes)
    if (!sameBytes(hashOfPiece(buffer.subarray(0, bytesRead)), content.pieces[piece] as Uint8Array))
      return piece
  }
  return content.pieces.length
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
  { entries }: FlatManifest,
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
