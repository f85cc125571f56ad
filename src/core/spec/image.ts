/**
 * Defines images: trees of files from which machines start. The manifest lists the tree in a fixed order. The contents
 * of all files, concatenated in that order, are cut into pieces of equal size, whose hashes are in the manifest. The
 * manifest's own hash identifies the image, so every byte can be checked, whichever host sent it. The manifest of a
 * container image lists the hashes of layers instead (layer.ts).
 */
import { hex256, type Brand, type Crypto } from '../base/ids.ts'
import { hex } from '../base/derive.ts'
import {
  decodeCbor,
  encodeCbor,
  MalformedDataError,
  readBytes,
  readBoolean,
  readInteger,
  readList,
  readText
} from '../base/cbor.ts'

/** SHA-256 of an image's manifest, 64 hex digits. */
export type ImageHash = Brand<string, 'ImageHash'>

/** The image of an entity. */
export interface ImageRef {
  readonly name: string
  /** Null: `tiny`, which every host builds from its own system. */
  readonly hash: ImageHash | null
}

export const tinyImage: ImageRef = { name: 'tiny', hash: null }

/** Images that VIOLIN builds by itself. Their machines run no program of their own. */
export const builtInImages = ['tiny', 'router', 'host'] as const

export function isBuiltInImage(name: string): boolean {
  return builtInImages.some((one) => one === name)
}

/** Name of the image that contains only the kernel of virtual machines. */
export const kernelImageName = 'kernel'

/** An entry of an image without layers. Root owns it, and everybody can read it. */
export type ImageEntry = (
  | { readonly kind: 'folder' }
  | { readonly kind: 'file'; readonly executable: boolean; readonly bytes: number }
  | { readonly kind: 'link'; readonly target: string }
  /** Another name of the file at `target`, which is an earlier entry. */
  | { readonly kind: 'hard-link'; readonly target: string }
) & {
  readonly path: string
  /** Seconds since 1970. Only format 2 has it. */
  readonly modified?: number
}

/**
 * Versions of the manifest. Built images keep the first, and with it their hashes.
 *
 * 1. Folders, files and symbolic links.
 * 2. Also hard links, and the time of each entry. Release 0.6.0 imported container images so.
 * 3. A disk image: one file, whose name states its format.
 * 4. A container image: a list of layers.
 */
export type ImageFormat = 1 | 2 | 3 | 4
export const diskImageFormat = 3
export const layeredFormat = 4

export const diskFormats = ['qcow2', 'raw'] as const
export type DiskFormat = (typeof diskFormats)[number]

export type ImageManifest = FlatManifest | LayeredManifest

export interface FlatManifest {
  readonly format: Exclude<ImageFormat, typeof layeredFormat>
  /** Sorted by path, relative to the root: a folder comes before its content. */
  readonly entries: readonly ImageEntry[]
  /** SHA-256 of each piece of the contents. */
  readonly pieces: readonly Uint8Array[]
}

export interface LayeredManifest {
  readonly format: typeof layeredFormat
  /** Lowest first. Each is listed once, because an overlay cannot repeat a layer. */
  readonly layers: readonly LayerRef[]
  /** Such as `amd64`. */
  readonly architecture: string
  /** JSON (images/container/program.ts). */
  readonly program: string
  /** The number of files that the layers show together. */
  readonly files: number
}

/** SHA-256 of a layer's manifest, 64 hex digits. */
export type LayerHash = Brand<string, 'LayerHash'>

export interface LayerRef {
  readonly hash: LayerHash
  readonly contentBytes: number
}

/** Size of a piece; the last one is shorter. Pieces are small, so that liveness messages can be sent between them. */
export const pieceBytes: number = 256 * 1024

export const imageLimits: {
  readonly manifestBytes: number
  readonly entries: number
  readonly path: number
  readonly contentBytes: number
  readonly diskBytes: number
  readonly modified: number
  readonly layers: number
} = {
  /** Limit of an encoded manifest: 200 bytes for each entry, and the hashes of the contents. */
  manifestBytes: 24 * 2 ** 20,
  entries: 100_000,
  /** Longest path or link target, characters. */
  path: 1024,
  /** Contents of all files. */
  contentBytes: 8 * 2 ** 30,
  /** The file of a disk image, with its holes. The hashes of its pieces take 8 MiB. */
  diskBytes: 64 * 2 ** 30,
  /** Latest time of an entry, in the year 2242: the largest that a header of tar has in octal digits. */
  modified: 2 ** 33 - 1,
  /** As many as in Docker and containerd, and one with the files that machines need. */
  layers: 128
}

const hashBytes = 32
const folder = 0
const file = 1
const link = 2
const hardLink = 3

export function imageHashOf(manifest: Uint8Array, crypto: Pick<Crypto, 'sha256'>): ImageHash {
  return hex(crypto.sha256(manifest)) as ImageHash
}

export function isImageHash(text: string): text is ImageHash {
  return hex256.test(text)
}

/** Returns whether a text can be the beginning of a hash: at least as many digits as are displayed. */
export function isImageHashStart(text: string): boolean {
  return /^[0-9a-f]{12,64}$/.test(text)
}

/** Returns the size of all files together, bytes. */
export function contentBytesOf(entries: readonly ImageEntry[]): number {
  return entries.reduce((sum, entry) => sum + (entry.kind === 'file' ? entry.bytes : 0), 0)
}

/** Returns the path of the disk in a disk image. */
export function diskPath(format: DiskFormat): string {
  return `disk.${format}`
}

/** Returns the format of an image's disk; null: the image is a tree of files. */
export function diskFormatIn(manifest: Omit<FlatManifest, 'pieces'> | LayeredManifest): DiskFormat | null {
  if (manifest.format !== diskImageFormat) return null
  const [entry] = manifest.entries
  if (manifest.entries.length !== 1 || entry?.kind !== 'file' || entry.bytes === 0) return null
  return diskFormats.find((disk) => entry.path === diskPath(disk)) ?? null
}

function maxContentBytes(format: ImageFormat): number {
  return format === diskImageFormat ? imageLimits.diskBytes : imageLimits.contentBytes
}

/** Encodes a manifest. Throws RangeError above {@link imageLimits}; the message names the limit. */
export function encodeManifest(manifest: ImageManifest): Uint8Array {
  if (manifest.format === layeredFormat) return encodeLayered(manifest)
  const { format, entries, pieces } = manifest
  const contentBytes = contentBytesOf(entries)
  if (entries.length > imageLimits.entries)
    throw new RangeError(
      `${entries.length} files, folders and links are over the limit of ${imageLimits.entries}`
    )
  if (contentBytes > maxContentBytes(format))
    throw new RangeError(
      `${Math.ceil(contentBytes / 2 ** 20)} MiB of files are over the limit of ${maxContentBytes(format) / 2 ** 20} MiB`
    )
  const times = format !== 2 ? [] : [entries.map(({ modified = 0 }) => modified)]
  const bytes = encodeCbor([format, entries.map(entryToWire), joinHashes(pieces), ...times])
  if (bytes.length > imageLimits.manifestBytes)
    throw new RangeError(`the paths of its ${entries.length} files, folders and links are too long`)
  return bytes
}

/** Decodes a manifest and checks its shape, limits and order. Throws {@link MalformedDataError}. */
export function decodeManifest(bytes: Uint8Array): ImageManifest {
  const wire = readList(decodeCbor(bytes, imageLimits.manifestBytes), 'image', 3, 5)
  const format = readInteger(wire[0], 'format', 1, layeredFormat) as ImageFormat
  if (format === layeredFormat) return decodeLayered(wire)
  readList(wire, 'image', 3, 4)
  const plain = readList(wire[1], 'entries', 0, imageLimits.entries).map(entryFromWire)
  if (format !== 2 && (wire.length > 3 || plain.some(({ kind }) => kind === 'hard-link')))
    throw new MalformedDataError(`format ${format} has no hard links and times`)
  const entries = format === 2 ? withTimes(plain, wire[3]) : plain
  if (format === diskImageFormat && diskFormatIn({ format, entries }) === null)
    throw new MalformedDataError('a disk image has other entries than its disk')
  checkOrder(entries)
  const contentBytes = contentBytesOf(entries)
  if (contentBytes > maxContentBytes(format)) throw new MalformedDataError('the files are too large')
  return { format, entries, pieces: splitHashes(wire[2], contentBytes) }
}

/** Returns the size of the contents of an image's layers, bytes. */
export function layerBytesOf(layers: readonly LayerRef[]): number {
  return layers.reduce((sum, layer) => sum + layer.contentBytes, 0)
}

function encodeLayered({ format, layers, architecture, program, files }: LayeredManifest): Uint8Array {
  const contentMiB = Math.ceil(layerBytesOf(layers) / 2 ** 20)
  const limitMiB = imageLimits.contentBytes / 2 ** 20
  if (contentMiB > limitMiB)
    throw new RangeError(`${contentMiB} MiB of files are over the limit of ${limitMiB} MiB`)
  const refs = layers.map(({ hash, contentBytes }) => [Uint8Array.fromHex(hash), contentBytes])
  return encodeCbor([format, refs, architecture, program, files])
}

function decodeLayered(wire: readonly unknown[]): LayeredManifest {
  const layers = readList(wire[1], 'layers', 1, imageLimits.layers).map((value) => {
    const [hash, bytes] = readList(value, 'layer', 2, 2)
    return {
      hash: hex(readBytes(hash, 'hash of a layer', hashBytes, hashBytes)) as LayerHash,
      contentBytes: readInteger(bytes, 'length of a layer', 0, imageLimits.contentBytes)
    }
  })
  if (new Set(layers.map(({ hash }) => hash)).size < layers.length)
    throw new MalformedDataError('a layer is listed twice')
  if (layerBytesOf(layers) > imageLimits.contentBytes) throw new MalformedDataError('the files are too large')
  const architecture = readText(wire[2], 'architecture', 16)
  if (!/^[a-z0-9]+$/.test(architecture)) throw new MalformedDataError('the architecture is not valid')
  return {
    format: layeredFormat,
    layers,
    architecture,
    program: readText(wire[3], 'program', imageLimits.manifestBytes),
    files: readInteger(wire[4], 'number of files', 0, 2 ** 32)
  }
}

/** Reads the hashes of the pieces of a content. Throws {@link MalformedDataError}. */
export function splitHashes(value: unknown, contentBytes: number): Uint8Array[] {
  const count = Math.ceil(contentBytes / pieceBytes)
  const hashes = readBytes(value, 'pieces', count * hashBytes, count * hashBytes)
  return Array.from({ length: count }, (_, index) =>
    hashes.subarray(index * hashBytes, (index + 1) * hashBytes)
  )
}

/** A section of a file that belongs to a piece. */
export interface Extent {
  readonly path: string
  /** Offset in the file. */
  readonly at: number
  readonly bytes: number
}

interface Placed {
  readonly path: string
  readonly start: number
  readonly end: number
}

/** Maps the pieces of an image to its files. */
export class Extents {
  readonly #files: readonly Placed[]
  readonly #contentBytes: number

  constructor(entries: readonly ImageEntry[]) {
    let start = 0
    this.#files = entries.flatMap((entry) => {
      if (entry.kind !== 'file' || entry.bytes === 0) return []
      const end = start + entry.bytes
      const place = { path: entry.path, start, end }
      start = end
      return [place]
    })
    this.#contentBytes = start
  }

  /** Returns the sections of a piece, in order. Throws RangeError for an invalid index. */
  ofPiece(piece: number): Extent[] {
    const from = piece * pieceBytes
    const to = Math.min(from + pieceBytes, this.#contentBytes)
    if (!Number.isSafeInteger(piece) || piece < 0 || from >= to) throw new RangeError(`no piece ${piece}`)
    const extents: Extent[] = []
    for (let index = this.#firstAt(from); index < this.#files.length; index++) {
      const { path, start, end } = this.#files[index] as Placed
      if (start >= to) break
      const begin = Math.max(start, from)
      extents.push({ path, at: begin - start, bytes: Math.min(end, to) - begin })
    }
    return extents
  }

  /** Returns the index of the file that contains byte `at` of the contents. */
  #firstAt(at: number): number {
    let low = 0
    let high = this.#files.length - 1
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.#files[middle]?.end ?? 0) > at) high = middle
      else low = middle + 1
    }
    return low
  }
}

/** A disk has more pieces than a call can have arguments. */
export function joinHashes(pieces: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  for (const piece of pieces) {
    bytes.set(piece, at)
    at += piece.length
  }
  return bytes
}

function entryToWire(entry: ImageEntry): unknown {
  switch (entry.kind) {
    case 'folder':
      return [folder, entry.path]
    case 'file':
      return [file, entry.path, entry.executable, entry.bytes]
    case 'link':
      return [link, entry.path, entry.target]
    case 'hard-link':
      return [hardLink, entry.path, entry.target]
  }
}

function entryFromWire(value: unknown): ImageEntry {
  const wire = readList(value, 'entry', 2, 4)
  const path = readPath(wire[1])
  switch (`${String(wire[0])} ${wire.length}`) {
    case `${folder} 2`:
      return { kind: 'folder', path }
    case `${file} 4`: {
      const bytes = readInteger(wire[3], 'length of a file', 0, imageLimits.diskBytes)
      return { kind: 'file', path, executable: readBoolean(wire[2], 'executable'), bytes }
    }
    case `${link} 3`:
      return { kind: 'link', path, target: readPlain(wire[2], 'target of a link') }
    case `${hardLink} 3`:
      return { kind: 'hard-link', path, target: readPath(wire[2]) }
    default:
      throw new MalformedDataError('an entry has no kind')
  }
}

function withTimes(entries: readonly ImageEntry[], value: unknown): ImageEntry[] {
  const times = readList(value, 'times', entries.length, entries.length)
  return entries.map((entry, index) => ({
    ...entry,
    modified: readInteger(times[index], 'time', 0, imageLimits.modified)
  }))
}

/** Reads a path. Throws {@link MalformedDataError} unless it is relative and normalised. */
function readPath(value: unknown): string {
  const path = readPlain(value, 'path')
  if (/(^|\/)\.{0,2}(\/|$)/.test(path)) throw new MalformedDataError('a path points outside the image')
  return path
}

function readPlain(value: unknown, field: string): string {
  const text = readText(value, field, imageLimits.path)
  if (text === '') throw new MalformedDataError(`${field} is empty`)
  // oxlint-disable-next-line no-control-regex
  if (/[\0-\x1f\x7f]/.test(text)) throw new MalformedDataError(`${field} contains a control character`)
  return text
}

/**
 * Checks that paths are unique and sorted, and that the image has a folder for each. So no path passes through a link.
 * A hard link must name an earlier file.
 */
function checkOrder(entries: readonly ImageEntry[]): void {
  const folders = new Set([''])
  const files = new Set<string>()
  let before = ''
  for (const entry of entries) {
    const { kind, path } = entry
    if (path <= before) throw new MalformedDataError('the paths are not sorted')
    if (!folders.has(path.slice(0, Math.max(0, path.lastIndexOf('/')))))
      throw new MalformedDataError('the folder of a path is missing')
    if (kind === 'hard-link' && !files.has(entry.target))
      throw new MalformedDataError('a hard link names no file of the image')
    if (kind === 'folder') folders.add(path)
    if (kind === 'file') files.add(path)
    before = path
  }
}
