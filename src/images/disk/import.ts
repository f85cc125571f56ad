/** Imports a disk image, from which QEMU boots a whole operating system. */
import { mkdir, open } from 'node:fs/promises'
import { join } from 'node:path'
import { ByteReader } from '#archive/byte-reader.ts'
import { ViolinError } from '#core/base/errors.ts'
import {
  type DiskFormat,
  diskImageFormat,
  diskPath,
  encodeManifest,
  type ImageHash,
  imageLimits,
  pieceBytes
} from '#core/spec/image.ts'
import { importFolder } from '../partial.ts'
import type { ImageStore } from '../store.ts'
import { fileMode } from '../tree.ts'
import { neededBytes } from './extent.ts'
import { checkDiskHeader, diskHeaderBytes } from './header.ts'
import { hashOfPiece, isHole } from './holes.ts'

/** Bytes between two reports of progress. */
const reportBytes: number = 64 * 2 ** 20

/** Adds a disk to the store. Throws ViolinError `refused`, `too-large`, and then leaves no files behind. */
export async function importDisk(
  content: AsyncIterable<Uint8Array>,
  format: DiskFormat,
  store: ImageStore,
  report: (text: string) => void
): Promise<ImageHash> {
  await using reader = new ByteReader(content)
  await using folder = await importFolder(store)
  const staging = folder.path
  const path = diskPath(format)
  await mkdir(join(staging, 'root'))
  await using disk = await open(join(staging, 'root', path), 'ax+')
  const pieces: Uint8Array[] = []
  let bytes = 0
  for (let piece = await reader.upTo(pieceBytes); piece.length > 0; piece = await reader.upTo(pieceBytes)) {
    if (bytes === 0) checkDiskHeader(format, piece.subarray(0, diskHeaderBytes))
    if (bytes % reportBytes === 0) report(`reading the disk: ${bytes / 2 ** 20} MiB`)
    bytes += piece.length
    if (bytes > imageLimits.diskBytes) throw tooLarge()
    const hash = hashOfPiece(piece)
    pieces.push(hash)
    await (isHole(hash) ? disk.truncate(bytes) : disk.appendFile(piece))
  }
  const needed = await neededBytes(disk, format)
  if (bytes < needed) throw cutOff(format, bytes, needed)
  await disk.chmod(fileMode(false))
  const entries = [{ kind: 'file', path, executable: false, bytes }] as const
  return await store.add(staging, encodeManifest({ format: diskImageFormat, entries, pieces }))
}

function tooLarge(): ViolinError {
  return new ViolinError(
    'too-large',
    `it has over ${imageLimits.diskBytes / 2 ** 30} GiB`,
    'a qcow2 file omits the unused blocks: qemu-img convert -O qcow2 FILE disk.qcow2'
  )
}

function cutOff(format: DiskFormat, bytes: number, needed: number): ViolinError {
  const [tables, otherwise] =
    format === 'raw'
      ? ['its partitions need', `; if it omits only unused space, extend it: truncate -s ${needed} FILE`]
      : ['its tables need at least', '']
  const problem = `it is cut off: it has ${bytes} bytes, and ${tables} ${needed}`
  return new ViolinError('refused', problem, `download it again${otherwise}`)
}
