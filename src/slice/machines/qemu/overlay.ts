/**
 * The overlay of a machine with a disk image: a qcow2 file with the blocks that the machine has written. It names the hash
 * of its image, because its blocks would damage the file systems of any other.
 */
import { constants, createReadStream, createWriteStream } from 'node:fs'
import { chmod, copyFile, open, readFile, rm, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { createGunzip } from 'node:zlib'
import { ViolinError } from '#core/base/errors.ts'
import type { StoredDisk } from '#images/disk/find.ts'
import { newcArchive } from '#images/newc.ts'
import type { HostFolder } from '../stored-files.ts'
import { refuse } from './guest.ts'
import { runInJail } from './jail.ts'

export interface BaseDisk extends StoredDisk {
  readonly hash: string
}

/** The archive from the former host, and the most that this host unpacks. */
interface MovedOverlay {
  readonly archive: string
  readonly limitMiB: number
}

/** A copy that release 0.3.0 has stored ends as an archive of cpio does. */
const trailer = newcArchive([])
/** Offsets in the header of qcow2 (docs/interop/qcow2.txt of QEMU). The name of the image is in its first cluster. */
const header = { magic: 'QFI\xfb', nameOffset: 8, nameLength: 16, bytes: 65_536 } as const
/** Offsets in a disk with ext4 (Documentation/filesystems/ext4/super.rst of Linux). */
const superblock = { mountsAt: 0x434, magicAt: 0x438, magic: 0xef53 } as const

export function baseMount({ path, hash }: BaseDisk): HostFolder {
  return { source: path, target: `/${hash}`, isWritable: false }
}

/** Returns the path of the overlay in the machine's folder, which is new or has the blocks from its former host. */
export async function ownOverlay(
  base: BaseDisk,
  folder: string,
  moved: MovedOverlay | null
): Promise<string> {
  const path = join(folder, 'overlay')
  if (moved !== null) {
    await unpackOverlay(moved, path)
    // A new image restarts a machine without its changes, also on the same host.
    if (await belongsTo(path, base)) return path
  }
  await writeFile(path, '', { mode: 0o600 })
  await runInJail({
    program: 'qemu-img',
    argv: ['create', '-q', '-f', 'qcow2', '-F', base.format, '-b', baseMount(base).target, '/overlay'],
    mounts: [baseMount(base), { source: path, target: '/overlay', isWritable: true }]
  })
  return path
}

/** Returns the path of a copy of a saved overlay in the machine's folder. */
export async function copiedOverlay(folder: string, saved: string): Promise<string> {
  const path = join(folder, 'overlay')
  await copyFile(saved, path, constants.COPYFILE_FICLONE)
  await chmod(path, 0o600)
  return path
}

/** Prepares the file of a machine with `keep:`, for which the daemon has created an empty file system. Throws ViolinError `boot-failed`. */
export async function keptOverlay(base: BaseDisk, folder: string, kept: string): Promise<string> {
  if (isUnused(await readStart(kept))) {
    const fresh = await ownOverlay(base, folder, null)
    await writeFile(kept, await readFile(fresh), { flush: true })
    await rm(fresh)
  }
  if (await belongsTo(kept, base)) return kept
  return refuse(
    'its kept files belong to another image',
    'use its former image, or give them up with violin reset'
  )
}

async function unpackOverlay({ archive, limitMiB }: MovedOverlay, path: string): Promise<void> {
  const maxBytes = limitMiB * 2 ** 20 + trailer.length
  let bytes = 0
  const bounded = async function* (chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      if ((bytes += chunk.length) > maxBytes)
        throw new ViolinError('too-large', 'the disk from its former host is too large', 'raise keptMiB')
      yield chunk
    }
  }
  await pipeline(createReadStream(archive), createGunzip(), bounded, createWriteStream(path, { mode: 0o600 }))
  await truncate(path, Math.max(0, bytes - trailer.length))
}

/** Returns the first bytes of a file, with zeros after its end. */
async function readStart(path: string): Promise<Buffer> {
  await using file = await open(path)
  return (await file.read(Buffer.alloc(header.bytes), 0, header.bytes, 0)).buffer
}

/** Returns whether a disk is empty, or has a file system that was never mounted. */
function isUnused(start: Buffer): boolean {
  const isExt4 = start.readUInt32BE(0) === 0 && start.readUInt16LE(superblock.magicAt) === superblock.magic
  return isExt4 ? start.readUInt16LE(superblock.mountsAt) === 0 : start.every((byte) => byte === 0)
}

async function belongsTo(path: string, base: BaseDisk): Promise<boolean> {
  const buffer = await readStart(path)
  if (buffer.toString('latin1', 0, header.magic.length) !== header.magic) return false
  const start = Number(buffer.readBigUInt64BE(header.nameOffset))
  const name = buffer.subarray(start, start + buffer.readUInt32BE(header.nameLength))
  return name.toString('latin1') === baseMount(base).target
}
