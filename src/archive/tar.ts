/**
 * Reads tar archives (ustar, PAX, GNU) as Go's archive/tar does, which Docker and Podman use: an archive can end after
 * any entry. Libraries for Node decode the records of PAX as text, which destroys the binary value of capabilities.
 */
import { ByteReader, cutOff } from './byte-reader.ts'

export interface TarEntry {
  readonly kind: 'file' | 'folder' | 'link' | 'hard-link' | 'device' | 'pipe'
  readonly name: string
  readonly target: string
  readonly mode: number
  readonly uid: number
  readonly gid: number
  /** Seconds since 1970. */
  readonly modified: number
  /** The records of PAX, such as `SCHILY.xattr.security.capability`. */
  readonly records: ReadonlyMap<string, Buffer>
  /** Length of the body, as the header announces it. */
  readonly size: number
  /** Can be read until the next entry is requested. */
  readonly body: AsyncIterable<Uint8Array>
}

const blockBytes = 512
/** Largest extended header, as in Go. */
const maxTarHeaderBytes: number = 2 ** 20

/** Kinds by the type flag of a header. */
const kinds: Readonly<Record<string, TarEntry['kind']>> = {
  '\0': 'file',
  0: 'file',
  7: 'file',
  1: 'hard-link',
  2: 'link',
  5: 'folder',
  3: 'device',
  4: 'device',
  6: 'pipe'
}
/** Records that GNU tar stores in entries of their own, by their type flag. */
const longNames: Readonly<Record<string, string>> = { L: 'path', K: 'linkpath' }

/** With `latin1`, each character of a name or a target is one byte of it. */
type NameEncoding = 'utf8' | 'latin1'

/** Yields the entries of an archive, and reads the stream to its end. Throws Error for a damaged archive. */
export async function* readTar(
  archive: AsyncIterable<Uint8Array>,
  encoding: NameEncoding = 'utf8'
): AsyncGenerator<TarEntry, void, void> {
  await using reader = new ByteReader(archive)
  let records = new Map<string, Buffer>()
  for (let header = await readHeader(reader); header !== null; header = await readHeader(reader)) {
    const type = header.toString('latin1', 156, 157)
    let size = numberAt(header, 124, 12)
    if ('xgLK'.includes(type)) {
      if (size < 0 || size > maxTarHeaderBytes) throw new Error('an extended header is too long')
      const data = await reader.exactly(size)
      // Docker ignores global headers, type `g`.
      if (type === 'x') for (const [name, value] of recordsIn(data)) records.set(name, value)
      else if (type !== 'g') records.set(longNames[type] as string, fieldAt(data, 0, size))
    } else {
      const entry = entryOf(header, type, records, encoding)
      size = entry.kind === 'file' ? (numberIn(records, 'size') ?? size) : 0
      if (!Number.isSafeInteger(size) || size < 0) throw new Error('a file has an invalid size')
      const body = reader.stream(size)
      yield { ...entry, size, body }
      for await (const _ of body) continue
      records = new Map()
    }
    await reader.upTo(-size & (blockBytes - 1))
  }
  while ((await reader.some(Infinity)).length > 0) continue
}

/** Returns the next header; null: the archive has ended. */
async function readHeader(reader: ByteReader): Promise<Buffer | null> {
  const isZero = (bytes: Buffer): boolean => bytes.every((byte) => byte === 0)
  const header = await reader.upTo(blockBytes)
  if (isZero(header)) {
    if (isZero(await reader.upTo(blockBytes))) return null
    throw new Error('an entry follows its end')
  }
  if (header.length < blockBytes) throw cutOff()
  // The checksum counts its own field as spaces. Some programs add signed bytes.
  const summed = Buffer.from(header).fill(' ', 148, 156)
  const sums = [
    summed.reduce((sum, byte) => sum + byte, 0),
    summed.reduce((sum, byte) => sum + ((byte << 24) >> 24), 0)
  ]
  if (!sums.includes(numberAt(header, 148, 8))) throw new Error('a header is damaged')
  return header
}

function entryOf(
  header: Buffer,
  type: string,
  records: ReadonlyMap<string, Buffer>,
  encoding: NameEncoding
): Omit<TarEntry, 'size' | 'body'> {
  const textAt = (at: number, length: number): string => fieldAt(header, at, length).toString(encoding)
  // GNU tar has other fields in the place of the prefix.
  const prefix = header.toString('latin1', 257, 263) === 'ustar\0' ? textAt(345, 155) : ''
  const name =
    records.get('path')?.toString(encoding) || `${prefix === '' ? '' : `${prefix}/`}${textAt(0, 100)}`
  const kind = type === '\0' && name.endsWith('/') ? 'folder' : kinds[type]
  if (kind === undefined || [...records.keys()].some((key) => key.startsWith('GNU.sparse.')))
    throw new Error(`${JSON.stringify(name)} is a sparse file, or has an unknown type`)
  return {
    kind,
    name,
    target: records.get('linkpath')?.toString(encoding) || textAt(157, 100),
    mode: numberAt(header, 100, 8),
    uid: numberIn(records, 'uid') ?? numberAt(header, 108, 8),
    gid: numberIn(records, 'gid') ?? numberAt(header, 116, 8),
    modified: numberIn(records, 'mtime') ?? numberAt(header, 136, 12),
    records
  }
}

/** Splits an extended header of PAX into its records, `LENGTH NAME=VALUE\n`. */
function* recordsIn(data: Buffer): Generator<[string, Buffer], void, void> {
  for (let at = 0; at < data.length;) {
    const space = data.indexOf(' ', at)
    const equals = data.indexOf('=', at)
    const end = at + Number(data.toString('latin1', at, space))
    if (!(space > at && equals > space && end > equals) || data[end - 1] !== 0x0a)
      throw new Error('an extended header is damaged')
    yield [data.toString('utf8', space + 1, equals), data.subarray(equals + 1, end - 1)]
    at = end
  }
}

/** Returns the whole part of a number in a record; null: there is none. */
function numberIn(records: ReadonlyMap<string, Buffer>, name: string): number | null {
  const text = records.get(name)?.toString() ?? ''
  if (text === '') return null
  if (!/^-?\d{1,15}(\.\d*)?$/.test(text)) throw new Error(`the ${name} of an entry is not a number`)
  return Number.parseInt(text, 10)
}

/** Reads octal digits, or a binary number in two's complement if the highest bit is set. */
function numberAt(header: Buffer, at: number, length: number): number {
  if (header.readUInt8(at) >= 0x80)
    return Number(BigInt.asIntN(8 * length - 1, BigInt(`0x${header.toString('hex', at, at + length)}`)))
  const digits = header
    .toString('latin1', at, at + length)
    .replaceAll('\0', ' ')
    .trim()
  if (!/^[0-7]*$/.test(digits)) throw new Error('a header is damaged')
  return Number.parseInt(`0${digits}`, 8)
}

/** Returns a field up to its first zero. */
function fieldAt(bytes: Buffer, at: number, length: number): Buffer {
  const field = bytes.subarray(at, at + length)
  return field.includes(0) ? field.subarray(0, field.indexOf(0)) : field
}
