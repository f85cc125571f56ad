/**
 * Unpacks a tar archive from an entity, which may be hijacked. Creates only files, folders and links below a new folder.
 * It leaves out links that lead out of that folder, because `apply` or another program would later follow them.
 */
import { chmod, link, open, symlink } from 'node:fs/promises'
import type { Readable } from 'node:stream'
import { readTar, type TarEntry } from '#archive/tar.ts'
import { ViolinError } from '#core/base/errors.ts'
import { TreeFolder } from '#process/trees/tree.ts'

/** Maximum number of links and folders, which are kept in memory until the end. */
const maxDeferred = 100_000

/** The names of a path below the folder. */
type Steps = readonly string[]

export interface Skipped {
  /** Number of devices and pipes. */
  readonly special: number
  /** Paths of the links that lead out of the folder. */
  readonly links: readonly string[]
}

/** Unpacks into the empty `folder`. Throws ViolinError, and the system's errors. */
export function unpack(archive: Readable, folder: string): Promise<Skipped> {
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

async function unpackEntries(entries: AsyncIterable<TarEntry>, folder: string): Promise<Skipped> {
  using root = TreeFolder.root(folder)
  const folders: { readonly steps: Steps; readonly mode: number }[] = []
  const links: { readonly steps: Steps; readonly target: string }[] = []
  const skipped = { special: 0, links: [] as string[] }
  const at = async (steps: Steps, work: (path: Buffer) => Promise<void>): Promise<void> => {
    using parent = root.below(steps.slice(0, -1).join('/'), true)
    await work(parent.pathOf(steps.at(-1) ?? '.'))
  }
  for await (const entry of entries) {
    if (folders.length + links.length > maxDeferred) throw invalidArchive('too many folders and links')
    const { kind, target } = entry
    const steps = stepsOf(entry.name)
    // An entity must not set set-user-id bits on this host.
    const mode = (entry.mode & 0o777) | neededBits(kind)
    if (kind === 'device' || kind === 'pipe') skipped.special++
    if (kind === 'link') links.push({ steps, target })
    if (kind === 'folder') folders.push({ steps, mode })
    if (kind === 'folder') root.below(steps.join('/'), true)[Symbol.dispose]()
    if (kind === 'hard-link') await at(stepsOf(target), (from) => at(steps, (path) => link(from, path)))
    if (kind === 'file') await at(steps, (path) => writeNewFile(path, entry.body, mode))
  }
  // Links come last: a hard link to one would have another depth, and so another target.
  for (const { steps, target } of links)
    if (staysInside(target, steps.length - 1)) await at(steps, (path) => symlink(target, path))
    else skipped.links.push(steps.join('/'))
  // Deepest first, because a folder may be read-only.
  for (const { steps, mode } of folders.toReversed()) {
    using one = root.below(steps.join('/'))
    await chmod(one.path, mode)
  }
  return skipped
}

/** Returns whether a link at this depth leads into the folder. A `..` after a name could leave the target of another link. */
function staysInside(target: string, depth: number): boolean {
  const steps = target.split('/').filter((step) => step !== '' && step !== '.')
  const up = steps.lastIndexOf('..') + 1
  return !target.startsWith('/') && up <= depth && steps.slice(0, up).every((step) => step === '..')
}

/** Returns the permissions without which an ordinary user could not sync its copy. */
function neededBits(kind: TarEntry['kind']): number {
  if (process.geteuid?.() === 0) return 0
  return kind === 'folder' ? 0o500 : 0o400
}

async function writeNewFile(path: Buffer, body: TarEntry['body'], mode: number): Promise<void> {
  await using file = await open(path, 'wx', 0o600)
  for await (const chunk of body) await file.writeFile(chunk)
  await file.chmod(mode)
}

/** Throws ViolinError for a path outside the folder. */
function stepsOf(path: string): Steps {
  const steps = path.split('/').filter((step) => step !== '' && step !== '.')
  if (steps.includes('..') || path.includes('\0')) throw invalidArchive(`unsafe path ${JSON.stringify(path)}`)
  return steps
}

function invalidArchive(why: string): ViolinError {
  return new ViolinError(
    'refused',
    `the machine sent an invalid archive: ${why}`,
    'copy single files instead'
  )
}
