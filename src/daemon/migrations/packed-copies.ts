/**
 * Releases 0.2.0 and 0.3.0 stored a copy of `snapshot:` with gzip: the changed files of a machine as an archive of cpio, or
 * the overlay of its disk image, followed by an empty archive. A slice has its own link to a copy, which stays as it is.
 */
import { createReadStream, createWriteStream } from 'node:fs'
import { stat, truncate, utimes } from 'node:fs/promises'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { pipeline as pipe } from 'node:stream/promises'
import { createGunzip, createZstdCompress } from 'node:zlib'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { nullOn } from '#core/base/errors.ts'
import { changesBase, virtualBaseOf } from '#core/files/copies.ts'
import { newcArchive } from '#images/newc.ts'
import { renameDurably } from '#process/durable.ts'
import { readHistory } from '#slice/copies/archive-history.ts'
import { encodeHeaderFields, isTreeArchive } from '#slice/copies/archive.ts'
import { ScratchTree } from './scratch-tree.ts'
import { type HostFolder, pathsIn, type Step, writeWhole } from './step.ts'

/** An archive lacks the unchanged folders above its files. The time 0 marks these, so that the root keeps their modes. */
const extract = `umask 0
/busybox cpio -idmuv >../paths
/busybox find . -type d -exec /busybox touch -d @0 {} +
while IFS= read -r path; do
  if [ -d "./$path" ]; then /busybox touch -h "./$path"; fi
done <../paths`
const cpio = { list: '/busybox cpio -tv', extract }
const lastEntry = /070701[0-9A-Fa-f]{104}TRAILER!!!\0+$/
/** The header of qcow2 (docs/interop/qcow2.txt of QEMU). The name of the image is in its first cluster. */
const qcow2 = { magic: 'QFI\xfb', nameOffset: 8, nameLength: 16, bytes: 65_536 } as const
/** An unfinished copy, or one that only the user reads. */
const unusedName = /\.(?:new|aside-\d+)$/

/** The first bytes and the size of a copy after gunzip. */
interface Content {
  readonly start: Buffer
  readonly bytes: number
}

export const packedCopies: Step = {
  subject: 'the copies of machines',
  async run(folder) {
    for (const violin of await pathsIn(join(folder.dir, 'snapshots')))
      for (const path of await pathsIn(violin))
        if (!unusedName.test(path) && !isTreeArchive(path)) await convertCopy(folder, path)
  }
}

async function convertCopy({ dir, log, postpone }: HostFolder, path: string): Promise<void> {
  const content = await inspect(path).catch(nullOn('Z_BUF_ERROR', 'Z_DATA_ERROR'))
  if (content === null) return log.warn('damaged copy not converted', { path })
  log.info('converting a copy', { path })
  const next = `${path}.new`
  const problem = await repack(dir, path, content, next)
  if (problem !== null) return postpone(path, problem)
  // The time of the file is that of the copy.
  const { atime, mtime } = await stat(path)
  await utimes(next, atime, mtime)
  await renameDurably(next, path)
}

/** Returns null, or why this host cannot write `next`. */
async function repack(dir: string, path: string, content: Content, next: string): Promise<Diagnosis | null> {
  await using tree = await ScratchTree.create(dir)
  const image = imageOf(content.start)
  if (image === null) {
    const problem = await tree.unpack(cpio, () => unzip(path))
    if (problem !== null) return problem
  } else
    await tree.writeDisk(async (overlay) => {
      await pipe(unzip(path), createWriteStream(overlay))
      await truncate(overlay, content.bytes - newcArchive([]).length)
    })
  const base = image === null ? changesBase : virtualBaseOf(image)
  async function* archive(): AsyncGenerator<Uint8Array> {
    yield encodeHeaderFields(readHistory(path), { base, files: [] })
    yield* pipeline(tree.pack(), createZstdCompress(), () => undefined)
  }
  // The user of the slice reads it.
  await writeWhole(next, 0o644, archive())
  return null
}

/** An error of the file also reaches the reader. */
function unzip(path: string): AsyncIterable<Buffer> {
  return pipeline(createReadStream(path), createGunzip(), () => undefined)
}

/** Returns null if the content is incomplete, as a copy of release 0.2.0 can be. */
async function inspect(path: string): Promise<Content | null> {
  let start = Buffer.alloc(0)
  let end = Buffer.alloc(0)
  let bytes = 0
  for await (const chunk of unzip(path)) {
    if (start.length < qcow2.bytes) start = Buffer.concat([start, chunk])
    end = Buffer.concat([end, chunk]).subarray(-1_024)
    bytes += chunk.length
  }
  return lastEntry.test(end.toString('latin1')) ? { start, bytes } : null
}

/** Returns the hash of the image below an overlay, which names it as `/HASH`; null: this is no overlay. */
function imageOf(start: Buffer): string | null {
  if (start.toString('latin1', 0, qcow2.magic.length) !== qcow2.magic) return null
  const at = Number(start.readBigUInt64BE(qcow2.nameOffset))
  return start.toString('latin1', at + 1, at + start.readUInt32BE(qcow2.nameLength))
}
