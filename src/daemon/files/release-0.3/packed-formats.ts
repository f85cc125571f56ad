/** The archives of kept files that hosts and checkpoints of release 0.3.0 have. They lack extended attributes and holes. */
import { constants } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { ViolinError } from '#core/base/errors.ts'
import { outputOf, startTar } from '#process/jailed-tar.ts'
import { nextData } from '#syscalls/files/sparse-file.ts'
import { assertKeepsOwners, type KeptFormat, type KeptKind, placeDisk, placeFolder } from '../kept-formats.ts'

export function packedFormat(kind: KeptKind): KeptFormat {
  const format = kind === 'disk' ? diskFormat : folderFormat
  return {
    async *pack(entry, steps) {
      if (kind === 'layer with owners') await assertKeepsOwners(entry)
      await steps.freeze()
      yield* format.pack(entry, steps)
    },
    async unpack(entry, input) {
      if (kind === 'layer with owners') await assertKeepsOwners(entry)
      await format.unpack(entry, input)
    }
  }
}

/**
 * Packs the upper layer of the machine `$1`. tar leaves out the attribute of folders that hide those of the image, so
 * these are listed (slice/machines/netns/kept-root.ts). getfattr fails for all other folders.
 */
const packFolder = String.raw`cd "./$1" && /busybox mkdir -p upper || exit
/busybox find upper -type d -exec /busybox getfattr -n user.overlay.opaque {} + |
  /busybox awk '/^# file: upper/ { folder = substr($0, 14) } /^user.overlay.opaque="y"/ { print folder }' >>opaque &&
  exec /busybox tar -c -f - upper opaque`

const folderFormat: KeptFormat = {
  pack: ({ folder, name }) => outputOf(folder, ['sh', '-c', packFolder, 'sh', name]),
  unpack: (entry, input) =>
    placeFolder(entry, async (path) => {
      const tar = startTar(path, ['tar', '-x', '--numeric-owner', '-f', '-'])
      tar.output.resume()
      await pipeline(input, tar.input).catch(async (error: unknown) => {
        // If tar has failed first, its message is better than that of the broken pipe.
        await tar
          .succeeded()
          .catch((own: unknown) => Promise.reject(error instanceof ViolinError ? error : own))
        throw error
      })
      await tar.succeeded()
    })
}

/** A packed disk is its size, followed by blocks. Each block follows its offset, and holes are left out. */
const blockBytes = 64 * 1_024
const numberBytes = 8

const diskFormat: KeptFormat = {
  async *pack({ folder, name }) {
    // The slice may have replaced the disk.
    await using disk = await open(
      join(folder, name),
      constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK
    )
    const status = await disk.stat()
    if (!status.isFile()) throw new ViolinError('refused', 'its disk is not a file', 'use violin reset')
    yield encodeNumber(status.size)
    for (let at = nextData(disk.fd, 0); at !== null; at = nextData(disk.fd, at + blockBytes)) {
      const block = Buffer.concat([encodeNumber(at)], numberBytes + blockBytes)
      await disk.read(block, numberBytes, blockBytes, at)
      yield block
    }
  },
  unpack: (entry, input) => placeDisk(entry, (disk) => writeBlocks(disk, input))
}

async function writeBlocks(disk: FileHandle, input: AsyncIterable<Uint8Array>): Promise<void> {
  let rest = Buffer.alloc(0)
  let size: number | null = null
  for await (const chunk of input) {
    rest = Buffer.concat([rest, chunk])
    if (size === null && rest.length >= numberBytes) {
      size = Number(rest.readBigUInt64BE())
      rest = rest.subarray(numberBytes)
    }
    for (; rest.length >= numberBytes + blockBytes; rest = rest.subarray(numberBytes + blockBytes)) {
      const { bytesWritten } = await disk.write(rest, numberBytes, blockBytes, Number(rest.readBigUInt64BE()))
      if (bytesWritten < blockBytes)
        throw new ViolinError('refused', 'the disk of this host is full', 'it is retried')
    }
  }
  if (size === null || rest.length > 0)
    throw new ViolinError('refused', 'its disk is incomplete', 'it is retried')
  await disk.truncate(size)
}

function encodeNumber(value: number): Buffer {
  const bytes = Buffer.alloc(numberBytes)
  bytes.writeBigUInt64BE(BigInt(value))
  return bytes
}
