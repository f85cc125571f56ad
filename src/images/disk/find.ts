/** Finds the disk of a stored image for QEMU. */
import { closeSync, existsSync, openSync, readFileSync, readSync } from 'node:fs'
import { join } from 'node:path'
import { decodeManifest, type DiskFormat, diskFormatIn, diskFormats, diskPath } from '#core/spec/image.ts'
import { checkDiskHeader, diskHeaderBytes } from './header.ts'

export interface StoredDisk {
  readonly path: string
  /** As the manifest records it. QEMU must be told: a raw disk can contain the header of another format. */
  readonly format: DiskFormat
}

/** Returns the disk of the image with this root folder; null: it is a tree of files. Throws ViolinError `refused`. */
export function findDisk(root: string): StoredDisk | null {
  const format = diskFormatOf(root)
  if (format === null) return null
  const path = join(root, diskPath(format))
  const header = Buffer.alloc(diskHeaderBytes)
  const fd = openSync(path, 'r')
  try {
    checkDiskHeader(format, header.subarray(0, readSync(fd, header)))
  } finally {
    closeSync(fd)
  }
  return { path, format }
}

/** Returns the format of the image with this root folder; null: it is a tree of files. */
export function diskFormatOf(root: string): DiskFormat | null {
  // The manifest of a large tree takes long to decode.
  if (!diskFormats.some((format) => existsSync(join(root, diskPath(format))))) return null
  return diskFormatIn(decodeManifest(readFileSync(join(root, '../manifest'))))
}
