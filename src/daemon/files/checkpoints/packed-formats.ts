/** Reads the archives of checkpoints that release 0.3.0 has stored. They lack extended attributes and holes. */
import type { FileHandle } from 'node:fs/promises'
import { pipeline } from 'node:stream/promises'
import { ViolinError } from '#core/base/errors.ts'
import { startTar } from '#process/jailed-tar.ts'
import { assertKeepsOwners, type KeptFormat, type KeptKind, placeDisk, placeFolder } from '../kept-formats.ts'

export function packedFormat(kind: KeptKind): Pick<KeptFormat, 'unpack'> {
  return {
    async unpack(entry, input) {
      if (kind === 'layer with owners') await assertKeepsOwners(entry)
      if (kind === 'disk') await placeDisk(entry, (disk) => writeBlocks(disk, input))
      else await placeFolder(entry, (path) => unpackTar(path, input))
    }
  }
}

async function unpackTar(path: string, input: AsyncIterable<Uint8Array>): Promise<void> {
  const tar = startTar(path, ['tar', '-x', '--numeric-owner', '-f', '-'])
  tar.output.resume()
  await pipeline(input, tar.input).catch(async (error: unknown) => {
    // If tar has failed first, its message is better than that of the broken pipe.
    await tar.succeeded().catch((own: unknown) => Promise.reject(error instanceof ViolinError ? error : own))
    throw error
  })
  await tar.succeeded()
}

/** A packed disk is its size, followed by blocks. Each block follows its offset, and holes are left out. */
const blockBytes = 64 * 1_024
const numberBytes = 8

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
