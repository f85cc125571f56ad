/**
 * Presents a tree as a read-only disk with the file system EROFS. Only its metadata is in memory; the blocks of a file are read
 * from that file. Unlike 9P, a disk has no state outside of the guest, so QEMU can save a machine that has mounted it.
 */
import { createHash } from 'node:crypto'
import type { FolderNode } from '#images/layers/tree.ts'
import { type Extent, readExtents } from './extents.ts'
import {
  blockBytes,
  type Device,
  encodeFolder,
  firstInodeAt,
  inodeBytes,
  roundUp,
  slotBytes,
  writeInode,
  writeSuperblock,
  writeUuid
} from './format.ts'
import { listInodes, type Redirect, type TreeInode } from './inodes.ts'

export interface ErofsDisk {
  readonly bytes: number
  /** Hash of the names, sizes and places of all files. The same tree always has the same layout. */
  readonly layout: string
  read(at: number, length: number): Promise<Buffer>
}

export interface DiskOptions {
  /** Files of the host that the guest mounts as further devices, with their sizes. Their data is not on the disk. */
  readonly devices?: ReadonlyMap<string, number>
  readonly redirect?: Redirect
  /** Whether it has the form of release 0.6.0, which saved machines expect: no UUID, and a block for each folder and link. */
  readonly isPlain?: boolean
}

/** Returns the disk with this root. The files must not change. */
export function erofsDisk(root: FolderNode, options: DiskOptions = {}): ErofsDisk {
  const { devices: sources = new Map<string, number>(), isPlain = false } = options
  const inodes = listInodes(root, options.redirect)
  const metadata = Buffer.alloc(placeInodes(inodes, firstInodeAt(sources.size), !isPlain))
  const extents: Extent[] = [{ at: 0, bytes: metadata.length, content: metadata }]
  const layout = createHash('sha256')
  let bytes = roundUp(metadata.length, blockBytes)
  for (const inode of inodes) {
    const content = contentOf(inode)
    const isInMemory = Buffer.isBuffer(content)
    layout.update(`${inode.bytes}\n`).update(isInMemory ? content : '')
    if (isInMemory && inode.isInline) content.copy(metadata, inode.at)
    else if (isInMemory || !(inode.isRedirected || sources.has(content.source))) {
      inode.at = bytes
      if (inode.bytes > 0) extents.push({ at: bytes, bytes: inode.bytes, content })
      bytes += roundUp(inode.bytes, blockBytes)
    }
  }
  const devices = placeDevices(inodes, sources, bytes)
  for (const inode of inodes) writeInode(metadata, inode)
  writeSuperblock(metadata, { root: inodes[0] as TreeInode, inodes: inodes.length, bytes, devices })
  const hash = layout.digest()
  // An upper layer names the origins of its files by UUID and inode number. It may have been copied from another disk.
  if (!isPlain) writeUuid(metadata, hash)
  return { bytes, layout: hash.toString('hex'), read: readExtents.bind(null, extents) }
}

/** Numbers the inodes from the offset `start` on, and returns their end. */
function placeInodes(inodes: readonly TreeInode[], start: number, allowsInline: boolean): number {
  let end = start
  for (const inode of inodes) {
    const headBytes = inodeBytes + inode.xattrs.length
    const isInMemory = inode.kind === 'folder' || inode.kind === 'link'
    inode.isInline = allowsInline && isInMemory && headBytes + inode.bytes <= blockBytes
    const bytes = headBytes + (inode.isInline ? inode.bytes : 0)
    // Inline content must not cross the end of a block.
    if (inode.isInline && (end % blockBytes) + bytes > blockBytes) end = roundUp(end, blockBytes)
    inode.number = end / slotBytes
    if (inode.isInline) inode.at = end + headBytes
    end += roundUp(bytes, slotBytes)
  }
  return end
}

/** Gives the devices and their files the offsets from `start` on. */
function placeDevices(
  inodes: readonly TreeInode[],
  sources: ReadonlyMap<string, number>,
  start: number
): Device[] {
  const devices = new Map<string, Device>()
  let at = start
  for (const [source, bytes] of sources) {
    devices.set(source, { at, bytes })
    at += bytes
  }
  for (const inode of inodes) {
    if (inode.node.kind !== 'file') continue
    const device = devices.get(inode.node.source)
    if (device !== undefined) inode.at = device.at + inode.node.at
  }
  return [...devices.values()]
}

function contentOf({ node, blocks }: TreeInode): Extent['content'] {
  if (node.kind === 'file') return node
  if (node.kind === 'folder') return encodeFolder(blocks)
  return Buffer.from(node.kind === 'link' ? node.target : '', 'latin1')
}
