/** Reads a folder of `shared:` with its links, and packs it. */
import {
  closeSync,
  constants,
  fstatSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  type Stats,
  statSync
} from 'node:fs'
import { join, relative } from 'node:path'
import { tarEnd, tarHeader, type TarHeader, tarPadding } from '#archive/write-tar.ts'
import { ignoring, reasonOf, ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { excludedBy, type FolderEntry, linkedPath } from '#core/files/folder-entries.ts'
import type { FolderArchive, StoredContent } from '#core/spec/spec.ts'
import { maxArchiveBytes, maxArchiveEntries } from '#core/spec/stored-files.ts'
import { TreeFolder } from '#process/trees/tree.ts'
import { excludeRemedy } from '#topology/local-files.ts'
import { isBelow, modeOf, openInside } from '../base/user-file.ts'
import { ArchiveWriter, chunksOf } from './archive-writer.ts'
import { FolderStamp, KnownArchive } from './known-archives.ts'

export interface PackedFolder {
  readonly archive: FolderArchive
  /** `at`: the offset of the content in the archive. */
  readonly entries: readonly (TarHeader & { readonly at: number })[]
}

/** The folder `root` without `.git` and the patterns of `exclude`. `beside` is the topology's folder. */
interface Selection {
  readonly root: string
  readonly beside: string
  readonly exclude: readonly string[]
}

/** Gets an entry, and a file while it is open. */
type Visit = (header: TarHeader, file?: { readonly descriptor: number; readonly info: Stats }) => void

/**
 * Packs the entries below `root`; null: it is no folder. With the folder of a host, it reads a large folder only if that has
 * changed, or if the host asks for the archive. Throws ViolinError.
 */
export function packFolder(
  root: string,
  beside: string,
  exclude: readonly string[],
  hostFolder?: string
): PackedFolder | null {
  if (statSync(root, { throwIfNoEntry: false })?.isDirectory() !== true) return null
  const selection = { root, beside, exclude }
  const known = hostFolder === undefined ? null : new KnownArchive(hostFolder, selection)
  const former = known?.read()
  const unchanged = former && findUnchanged(selection, former.stamp, former.stored)
  if (unchanged != null) return unchanged
  const { stamp, ...packed } = pack(selection)
  // Only a large archive has its digest by now. For a small one, opening the files takes most of the time.
  if (stamp !== null && packed.archive.stored !== undefined) known?.write(stamp, packed.archive.stored)
  return packed
}

function pack(selection: Selection): PackedFolder & { readonly stamp: string | null } {
  const writer = new ArchiveWriter()
  const stamp = new FolderStamp()
  const entries: PackedFolder['entries'][number][] = []
  visitEntries(selection, (header, file) => {
    stamp.add(header, file?.info)
    entries.push({ ...header, at: writer.add(header, file && chunksOf(file.descriptor, header.size)) })
  })
  return { archive: writer.end(), entries, stamp: stamp.end() }
}

/** Returns null if the folder has another stamp by now. */
function findUnchanged(
  selection: Selection,
  formerStamp: string,
  stored: StoredContent
): PackedFolder | null {
  const stamp = new FolderStamp()
  const entries: PackedFolder['entries'][number][] = []
  let bytes = 0
  visitEntries(selection, (header, file) => {
    stamp.add(header, file?.info)
    const at = bytes + tarHeader(header).length
    entries.push({ ...header, at })
    bytes = at + header.size + tarPadding(header.size).length
  })
  if (stamp.end() !== formerStamp || bytes + tarEnd.length !== stored.bytes) return null
  const read = (): Iterable<Uint8Array> => {
    const { archive } = pack(selection)
    if (archive.read !== undefined && archive.stored?.hash === stored.hash) return archive.read()
    throw new ViolinError('refused', `${selection.root} has changed while it was read`, 'repeat the command')
  }
  return { archive: { data: new Uint8Array(0), entries: entries.length, stored, read }, entries }
}

function visitEntries({ root, beside, exclude }: Selection, visit: Visit): void {
  const isExcluded = excludedBy(exclude)
  let count = 0
  let bytes = 0
  const add: Visit = (header, file) => {
    bytes += header.size
    if (bytes > maxArchiveBytes) throw refusal(`it has over ${maxArchiveBytes / 2 ** 20} MiB`)
    if (++count > maxArchiveEntries)
      throw refusal(`it has over ${maxArchiveEntries} files, folders and links`)
    visit(header, file)
  }
  const addFile = (name: string, descriptor: number): void => {
    using opened = new DisposableStack()
    const info = fstatSync(opened.adopt(descriptor, closeSync))
    if (!info.isFile()) throw new Error('not a regular file')
    add({ kind: 'file', name, target: '', mode: modeOf(info), size: info.size }, { descriptor, info })
  }
  const walk = (folder: TreeFolder, above: string): void => {
    const listed = readdirSync(folder.path, { withFileTypes: true })
    for (const found of listed.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
      const path = above + found.name
      if (found.name === '.git' || isExcluded(found.isDirectory() ? `${path}/` : path)) continue
      try {
        if (found.isDirectory()) {
          add({ kind: 'folder', name: path, target: '', mode: 0o755, size: 0 })
          using below = folder.child(found.name)
          walk(below, `${path}/`)
        } else if (found.isSymbolicLink()) {
          const target = readlinkSync(folder.pathOf(found.name))
          const copy = copyOfLink(root, beside, { path, target }, isExcluded)
          if (copy === null) add({ kind: 'link', name: path, target, mode: 0o755, size: 0 })
          else addFile(path, copy)
        } else if (found.isFile()) addFile(path, folder.openFile(found.name, constants.O_RDONLY))
        else throw new Error('not a regular file')
      } catch (error: unknown) {
        throw error instanceof ViolinError ? error : refusal(`${printable(path, 256)}: ${reasonOf(error)}`)
      }
    }
  }
  using top = TreeFolder.root(root)
  walk(top, '')
}

/**
 * Opens the file that replaces a link which would dangle in the machine; null: it stays a link. A guest may have made the
 * link, so only files in `root` and in the topology's folder are copied.
 */
function copyOfLink(
  root: string,
  beside: string,
  { path, target }: { readonly path: string; readonly target: string },
  isExcluded: (path: string) => boolean
): number | null {
  const real = ignoring(['ENOENT', 'ENOTDIR', 'ELOOP', 'EACCES'], () => realpathSync.native(join(root, path)))
  if (real === null || !statSync(real).isFile()) return null
  const realRoot = realpathSync.native(root)
  if (isBelow(real, realRoot)) {
    const linked = linkedPath(path, target)
    const isReached = linked !== null && !linked.split('/').includes('.git')
    if (isReached || isExcluded(relative(realRoot, real))) return null
  }
  return openInside(real, [root, beside])
}

/** Returns a note for a link to a folder beside the topology that the machine lacks, as in a workspace of npm; null: none. */
export function danglingLinkNote(root: string, beside: string, entries: readonly TarHeader[]): string | null {
  const link = entries.find((entry) => {
    if (entry.kind !== 'link' || linkedPath(entry.name, entry.target) !== null) return false
    const real = ignoring(['ENOENT', 'ENOTDIR', 'ELOOP', 'EACCES'], () =>
      realpathSync.native(join(root, entry.name))
    )
    return real !== null && isBelow(real, realpathSync.native(beside))
  })
  if (link === undefined) return null
  const path = printable(relative(beside, join(root, link.name)), 256)
  return `the link ${path} may dangle in the machine; share a folder that also contains its target, and make the link relative`
}

/** Returns the entries with their contents, which are then all in memory. */
export function loadEntries({ archive, entries }: PackedFolder): FolderEntry[] {
  const whole = archive.read === undefined ? archive.data : Buffer.concat([...archive.read()])
  return entries.map(({ kind, name: path, target, mode, at, size }) => {
    if (kind === 'file') return { kind, path, mode, data: whole.subarray(at, at + size) }
    return kind === 'link' ? { kind, path, target } : { kind, path }
  })
}

function refusal(what: string): ViolinError {
  return new ViolinError('refused', what, excludeRemedy)
}
