/** Imports the file that a user names: a disk image, or else a container image. */
import { stat } from 'node:fs/promises'
import type { Readable } from 'node:stream'
import { ByteReader } from '#archive/byte-reader.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { DiskFormat, ImageHash } from '#core/spec/image.ts'
import { diskNameOf } from '#core/spec/image-reference.ts'
import { checkName, importError, type ImportedImage, importImage } from './container/import.ts'
import { openArchive } from './container/layer.ts'
import { diskFormatOf, diskHeaderBytes } from './disk/header.ts'
import { importDisk } from './disk/import.ts'
import type { ImageStore } from './store.ts'

export interface ImportedDisk {
  readonly name: string
  readonly hash: ImageHash
  readonly disk: DiskFormat
}

/** As {@link importImage}. The file is read once, so it can be a pipe. It can be compressed with gzip or zstd. */
export async function importFile(
  file: string,
  name: string | null,
  store: ImageStore,
  report: (text: string) => void,
  source: string | Readable = file
): Promise<ImportedImage | ImportedDisk> {
  if (typeof source === 'string') {
    const info = await stat(source).catch(() => null)
    if (info === null || info.isDirectory()) return importImage(file, name, store, report, source)
  }
  await using reader = new ByteReader(await openArchive(source))
  const failed = (error: unknown): never => {
    throw importError(file, error)
  }
  const header = await reader.upTo(diskHeaderBytes).catch(damaged).catch(failed)
  async function* content(): AsyncGenerator<Uint8Array, void, void> {
    for (let part: Uint8Array = header; part.length > 0; part = await reader.some(Infinity).catch(damaged))
      yield part
  }
  const disk = await Promise.resolve(header).then(diskFormatOf).catch(failed)
  if (disk === null) return await importImage(file, name, store, report, content())
  const chosen = checkName(name ?? diskNameOf(file))
  const hash = await importDisk(content(), disk, store, report).catch(failed)
  await store.name(chosen, hash)
  return { name: chosen, hash, disk }
}

/** Throws the error of a decompressor as a ViolinError. */
function damaged(error: unknown): never {
  if (error instanceof ViolinError || (error as NodeJS.ErrnoException).syscall !== undefined) throw error
  throw new ViolinError(
    'refused',
    `it is damaged: ${(error as Error).message}`,
    'download it again; if it has data after its end, as those of OpenWrt do, unpack it first',
    {
      cause: error
    }
  )
}
