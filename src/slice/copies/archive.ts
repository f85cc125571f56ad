/**
 * The copy of a machine without `keep:`, as hosts send and store it. Its first line has the history of its files and a JSON
 * header. The stream of copy-tree follows, compressed with zstd. Another host has written it, so it is untrusted.
 */
import { createHash } from 'node:crypto'
import { closeSync, createReadStream, openSync, readSync } from 'node:fs'
import { pipeline } from 'node:stream'
import { createZstdDecompress } from 'node:zlib'
import { ViolinError } from '#core/base/errors.ts'
import {
  baseOf,
  changesBase,
  type CopyContent,
  copyContents,
  type FileDigests,
  hasOverlay,
  topologyChanges
} from '#core/files/copies.ts'
import type { FileHistory } from '#core/files/file-history.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { IncomingCopy } from '../machines/contract.ts'
import { encodeHistory, historyEnd } from './archive-history.ts'

const mark = 'violin-tree-1 '
const firstReadBytes = 2 ** 16
const maxHeaderBytes = 2 ** 25

interface Header {
  readonly base: string
  readonly files: FileDigests
}

export function encodeHeader(history: FileHistory, entity: SpecEntity, content?: CopyContent): Uint8Array {
  return encodeHeaderFields(history, { base: baseOf(entity, content), files: digestsOf(entity) })
}

export function encodeHeaderFields(history: FileHistory, header: Header): Uint8Array {
  return Buffer.concat([encodeHistory(history), Buffer.from(`${mark}${JSON.stringify(header)}\n`)])
}

/** Returns whether an archive has this format. Throws the errors of the file system. */
export function isTreeArchive(path: string): boolean {
  using opened = new DisposableStack()
  return headerOffset(readStart(opened.adopt(openSync(path, 'r'), closeSync), firstReadBytes)) !== null
}

/** Opens the copy from which a machine starts. Throws if it is damaged. */
export function openCopy(path: string, entity: SpecEntity): IncomingCopy {
  using opened = new DisposableStack()
  const fd = opened.adopt(openSync(path, 'r'), closeSync)
  const { base, files, end, id } = readHeader(fd)
  const content = copyContents.find((one) => base === baseOf(entity, one))
  const hasSameBase = content !== undefined
  const { written, removed } = topologyChanges(files, digestsOf(entity))
  opened.move()
  const input = createReadStream('', { fd, start: end + 1, highWaterMark: 2 ** 20 })
  return {
    id,
    hasSameBase,
    content: content ?? 'changes',
    hasOnlyChanges: base === changesBase,
    files: entity.files.filter((file) => !hasSameBase || written.has(file.path)),
    removed,
    // An error also reaches the reader.
    stream: pipeline(input, createZstdDecompress({ chunkSize: 2 ** 18 }), () => undefined)
  }
}

/** Returns whether only this release can restore a copy. False for a damaged one, which the start of its machine reports. */
export function isOverlayCopy(path: string, entity: SpecEntity): boolean {
  using opened = new DisposableStack()
  try {
    const { base } = readHeader(opened.adopt(openSync(path, 'r'), closeSync))
    return hasOverlay(entity) && [baseOf(entity, 'changes'), baseOf(entity, 'whole-root')].includes(base)
  } catch {
    return false
  }
}

/** `end` is the offset of the header's newline. */
function readHeader(fd: number): Header & { readonly end: number; readonly id: string } {
  let start = readStart(fd, firstReadBytes)
  const offset = headerOffset(start)
  if (offset === null) throw damagedError(new TypeError('it has no header'))
  if (!start.includes('\n')) start = readStart(fd, maxHeaderBytes)
  const end = start.indexOf('\n')
  const id = createHash('sha256').update(start.subarray(0, end)).digest('hex').slice(0, 16)
  return { ...parseHeader(start.toString('utf8', offset, end)), end, id }
}

function parseHeader(text: string): Header {
  try {
    const { base, files } = JSON.parse(text) as Record<string, unknown>
    if (typeof base === 'string' && Array.isArray(files) && files.every(isDigest)) return { base, files }
    throw new TypeError('the header has wrong fields')
  } catch (error: unknown) {
    throw damagedError(error)
  }
}

function damagedError(cause: unknown): ViolinError {
  const remedy = 'use violin restart'
  return new ViolinError('boot-failed', `the copy of its files is damaged; ${remedy}`, remedy, { cause })
}

function isDigest(pair: unknown): pair is FileDigests[number] {
  const [path, digest]: readonly unknown[] = Array.isArray(pair) ? pair : []
  return typeof path === 'string' && path.startsWith('/') && typeof digest === 'string'
}

function readStart(fd: number, bytes: number): Buffer {
  const start = Buffer.allocUnsafe(bytes)
  return start.subarray(0, readSync(fd, start, 0, bytes, 0))
}

function headerOffset(start: Buffer): number | null {
  const at = historyEnd(start)
  return start.toString('latin1', at, at + mark.length) === mark ? at + mark.length : null
}

function digestsOf({ files }: SpecEntity): FileDigests {
  return files.map(({ path, mode, data, stored }) => {
    const hash = stored?.hash ?? createHash('sha256').update(data).digest('hex')
    return [path, `${mode} ${hash.slice(0, 16)}`]
  })
}
