/**
 * Stores the copies of volumes and kept roots (core/files/kept-copies.ts) where no slice reaches them.
 *
 *     FOLDER/VIOLIN/ID/       is ID.new until it is complete
 *       copy.json             a KeptCopy
 *       data                  its files in that order, each as a stream of copy-tree in zstd
 */
import { createReadStream, createWriteStream, readFileSync, rmSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { constants, createZstdCompress, createZstdDecompress } from 'node:zlib'
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import type { ViolinId } from '#core/base/ids.ts'
import { type CopiedFiles, isSuperseded, type KeptCopy } from '#core/files/kept-copies.ts'
import type { Kept } from '#core/files/kept-files.ts'
import { makeFolder, renameDurably, replaceFile, syncPath } from '#process/durable.ts'
import { encodeJson, parseJsonBytes } from '../local/wire.ts'
import { namesIn } from './checkpoints/store.ts'
import { hostIdText } from './kept-store.ts'
import { storedViolins } from './last-runs.ts'

const compression = { params: { [constants.ZSTD_c_compressionLevel]: 1 }, chunkSize: 2 ** 16 }
const count = z.int().min(0)

export const copyId: z.ZodString = z.string().regex(/^[0-9a-f]{16}$/)
export const keptCopy: z.ZodType<KeptCopy> = z.object({
  id: copyId,
  host: hostIdText,
  version: count,
  claim: count,
  at: count.max(2 ** 48),
  files: z.array(
    z.object({ key: z.string().max(128), since: count, bytes: count, packedBytes: count.min(1) })
  )
})

export class KeptCopyStore {
  readonly #folder: string
  readonly #copies = new Map<ViolinId, KeptCopy[]>()

  constructor(folder: string) {
    this.#folder = folder
    for (const violin of storedViolins(folder)) {
      const copies = namesIn(join(folder, violin)).flatMap(
        (name) => readCopy(join(folder, violin), name) ?? []
      )
      this.#copies.set(violin, copies)
    }
  }

  violins(): ViolinId[] {
    return [...this.#copies.keys()]
  }

  of(violin: ViolinId): readonly KeptCopy[] {
    return this.#copies.get(violin) ?? []
  }

  /** Stores the copy whose data `write` puts at a path. `write` may use the folder of that path, and must leave nothing else there. */
  async add(violin: ViolinId, id: string, write: (data: string) => Promise<KeptCopy>): Promise<KeptCopy> {
    const folder = join(this.#folder, violin, id)
    const staging = `${folder}.new`
    this.#copies.getOrInsert(violin, [])
    try {
      await makeFolder(staging, 0o700)
      const copy = await write(join(staging, 'data'))
      await syncPath(join(staging, 'data'))
      await replaceFile(join(staging, 'copy.json'), encodeJson(copy), 0o600)
      await renameDurably(staging, folder)
      this.#copies.set(violin, [...this.of(violin), copy])
      return copy
    } finally {
      await rm(staging, { recursive: true, force: true })
    }
  }

  /** Deletes the copies without needed files, and those that `latest` replaces. */
  prune(violin: ViolinId, needed: readonly Kept[], latest?: KeptCopy): void {
    if (needed.length === 0) {
      this.#copies.delete(violin)
      return rmSync(join(this.#folder, violin), { recursive: true, force: true })
    }
    const surplus = this.of(violin).filter((copy) => copy !== latest && isSuperseded(copy, needed, latest))
    this.#copies.set(
      violin,
      this.of(violin).filter((copy) => !surplus.includes(copy))
    )
    for (const { id } of surplus) rmSync(join(this.#folder, violin, id), { recursive: true, force: true })
  }

  /** Returns the data of a copy, for another host. */
  read(violin: ViolinId, { id }: KeptCopy): Readable {
    return createReadStream(join(this.#folder, violin, id, 'data'), { highWaterMark: 2 ** 20 })
  }

  /** Returns the input for `copy-tree receive`. Throws ViolinError if it exceeds its announced size. */
  async *unpack(violin: ViolinId, copy: KeptCopy, files: CopiedFiles): AsyncGenerator<Uint8Array> {
    const start = packedBytesOf(copy.files.slice(0, copy.files.indexOf(files)))
    const range = { start, end: start + files.packedBytes - 1 }
    const packed = createReadStream(join(this.#folder, violin, copy.id, 'data'), range)
    let bytes = 0
    for await (const chunk of packed.compose(createZstdDecompress()) as AsyncIterable<Buffer>) {
      bytes += chunk.length
      if (bytes > files.bytes) throw new ViolinError('refused', 'the copy is damaged', 'it is retried')
      yield chunk
    }
  }
}

export function packedBytesOf(files: readonly CopiedFiles[]): number {
  return files.reduce((sum, { packedBytes }) => sum + packedBytes, 0)
}

/** Appends a file with a stream of copy-tree to the data of a copy, and deletes that file. */
export async function appendFiles(data: string, path: string, { key, since }: Kept): Promise<CopiedFiles> {
  const input = createReadStream(path, { highWaterMark: 2 ** 20 })
  const output = createWriteStream(data, { flags: 'a', mode: 0o600 })
  await pipeline(input, createZstdCompress(compression), output)
  await rm(path)
  return { key, since, bytes: input.bytesRead, packedBytes: output.bytesWritten }
}

/** Returns a stored copy. Deletes an incomplete one. */
function readCopy(folder: string, name: string): KeptCopy | undefined {
  const isComplete = copyId.safeParse(name).success && namesIn(join(folder, name)).length === 2
  const content = isComplete ? parseJsonBytes(readFileSync(join(folder, name, 'copy.json'))) : undefined
  const { data: copy } = keptCopy.safeParse(content)
  if (copy === undefined) rmSync(join(folder, name), { recursive: true, force: true })
  return copy
}
