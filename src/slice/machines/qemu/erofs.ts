/**
 * Presents folders as a read-only disk with the file system EROFS (Documentation/filesystems/erofs.rst and
 * fs/erofs/erofs_fs.h of Linux). Only its metadata is in memory; the blocks of a file are read from that file. Unlike 9P, a
 * disk has no state outside of the guest, so QEMU can save a machine that has mounted it.
 */
import { createHash } from 'node:crypto'
import { constants } from 'node:fs'
import { lstat, open, readdir, readlink } from 'node:fs/promises'
import { join } from 'node:path'
import type { ReadOnlyDisk } from './nbd.ts'

export interface FolderDisk extends ReadOnlyDisk {
  /** Hash of the names, sizes and places of all files. The same folders always have the same layout. */
  readonly layout: string
}

const blockBits = 12
const blockBytes = 2 ** blockBits
const superblockAt = 1_024
const magic = 0xe0f5e1e2
/** An inode's number is its offset in slots. All inodes have the extended form, which has a time. */
const firstInodeAt = 2_048
const slotBytes = 32
const inodeBytes = 64
const extendedForm = 1
const entryBytes = 12
const fileTypes = new Map([
  [constants.S_IFREG, 1],
  [constants.S_IFDIR, 2],
  [constants.S_IFLNK, 7]
])

interface Inode {
  readonly number: number
  readonly mode: number
  readonly modifiedSeconds: number
  links: number
  bytes: number
  /** The path of a file, the target of a link, or the entries of a folder. */
  content: string | Buffer
  /** Offset of the content on the disk. */
  at: number
}

type Entries = Map<string, Inode>
type Extent = Pick<Inode, 'at' | 'bytes' | 'content'>

/** Returns a disk whose root has these folders under these names. All files belong to root. The folders must not change. */
export async function folderDisk(folders: Readonly<Record<string, string>>): Promise<FolderDisk> {
  const tree = new Tree()
  const root = tree.add(constants.S_IFDIR | 0o755, 0)
  await tree.fill(root, root, new Map(Object.entries(folders)))
  const { inodes } = tree
  const metadata = Buffer.alloc(firstInodeAt + inodes.length * inodeBytes)
  const layout = createHash('sha256')
  let bytes = inBlocks(metadata.length)
  for (const inode of inodes) {
    inode.at = bytes
    bytes += inBlocks(inode.bytes)
    writeInode(metadata.subarray(inode.number * slotBytes), inode)
    layout.update(`${inode.bytes}\n`).update(typeof inode.content === 'string' ? '' : inode.content)
  }
  const superblock = metadata.subarray(superblockAt)
  superblock.writeUInt32LE(magic, 0)
  superblock.writeUInt8(blockBits, 0xc)
  superblock.writeUInt16LE(root.number, 0xe)
  superblock.writeUInt32LE(inodes.length, 0x10)
  superblock.writeUInt32LE(bytes / blockBytes, 0x24)
  const extents = [
    { at: 0, bytes: metadata.length, content: metadata },
    ...inodes.filter((one) => one.bytes > 0)
  ]
  return { bytes, layout: layout.digest('hex'), read: (at, length) => readExtents(extents, at, length) }
}

class Tree {
  readonly inodes: Inode[] = []
  /** Files by their device and inode on the host, for hard links. */
  readonly #files = new Map<string, Inode>()

  add(mode: number, modifiedSeconds: number): Inode {
    const number = (firstInodeAt + this.inodes.length * inodeBytes) / slotBytes
    const inode = { number, mode, modifiedSeconds, links: 0, bytes: 0, content: '', at: 0 }
    this.inodes.push(inode)
    return inode
  }

  /** Gives a folder these entries, each with its path on the host, and adds all that is below them. */
  async fill(folder: Inode, parent: Inode, paths: ReadonlyMap<string, string>): Promise<void> {
    const entries: Entries = new Map([
      ['.', folder],
      ['..', parent]
    ])
    const found = await Promise.all(
      Array.from(paths, async ([name, path]) => ({ name, path, stats: await lstat(path, { bigint: true }) }))
    )
    for (const { name, path, stats } of found) {
      const key = `${stats.dev}:${stats.ino}`
      // The store has made the files read-only, but in a guest their owner can write them.
      const mode = Number(stats.mode) | constants.S_IWUSR
      const inode = this.#files.get(key) ?? this.add(mode, Number(stats.mtimeMs / 1_000n))
      entries.set(name, inode)
      if (stats.isDirectory()) {
        const names = (await readdir(path)).toSorted()
        await this.fill(inode, folder, new Map(names.map((one) => [one, join(path, one)])))
      } else {
        inode.content = stats.isSymbolicLink() ? await readlink(path, 'buffer') : path
        inode.bytes = Number(stats.size)
        this.#files.set(key, inode)
      }
    }
    for (const inode of entries.values()) inode.links++
    folder.content = encodeEntries(entries)
    folder.bytes = folder.content.length
  }
}

function inBlocks(bytes: number): number {
  return Math.ceil(bytes / blockBytes) * blockBytes
}

function writeInode(target: Buffer, { mode, bytes, at, number, modifiedSeconds, links }: Inode): void {
  target.writeUInt16LE(extendedForm, 0)
  target.writeUInt16LE(mode, 4)
  target.writeBigUInt64LE(BigInt(bytes), 8)
  target.writeUInt32LE(at / blockBytes, 0x10)
  target.writeUInt32LE(number, 0x14)
  target.writeBigInt64LE(BigInt(modifiedSeconds), 0x20)
  target.writeUInt32LE(links, 0x2c)
}

/** Encodes a folder. Each block has its entries first and then their names, and all are sorted for a binary search. */
function encodeEntries(entries: Entries): Buffer {
  const sorted = Array.from(entries, ([name, inode]) => ({ name: Buffer.from(name), inode })).toSorted(
    (a, b) => a.name.compare(b.name)
  )
  const blocks: { bytes: number; readonly entries: typeof sorted }[] = []
  for (const entry of sorted) {
    const last = blocks.at(-1)
    const bytes = entryBytes + entry.name.length
    if (last === undefined || last.bytes + bytes > blockBytes) blocks.push({ bytes, entries: [entry] })
    else {
      last.bytes += bytes
      last.entries.push(entry)
    }
  }
  const encoded = blocks.map((block) => {
    const target = Buffer.alloc(block === blocks.at(-1) ? block.bytes : blockBytes)
    let nameAt = block.entries.length * entryBytes
    for (const [index, { name, inode }] of block.entries.entries()) {
      target.writeBigUInt64LE(BigInt(inode.number), index * entryBytes)
      target.writeUInt16LE(nameAt, index * entryBytes + 8)
      target.writeUInt8(fileTypes.get(inode.mode & constants.S_IFMT) ?? 0, index * entryBytes + 10)
      nameAt += name.copy(target, nameAt)
    }
    return target
  })
  return Buffer.concat(encoded)
}

/** Reads a range of the disk, which has zeros between its extents. Throws if a file is missing or has shrunk. */
async function readExtents(extents: readonly Extent[], start: number, length: number): Promise<Buffer> {
  const result = Buffer.alloc(length)
  for (let index = lastAtOrBefore(extents, start); index < extents.length; index++) {
    const { at, bytes, content } = extents[index] as Extent
    if (at >= start + length) break
    const from = Math.max(at, start)
    const part = result.subarray(from - start, Math.max(from, at + bytes) - start)
    if (part.length === 0) continue
    if (typeof content !== 'string') content.copy(part, 0, from - at)
    else {
      await using file = await open(content, constants.O_RDONLY | constants.O_NOFOLLOW)
      const { bytesRead } = await file.read(part, 0, part.length, from - at)
      if (bytesRead < part.length) throw new Error(`${content} is shorter than it was`)
    }
  }
  return result
}

function lastAtOrBefore(extents: readonly Extent[], offset: number): number {
  let low = 0
  let high = extents.length - 1
  while (low < high) {
    const middle = Math.ceil((low + high) / 2)
    if ((extents[middle] as Extent).at <= offset) low = middle
    else high = middle - 1
  }
  return low
}
