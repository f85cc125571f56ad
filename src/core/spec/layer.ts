/**
 * Defines layers: the changes to a tree of files that one step of a container image makes. A layer consists of its manifest
 * and its content, which is the data of all its files. The hash of the manifest names the layer.
 */
import {
  decodeCbor,
  encodeCbor,
  MalformedDataError,
  readBoolean,
  readBytes,
  readInteger,
  readList,
  readText
} from '../base/cbor.ts'
import { imageLimits, joinHashes, splitHashes } from './image.ts'

export interface Attributes {
  readonly uid: number
  readonly gid: number
  /** The permissions, with the set-ID and sticky bits. */
  readonly mode: number
  /** Seconds since 1970. */
  readonly modified: number
  /** The value of `security.capability` in hex digits; absent: none. */
  readonly capabilities?: string
}

/** Linux names files by bytes, which need not be UTF-8. So each character of a path or a target stands for one byte. */
export type LayerEntry = { readonly path: string } & (
  | { readonly kind: 'folder'; readonly attributes: Attributes; readonly isOpaque: boolean }
  /** `at`: the offset of its data in the content. */
  | { readonly kind: 'file'; readonly attributes: Attributes; readonly at: number; readonly bytes: number }
  | { readonly kind: 'link'; readonly attributes: Attributes; readonly target: string }
  | { readonly kind: 'pipe'; readonly attributes: Attributes }
  /** Another name of the earlier entry at `target`. */
  | { readonly kind: 'hard-link'; readonly target: string }
  /** Hides this path of lower layers. An opaque folder hides their entries in that folder. */
  | { readonly kind: 'whiteout' }
)

export interface LayerManifest {
  /** Relative to the root. A folder precedes its entries. */
  readonly entries: readonly LayerEntry[]
  readonly contentBytes: number
  /** SHA-256 of each piece of the content. */
  readonly pieces: readonly Uint8Array[]
}

/** The data of each file begins at a block, so that a virtual machine can mount the content as a disk. */
export const layerBlockBytes = 4_096

export const layerLimits = {
  /** Entries of all layers of an image, including those that later layers hide. */
  entries: 500_000,
  manifestBytes: 67_108_864,
  /** The limits of Linux, bytes. */
  path: 4_095,
  name: 255,
  id: 4_294_967_294
} as const

const format = 1
const kinds = ['folder', 'file', 'link', 'pipe', 'hard-link', 'whiteout'] as const
/** Revisions 1 and 2 of `security.capability` (capabilities(7)). */
const capabilitiesPattern = /^0[01]0000(?:01[0-9a-f]{16}|02[0-9a-f]{32})$/

export function areCapabilities(text: string): boolean {
  return capabilitiesPattern.test(text)
}

/** Returns the bytes that a file takes in the content of its layer. */
export function inBlocks(bytes: number): number {
  return Math.ceil(bytes / layerBlockBytes) * layerBlockBytes
}

/** Encodes a manifest. Throws RangeError if it is too long. */
export function encodeLayer({ entries, contentBytes, pieces }: LayerManifest): Uint8Array {
  const bytes = encodeCbor([format, entries.map(entryToWire), contentBytes, joinHashes(pieces)])
  if (bytes.length > layerLimits.manifestBytes)
    throw new RangeError(`the paths of the ${entries.length} entries of a layer are too long`)
  return bytes
}

/** Decodes a manifest, and checks that no entry leads out of the layer or its content. Throws {@link MalformedDataError}. */
export function decodeLayer(bytes: Uint8Array): LayerManifest {
  const wire = readList(decodeCbor(bytes, layerLimits.manifestBytes), 'layer', 4, 4)
  readInteger(wire[0], 'format', format, format)
  const entries = readList(wire[1], 'entries', 0, layerLimits.entries).map(entryFromWire)
  const contentBytes = readInteger(wire[2], 'length of the content', 0, imageLimits.contentBytes)
  checkPaths(entries)
  checkExtents(entries, contentBytes)
  return { entries, contentBytes, pieces: splitHashes(wire[3], contentBytes) }
}

function entryToWire(entry: LayerEntry): unknown {
  const start = [kinds.indexOf(entry.kind), entry.path]
  switch (entry.kind) {
    case 'folder':
      return [...start, attributesToWire(entry.attributes), entry.isOpaque]
    case 'file':
      return [...start, attributesToWire(entry.attributes), entry.at, entry.bytes]
    case 'link':
      return [...start, attributesToWire(entry.attributes), entry.target]
    case 'pipe':
      return [...start, attributesToWire(entry.attributes)]
    case 'hard-link':
      return [...start, entry.target]
    case 'whiteout':
      return start
  }
}

function attributesToWire({ uid, gid, mode, modified, capabilities }: Attributes): unknown {
  const common = [uid, gid, mode, modified]
  return capabilities === undefined ? common : [...common, Uint8Array.fromHex(capabilities)]
}

function entryFromWire(value: unknown): LayerEntry {
  const wire = readList(value, 'entry', 2, 5)
  const path = readPath(wire[1])
  const node = () => ({ path, attributes: readAttributes(wire[2]) })
  switch (`${kinds[readInteger(wire[0], 'kind', 0, kinds.length - 1)]} ${wire.length}`) {
    case 'folder 4':
      return { kind: 'folder', ...node(), isOpaque: readBoolean(wire[3], 'opaque') }
    case 'file 5': {
      const at = readInteger(wire[3], 'offset of a file', 0, imageLimits.contentBytes)
      const bytes = readInteger(wire[4], 'length of a file', 0, imageLimits.contentBytes)
      return { kind: 'file', ...node(), at, bytes }
    }
    case 'link 4':
      return { kind: 'link', ...node(), target: readByteText(wire[3], 'target') }
    case 'pipe 3':
      return { kind: 'pipe', ...node() }
    case 'hard-link 3':
      return { kind: 'hard-link', path, target: readPath(wire[2]) }
    case 'whiteout 2':
      return { kind: 'whiteout', path }
    default:
      throw new MalformedDataError('an entry has the wrong number of fields')
  }
}

function readAttributes(value: unknown): Attributes {
  const wire = readList(value, 'attributes', 4, 5)
  const attributes = {
    uid: readInteger(wire[0], 'user', 0, layerLimits.id),
    gid: readInteger(wire[1], 'group', 0, layerLimits.id),
    mode: readInteger(wire[2], 'mode', 0, 0o7777),
    modified: readInteger(wire[3], 'time', 0, imageLimits.modified)
  }
  if (wire.length === 4) return attributes
  const capabilities = readBytes(wire[4], 'capabilities', 12, 20).toHex()
  if (!areCapabilities(capabilities)) throw new MalformedDataError('the capabilities of a file are not valid')
  return { ...attributes, capabilities }
}

function readPath(value: unknown): string {
  const path = readByteText(value, 'path')
  if (/(^|\/)\.{0,2}(\/|$)/.test(path)) throw new MalformedDataError('a path points outside the layer')
  if (path.length - path.lastIndexOf('/') - 1 > layerLimits.name)
    throw new MalformedDataError('the name of an entry is too long')
  return path
}

function readByteText(value: unknown, field: string): string {
  const text = readText(value, field, layerLimits.path)
  // oxlint-disable-next-line no-control-regex
  if (!/^[\x01-\xff]+$/.test(text))
    throw new MalformedDataError(`a ${field} is empty, or has an invalid byte`)
  return text
}

/** Checks that paths are unique, and that an earlier folder contains each. So no path passes through a link. */
function checkPaths(entries: readonly LayerEntry[]): void {
  const earlier = new Map<string, LayerEntry['kind']>([['', 'folder']])
  for (const entry of entries) {
    const { kind, path } = entry
    if (earlier.has(path)) throw new MalformedDataError('a path is listed twice')
    if (earlier.get(path.slice(0, Math.max(0, path.lastIndexOf('/')))) !== 'folder')
      throw new MalformedDataError('the folder of a path is missing')
    if (kind === 'hard-link' && !['file', 'link', 'pipe'].includes(earlier.get(entry.target) ?? ''))
      throw new MalformedDataError('a hard link names no file of the layer')
    earlier.set(path, kind)
  }
}

/** Checks that the files lie in the content. Together they are no larger than it, so it bounds their space on a disk. */
function checkExtents(entries: readonly LayerEntry[], contentBytes: number): void {
  let sum = 0
  for (const entry of entries) {
    if (entry.kind !== 'file') continue
    sum += inBlocks(entry.bytes)
    if (entry.at % layerBlockBytes !== 0 || entry.at + entry.bytes > contentBytes || sum > contentBytes)
      throw new MalformedDataError('a file lies outside the content of its layer')
  }
  if (contentBytes % layerBlockBytes !== 0) throw new MalformedDataError('the content ends inside a block')
}
