/** Reads single files of a ZIP archive without reading the rest, which can be gigabytes of disk images. */
import { crc32, inflateRawSync, zstdDecompressSync } from 'node:zlib'

/** Returns bytes of the archive; fewer at its end. */
export type ReadAt = (position: number, length: number) => Buffer

export interface ZipEntry {
  readonly path: string
  readonly bytes: number
  /** Type and permissions as in stat(2); 0: unknown. */
  readonly mode: number
  /** Throws Error if the content is damaged or has an unknown compression. */
  readonly read: () => Buffer
}

/** The end record and its longest comment. */
const maxEndBytes = 22 + 65_535
const maxDirectoryBytes = 16 * 1024 * 1024

const decompressors: Readonly<
  Record<number, (data: Buffer, options: { maxOutputLength: number }) => Buffer>
> = {
  0: (data) => data,
  8: inflateRawSync,
  93: zstdDecompressSync
}

/** Returns the entries of the central directory. Throws Error for a damaged archive, and for ZIP64. */
export function listZip(readAt: ReadAt, size: number): ZipEntry[] {
  const tail = readAt(Math.max(0, size - maxEndBytes), maxEndBytes)
  const end = tail.lastIndexOf('PK\x05\x06')
  if (end < 0 || end + 22 > tail.length) throw new Error('not a complete ZIP archive')
  const length = tail.readUInt32LE(end + 12)
  const start = tail.readUInt32LE(end + 16)
  if (length > maxDirectoryBytes || start + length > size)
    throw new Error('the archive is damaged or has over 4 GiB')
  const directory = readAt(start, length)
  const entries: ZipEntry[] = []
  for (let at = 0; at < directory.length;) {
    const header = directory.subarray(at)
    if (header.length < 46 || header.readUInt32LE(0) !== 0x02014b50) throw new Error('the archive is damaged')
    const nameEnd = 46 + header.readUInt16LE(28)
    entries.push({
      path: header.toString('utf8', 46, nameEnd),
      bytes: header.readUInt32LE(24),
      mode: header.readUInt16LE(40),
      read: () => readEntry(readAt, header)
    })
    at += nameEnd + header.readUInt16LE(30) + header.readUInt16LE(32)
  }
  return entries
}

function readEntry(readAt: ReadAt, header: Buffer): Buffer {
  const decompress = decompressors[header.readUInt16LE(10)]
  if (decompress === undefined) throw new Error('its compression is neither deflate nor zstd')
  const packed = header.readUInt32LE(20)
  const bytes = header.readUInt32LE(24)
  const position = header.readUInt32LE(42)
  const local = readAt(position, 30)
  if (local.length < 30 || packed > 2 * bytes + 1_024) throw new Error('the archive is damaged')
  const start = position + 30 + local.readUInt16LE(26) + local.readUInt16LE(28)
  const data = decompress(readAt(start, packed), { maxOutputLength: bytes + 1 })
  if (data.length !== bytes || crc32(data) !== header.readUInt32LE(16))
    throw new Error('the archive is damaged')
  return data
}
