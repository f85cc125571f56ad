/**
 * Decompresses zstd data of any number of frames (RFC 8878). Node's decompressor stops after the first frame, and
 * zstd:chunked of podman has one for each file.
 */
import { pipeline } from 'node:stream'
import { createZstdDecompress, zstdDecompressSync } from 'node:zlib'
import { ByteReader, cutOff } from '#archive/byte-reader.ts'

const frameMagic = 0xfd2fb528
/** A block of this type has one byte, which is repeated. */
const repeatedBlock = 1

/** Returns whether data begins with a frame. */
export function isZstd(start: Buffer): boolean {
  return start.length >= 4 && (start.readUInt32LE() === frameMagic || isSkippable(start.readUInt32LE()))
}

/** Yields the content of all frames. Throws Error for damaged data. */
export async function* decompressZstd(
  source: AsyncIterable<Uint8Array>
): AsyncGenerator<Uint8Array, void, void> {
  await using reader = new ByteReader(source)
  for (let magic = await reader.upTo(4); magic.length > 0; magic = await reader.upTo(4)) {
    if (magic.length < 4) throw cutOff()
    if (isSkippable(magic.readUInt32LE())) await reader.skip((await reader.exactly(4)).readUInt32LE())
    else if (magic.readUInt32LE() === frameMagic) yield* decompressFrame(reader, magic)
    else throw new Error('other data follows a frame of zstd')
  }
}

function isSkippable(magic: number): boolean {
  return magic >>> 4 === 0x184d2a5
}

async function* decompressFrame(reader: ByteReader, magic: Buffer): AsyncGenerator<Uint8Array, void, void> {
  const descriptor = await reader.exactly(1)
  const flags = descriptor.readUInt8()
  const isSingleSegment = (flags & 0x20) !== 0
  const sizeBytes = [Number(isSingleSegment), 2, 4, 8][flags >> 6] as number
  const dictionaryBytes = [0, 1, 2, 4][flags & 3] as number
  const header = await reader.exactly(Number(!isSingleSegment) + dictionaryBytes + sizeBytes)
  const checksumBytes = flags & 4
  let block = await readBlock(reader, checksumBytes)
  const start = Buffer.concat([magic, descriptor, header, block.bytes])
  // A block yields at most 128 KiB. A stream for each small frame would take several times as long.
  if (block.isLast) return yield zstdDecompressSync(start)
  async function* frame(): AsyncGenerator<Uint8Array, void, void> {
    yield start
    while (!block.isLast) {
      block = await readBlock(reader, checksumBytes)
      yield block.bytes
    }
  }
  // The reader of the returned stream gets the errors of both streams.
  yield* pipeline(frame(), createZstdDecompress({ chunkSize: 128 * 1024 }), () => undefined)
}

/** Reads a block with its header, and after the last one the checksum of the frame. */
async function readBlock(
  reader: ByteReader,
  checksumBytes: number
): Promise<{ bytes: Buffer; isLast: boolean }> {
  const header = await reader.exactly(3)
  const fields = header.readUIntLE(0, 3)
  const isLast = (fields & 1) === 1
  const length = ((fields >> 1) & 3) === repeatedBlock ? 1 : fields >> 3
  return {
    bytes: Buffer.concat([header, await reader.exactly(length + (isLast ? checksumBytes : 0))]),
    isLast
  }
}
