/**
 * Unpacks a tar archive from an entity, which may be hijacked. Creates only files,
 * folders and links below a new folder, and symbolic links last, so that no path
 * crosses one. Supports POSIX.1-1988 (ustar) with GNU long names and pax paths.
 */
import { chmod, link, mkdir, open, symlink } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Readable } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'

const blockBytes = 512
/** Maximum size of a name or pax header, bytes; Linux paths have at most 4 KiB. */
const maxExtraBytes: number = 64 * 1024
/** Maximum number of links and folders, which are kept in memory until the end. */
const maxDeferred = 100_000

interface Entry {
  readonly path: string
  readonly type: string
  readonly mode: number
  readonly bytes: number
  readonly target: string
}

/** Unpacks into the empty `folder`. Returns the number of skipped devices and pipes. Throws ViolinError. */
export async function unpack(archive: Readable, folder: string): Promise<number> {
  const reader = new ByteReader(archive)
  const folders: { readonly path: string; readonly mode: number }[] = []
  const links: { readonly path: string; readonly target: string }[] = []
  let skipped = 0
  for (let entry = await nextEntry(reader); entry !== null; entry = await nextEntry(reader)) {
    if (folders.length + links.length > maxDeferred) throw invalidArchive('too many folders and links')
    const path = resolveBelow(folder, entry.path)
    switch (entry.type) {
      case '0':
        await mkdir(dirname(path), { recursive: true })
        await writeEntry(reader, path, entry)
        continue
      case '1':
        await mkdir(dirname(path), { recursive: true })
        await link(resolveBelow(folder, entry.target), path)
        break
      case '2':
        links.push({ path, target: entry.target })
        break
      case '5':
        await mkdir(path, { recursive: true })
        folders.push({ path, mode: entry.mode })
        break
      default:
        skipped++
    }
    await reader.skip(padded(entry.bytes))
  }
  const createdLinks = new Set<string>()
  for (const { path, target } of links) {
    for (let parent = dirname(path); parent.length > folder.length; parent = dirname(parent)) {
      if (createdLinks.has(parent)) throw invalidArchive('a path crosses a symbolic link')
    }
    await mkdir(dirname(path), { recursive: true })
    await symlink(target, path)
    createdLinks.add(path)
  }
  // Deepest first, because a folder may be read-only.
  for (const { path, mode } of folders.toReversed()) await chmod(path, mode)
  return skipped
}

async function writeEntry(bytes: ByteReader, path: string, entry: Entry): Promise<void> {
  await using file = await open(path, 'wx', 0o600)
  for (let rest = entry.bytes; rest > 0;) {
    const chunk = await bytes.readUpTo(rest)
    await file.writeFile(chunk)
    rest -= chunk.length
  }
  await file.chmod(entry.mode)
  await bytes.skip(padded(entry.bytes) - entry.bytes)
}

/** Returns a path of the archive below the folder. Throws ViolinError for a path outside it. */
function resolveBelow(folder: string, path: string): string {
  const steps = path.split('/').filter((step) => step !== '' && step !== '.')
  if (steps.includes('..') || path.includes('\0')) throw invalidArchive(`unsafe path ${JSON.stringify(path)}`)
  return join(folder, ...steps)
}

/** Returns the next entry with its long name; null at the end of the archive. */
async function nextEntry(bytes: ByteReader): Promise<Entry | null> {
  let path: string | undefined
  let target: string | undefined
  for (;;) {
    const header = await bytes.readBlock()
    if (header === null || header.every((byte) => byte === 0)) return null
    const entry = readHeader(header)
    if (!'LKxg'.includes(entry.type)) {
      return { ...entry, path: path ?? entry.path, target: target ?? entry.target }
    }
    if (entry.bytes > maxExtraBytes) throw invalidArchive('a name is too long')
    const extra = (await bytes.readExactly(padded(entry.bytes))).subarray(0, entry.bytes)
    if (entry.type === 'L') path = textOf(extra)
    if (entry.type === 'K') target = textOf(extra)
    if (entry.type !== 'x') continue
    const pax = parsePax(extra.toString('utf8'))
    if (pax.has('size')) throw invalidArchive('a file is too large')
    path = pax.get('path') ?? path
    target = pax.get('linkpath') ?? target
  }
}

function readHeader(header: Buffer): Entry {
  const sum = header.reduce((total, byte, at) => total + (at >= 148 && at < 156 ? 0x20 : byte), 0)
  if (sum !== octal(header, 148, 8)) throw invalidArchive('wrong checksum')
  const name = textOf(header.subarray(0, 100))
  const prefix = header.toString('latin1', 257, 263) === 'ustar\0' ? textOf(header.subarray(345, 500)) : ''
  const type = String.fromCharCode(header[156] as number)
  return {
    path: prefix === '' ? name : `${prefix}/${name}`,
    type: type === '\0' || type === '7' ? '0' : type,
    // Removes set-user-id bits, which an entity must not set on this machine.
    mode: octal(header, 100, 8) & 0o777,
    bytes: octal(header, 124, 12),
    target: textOf(header.subarray(157, 257))
  }
}

function octal(header: Buffer, at: number, length: number): number {
  const text = textOf(header.subarray(at, at + length)).trim()
  if (!/^[0-7]*$/.test(text)) throw invalidArchive('invalid number')
  return Number.parseInt(text === '' ? '0' : text, 8)
}

/** Parses a pax header, whose lines are `LENGTH KEY=VALUE\n`. */
function parsePax(text: string): Map<string, string> {
  const lines = text.split('\n').map((line) => /^\d+ ([^=]+)=(.*)$/.exec(line))
  return new Map(lines.flatMap((match) => (match === null ? [] : [[match[1] as string, match[2] as string]])))
}

function textOf(bytes: Buffer): string {
  const end = bytes.indexOf(0)
  return bytes.toString('utf8', 0, end < 0 ? bytes.length : end)
}

function padded(bytes: number): number {
  return Math.ceil(bytes / blockBytes) * blockBytes
}

function invalidArchive(why: string): ViolinError {
  return new ViolinError('refused', `the entity sent an invalid archive: ${why}`, 'copy single files instead')
}

/** Reads a stream in pieces of a requested size. */
class ByteReader {
  readonly #chunks: AsyncIterator<Buffer>
  #rest: Buffer = Buffer.alloc(0)

  constructor(stream: Readable) {
    this.#chunks = stream[Symbol.asyncIterator]() as AsyncIterator<Buffer>
  }

  /** Returns one to `limit` bytes. Throws at the end of the stream. */
  async readUpTo(limit: number): Promise<Buffer> {
    if (!(await this.#fill())) throw invalidArchive('truncated')
    const piece = this.#rest.subarray(0, limit)
    this.#rest = this.#rest.subarray(piece.length)
    return piece
  }

  async readExactly(length: number): Promise<Buffer> {
    const pieces: Buffer[] = []
    for (let rest = length; rest > 0;) {
      const piece = await this.readUpTo(rest)
      pieces.push(piece)
      rest -= piece.length
    }
    return Buffer.concat(pieces)
  }

  /** Returns a header block; null at the end of the stream. */
  async readBlock(): Promise<Buffer | null> {
    return (await this.#fill()) ? this.readExactly(blockBytes) : null
  }

  async skip(length: number): Promise<void> {
    for (let rest = length; rest > 0;) rest -= (await this.readUpTo(rest)).length
  }

  /** Waits for data; returns false at the end of the stream. */
  async #fill(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const { done, value } = await this.#chunks.next()
      if (done === true) return false
      this.#rest = value
    }
    return true
  }
}
