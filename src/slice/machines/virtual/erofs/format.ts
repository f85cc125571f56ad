/** Encodes the structures of the file system EROFS (Documentation/filesystems/erofs.rst and fs/erofs/erofs_fs.h of Linux). */
import { constants } from 'node:fs'
import type { Attributes } from '#core/spec/layer.ts'

const blockBits = 12
export const blockBytes: number = 2 ** blockBits
/** An inode's number is its offset in slots. All inodes have the extended form, which has a time. */
export const slotBytes = 32
export const inodeBytes = 64

const superblockAt = 1_024
const magic = 0xe0f5e1e2
const deviceTable = { at: 2_048, slotBytes: 128, feature: 8 } as const
const inodeForms = { extended: 1, inline: 4 } as const
const entryBytes = 12
const xattrHeaderBytes = 12
const xattrPrefixes = { trusted: 4, security: 6 } as const
const fileTypes = {
  file: { bits: constants.S_IFREG, inEntry: 1 },
  folder: { bits: constants.S_IFDIR, inEntry: 2 },
  pipe: { bits: constants.S_IFIFO, inEntry: 5 },
  link: { bits: constants.S_IFLNK, inEntry: 7 }
} as const

export interface Inode {
  readonly kind: keyof typeof fileTypes
  readonly attributes: Attributes
  /** The result of {@link encodeXattrs}. */
  readonly xattrs: Buffer
  number: number
  links: number
  bytes: number
  /** Offset of the content on the disk. */
  at: number
  /** Whether the content follows the inode, instead of beginning at a block. */
  isInline: boolean
}

export type Xattr = readonly [prefix: keyof typeof xattrPrefixes, name: string, value: Buffer]
/** Each character of a name stands for one byte. */
export type FolderEntry = readonly [name: string, inode: Inode]

/** A further device, whose blocks have the offsets from `at` on. */
export interface Device {
  readonly at: number
  readonly bytes: number
}

export interface Superblock {
  readonly root: Inode
  readonly inodes: number
  readonly bytes: number
  readonly devices: readonly Device[]
}

export function roundUp(bytes: number, unit: number): number {
  return Math.ceil(bytes / unit) * unit
}

export function firstInodeAt(devices: number): number {
  return deviceTable.at + devices * deviceTable.slotBytes
}

export function writeSuperblock(disk: Buffer, { root, inodes, bytes, devices }: Superblock): void {
  const superblock = disk.subarray(superblockAt)
  superblock.writeUInt32LE(magic, 0)
  superblock.writeUInt8(blockBits, 0xc)
  superblock.writeUInt16LE(root.number, 0xe)
  superblock.writeUInt32LE(inodes, 0x10)
  superblock.writeUInt32LE(bytes / blockBytes, 0x24)
  if (devices.length === 0) return
  superblock.writeUInt32LE(deviceTable.feature, 0x50)
  superblock.writeUInt16LE(devices.length, 0x56)
  superblock.writeUInt16LE(deviceTable.at / deviceTable.slotBytes, 0x58)
  for (const [index, device] of devices.entries()) {
    const slot = disk.subarray(deviceTable.at + index * deviceTable.slotBytes)
    slot.writeUInt32LE(device.bytes / blockBytes, 0x40)
    slot.writeUInt32LE(device.at / blockBytes, 0x44)
  }
}

/** Takes the UUID from the start of a hash. */
export function writeUuid(disk: Buffer, hash: Buffer): void {
  hash.copy(disk, superblockAt + 0x30, 0, 16)
}

export function writeInode(disk: Buffer, inode: Inode): void {
  const { attributes, xattrs, isInline } = inode
  const target = disk.subarray(inode.number * slotBytes)
  target.writeUInt16LE(inodeForms.extended | (isInline ? inodeForms.inline : 0), 0)
  // The header counts as one word.
  if (xattrs.length > 0) target.writeUInt16LE((xattrs.length - xattrHeaderBytes) / 4 + 1, 2)
  target.writeUInt16LE(fileTypes[inode.kind].bits | attributes.mode, 4)
  target.writeBigUInt64LE(BigInt(inode.bytes), 8)
  if (!isInline) target.writeUInt32LE(inode.at / blockBytes, 0x10)
  target.writeUInt32LE(inode.number, 0x14)
  target.writeUInt32LE(attributes.uid, 0x18)
  target.writeUInt32LE(attributes.gid, 0x1c)
  target.writeBigInt64LE(BigInt(attributes.modified), 0x20)
  target.writeUInt32LE(inode.links, 0x2c)
  xattrs.copy(target, inodeBytes)
}

/** Encodes the extended attributes that follow an inode. */
export function encodeXattrs(xattrs: readonly Xattr[]): Buffer {
  const lengths = xattrs.map(([, name, value]) => roundUp(4 + name.length + value.length, 4))
  const bytes = lengths.reduce((sum, length) => sum + length, xattrs.length > 0 ? xattrHeaderBytes : 0)
  const target = Buffer.allocUnsafe(bytes).fill(0)
  let at = xattrHeaderBytes
  for (const [index, [prefix, name, value]] of xattrs.entries()) {
    target.writeUInt8(name.length, at)
    target.writeUInt8(xattrPrefixes[prefix], at + 1)
    target.writeUInt16LE(value.length, at + 2)
    target.write(name, at + 4, 'latin1')
    value.copy(target, at + 4 + name.length)
    at += lengths[index] as number
  }
  return target
}

/** Returns the blocks of a folder. Its entries are sorted for a binary search. */
export function splitEntries(entries: readonly FolderEntry[]): FolderEntry[][] {
  const blocks: FolderEntry[][] = []
  let free = 0
  for (const entry of entries.toSorted(([a], [b]) => (a < b ? -1 : 1))) {
    const bytes = entryBytes + entry[0].length
    if (bytes > free) {
      blocks.push([])
      free = blockBytes
    }
    blocks.at(-1)?.push(entry)
    free -= bytes
  }
  return blocks
}

export function folderBytes(blocks: readonly FolderEntry[][]): number {
  const last = blocks.at(-1) ?? []
  return last.reduce((sum, [name]) => sum + entryBytes + name.length, (blocks.length - 1) * blockBytes)
}

/** Encodes a folder. Each block has its entries first and then their names. */
export function encodeFolder(blocks: readonly FolderEntry[][]): Buffer {
  const folder = Buffer.alloc(folderBytes(blocks))
  for (const [block, entries] of blocks.entries()) {
    const target = folder.subarray(block * blockBytes)
    let nameAt = entries.length * entryBytes
    for (const [index, [name, inode]] of entries.entries()) {
      target.writeBigUInt64LE(BigInt(inode.number), index * entryBytes)
      target.writeUInt16LE(nameAt, index * entryBytes + 8)
      target.writeUInt8(fileTypes[inode.kind].inEntry, index * entryBytes + 10)
      nameAt += target.write(name, nameAt, 'latin1')
    }
  }
  return folder
}
