/**
 * Unpacks a tar archive from an entity, which may be hijacked. Creates only files,
 * folders and links below a new folder, and symbolic links last, so that no path
 * crosses one.
 */
import { chmod, link, mkdir, open, symlink } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Readable } from 'node:stream'
import { readTar, type TarEntry } from '#archive/tar.ts'
import { ViolinError } from '#core/base/errors.ts'

/** Maximum number of links and folders, which are kept in memory until the end. */
const maxDeferred = 100_000

/** Unpacks into the empty `folder`. Returns the number of skipped devices and pipes. Throws ViolinError. */
export function unpack(archive: Readable, folder: string): Promise<number> {
  return unpackEntries(readTar(wholeBlocks(archive)), folder).catch((error: unknown) => {
    // Only the errors of the reader have no code.
    throw error instanceof Error && !('code' in error) ? invalidArchive(error.message) : error
  })
}

/** The reader accepts an archive that is cut off between two entries, as Docker does. */
async function* wholeBlocks(archive: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let bytes = 0
  for await (const chunk of archive) {
    bytes += chunk.length
    yield chunk
  }
  if (bytes % 512 !== 0) throw invalidArchive('it is cut off')
}

async function unpackEntries(entries: AsyncIterable<TarEntry>, folder: string): Promise<number> {
  const folders: { readonly path: string; readonly mode: number }[] = []
  const links: { readonly path: string; readonly target: string }[] = []
  let skipped = 0
  for await (const entry of entries) {
    if (folders.length + links.length > maxDeferred) throw invalidArchive('too many folders and links')
    const { kind, target } = entry
    const path = resolveBelow(folder, entry.name)
    // An entity must not set set-user-id bits on this host.
    const mode = (entry.mode & 0o777) | neededBits(kind)
    if (kind === 'other') skipped++
    else if (kind === 'link') links.push({ path, target })
    else await mkdir(kind === 'folder' ? path : dirname(path), { recursive: true })
    if (kind === 'folder') folders.push({ path, mode })
    if (kind === 'hard-link') await link(resolveBelow(folder, target), path)
    if (kind === 'file') await writeNewFile(path, entry.body, mode)
  }
  const createdLinks = new Set<string>()
  for (const { path, target } of links) {
    for (let parent = dirname(path); parent.length > folder.length; parent = dirname(parent)) {
      if (createdLinks.has(parent)) throw invalidArchive('a path crosses a symbolic link')
    }
    await mkdir(dirname(path), { recursive: true })
    await symlink(target, path)
    createdLinks.add(path)
  }
  // Deepest first, because a folder may be read-only.
  for (const { path, mode } of folders.toReversed()) await chmod(path, mode)
  return skipped
}

/** Returns the permissions without which an ordinary user could not sync its copy. */
function neededBits(kind: TarEntry['kind']): number {
  if (process.geteuid?.() === 0) return 0
  return kind === 'folder' ? 0o500 : 0o400
}

async function writeNewFile(path: string, body: TarEntry['body'], mode: number): Promise<void> {
  await using file = await open(path, 'wx', 0o600)
  for await (const chunk of body) await file.writeFile(chunk)
  await file.chmod(mode)
}

/** Returns a path of the archive below the folder. Throws ViolinError for a path outside it. */
function resolveBelow(folder: string, path: string): string {
  const steps = path.split('/').filter((step) => step !== '' && step !== '.')
  if (steps.includes('..') || path.includes('\0')) throw invalidArchive(`unsafe path ${JSON.stringify(path)}`)
  return join(folder, ...steps)
}

function invalidArchive(why: string): ViolinError {
  return new ViolinError('refused', `the entity sent an invalid archive: ${why}`, 'copy single files instead')
}
