/** Presents a ZIP archive as the folder of a lab. Nothing is unpacked to the disk. */
import { closeSync, constants, openSync, readSync, statSync } from 'node:fs'
import { listZip } from '#archive/zip.ts'
import { ViolinError } from '#core/base/errors.ts'
import { checkTotalSize } from '#topology/files.ts'
import type { Folder } from '#importer/foreign.ts'

/** Maximum size of all files that are read, because a small archive can unpack to any size. */
const maxUnpackedBytes: number = 256 * 1024 * 1024

/** `maxBytesOf` returns the size above which a file is skipped. Throws Error. */
export function readZipFolder(archive: string, maxBytesOf: (path: string) => number): Folder {
  const info = statSync(archive)
  if (!info.isFile()) throw new Error('not a regular file')
  const readAt = (position: number, length: number): Buffer => {
    const fd = openSync(archive, 'r')
    try {
      const data = Buffer.alloc(length)
      return data.subarray(0, readSync(fd, data, 0, length, position))
    } finally {
      closeSync(fd)
    }
  }
  const entries = new Map(listZip(readAt, info.size).map((entry) => [entry.path, entry]))
  const files: string[] = []
  const skipped: { path: string; why: string }[] = []
  for (const { path, bytes, mode } of entries.values()) {
    if (path.endsWith('/')) continue
    if ((mode & constants.S_IFMT) === constants.S_IFLNK) skipped.push({ path, why: 'a link' })
    else if (bytes > maxBytesOf(path)) skipped.push({ path, why: `larger than ${maxBytesOf(path)} bytes` })
    else files.push(path)
  }
  let unpackedBytes = 0
  const read: Folder['read'] = (path) => {
    const entry = entries.get(path)
    if (entry === undefined || !files.includes(path)) throw new Error(`it has no ${path} within the limits`)
    unpackedBytes += entry.bytes
    if (unpackedBytes > maxUnpackedBytes)
      throw new Error(`the archive unpacks to over ${maxUnpackedBytes} bytes`)
    return { data: entry.read(), mode: (entry.mode & 0o111) === 0 ? 0o644 : 0o755 }
  }
  const checkSizes = (paths: readonly string[]): void =>
    checkTotalSize(
      paths.reduce((sum, path) => sum + (entries.get(path)?.bytes ?? 0), unpackedBytes),
      maxUnpackedBytes,
      (what) => new ViolinError('topology-invalid', `${archive}: ${what}`, 'unpack it, and choose its folder')
    )
  return { files: files.toSorted(), skipped, checkSizes, read }
}
