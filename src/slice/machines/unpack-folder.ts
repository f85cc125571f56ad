/** Unpacks the archive of a shared folder. Another owner may have written it, so tar runs in a jail with only that folder. */
import { createReadStream } from 'node:fs'
import { pipeline } from 'node:stream/promises'
import { readTar } from '#archive/tar.ts'
import { tarEnd, tarHeader, tarPadding } from '#archive/write-tar.ts'
import { startTar } from '#process/jailed-tar.ts'

/** Unpacks at most `maxEntries` files, folders and links into an empty folder. Throws Error. */
export async function unpackFolder(archive: string, maxEntries: number, folder: string): Promise<void> {
  const tar = startTar(folder, ['tar', '-xomf', '-'])
  const rejected: { error?: unknown } = {}
  async function* input(): AsyncGenerator<Uint8Array, void, void> {
    try {
      yield* checkedArchive(createReadStream(archive), maxEntries)
    } catch (error: unknown) {
      rejected.error = error
    }
  }
  // A broken pipe means that tar has ended, and its own error has the cause.
  await pipeline(input, tar.input).catch(() => undefined)
  await tar.succeeded().finally(() => {
    if ('error' in rejected) throw rejected.error
  })
}

/**
 * Yields the archive with new headers, so that tar sees only what was checked here. They have no owners and no set-id bits.
 * No entry is sparse or compressed, so the files are smaller than the archive.
 */
export async function* checkedArchive(
  archive: AsyncIterable<Uint8Array>,
  maxEntries: number
): AsyncGenerator<Uint8Array, void, void> {
  const folders = new Set([''])
  let entries = 0
  for await (const { kind, name, target, mode, size, body } of readTar(archive)) {
    if (++entries > maxEntries)
      throw new Error(`it has more than the ${maxEntries} entries that it announces`)
    if (kind === 'device' || kind === 'pipe' || kind === 'hard-link')
      throw new Error('it has a device, a pipe or a hard link')
    const parent = name.slice(0, name.lastIndexOf('/') + 1)
    // tar would create missing folders, which escape the count.
    if (!folders.has(parent) || /^\.{0,2}$|\0/.test(name.slice(parent.length)))
      throw new Error('it has an entry outside its folders')
    if (kind === 'folder') folders.add(`${name}/`)
    const isPlainFile = kind === 'file' && (mode & 0o111) === 0
    yield tarHeader({
      kind,
      name,
      target: kind === 'link' ? target : '',
      mode: isPlainFile ? 0o644 : 0o755,
      size
    })
    yield* body
    yield tarPadding(size)
  }
  yield tarEnd
}
