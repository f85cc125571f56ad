/**
 * The overlay of a machine with a disk image: a qcow2 file with the blocks that the machine has written. It names the hash
 * of its image, because its blocks would damage the file systems of any other.
 */
import { constants } from 'node:fs'
import { chmod, copyFile, open, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { StoredDisk } from '#images/disk/find.ts'
import type { HostFolder } from '../stored-files.ts'
import { refuse } from './guest.ts'
import { runInJail } from './jail.ts'

export interface BaseDisk extends StoredDisk {
  readonly hash: string
}

/** Offsets in the header of qcow2 (docs/interop/qcow2.txt of QEMU). The name of the image is in its first cluster. */
const header = { magic: 'QFI\xfb', nameOffset: 8, nameLength: 16, bytes: 65_536 } as const
/** Offsets in a disk with ext4 (Documentation/filesystems/ext4/super.rst of Linux). */
const superblock = { mountsAt: 0x434, magicAt: 0x438, magic: 0xef53 } as const

export function baseMount({ path, hash }: BaseDisk): HostFolder {
  return { source: path, target: `/${hash}`, isWritable: false }
}

/** Returns the path of a new overlay in the machine's folder. */
export async function newOverlay(base: BaseDisk, folder: string): Promise<string> {
  const path = join(folder, 'overlay')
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
    const fresh = await newOverlay(base, folder)
    await writeFile(kept, await readFile(fresh), { flush: true })
    await rm(fresh)
  }
  if (await belongsTo(kept, base)) return kept
  return refuse(
    'its kept files belong to another image',
    'use its former image, or give them up with violin reset'
  )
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
