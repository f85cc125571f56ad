/** Reads a folder of `shared:` with its links, and packs it. */
import { readdirSync, readlinkSync, realpathSync, statSync } from 'node:fs'
import { join, relative } from 'node:path'
import { tarEnd, tarHeader, tarPadding } from '#archive/write-tar.ts'
import { ignoring, reasonOf, ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { excludedBy, type FolderEntry, linkedPath } from '#core/files/folder-entries.ts'
import type { FolderArchive } from '#core/spec/spec.ts'
import { maxArchiveBytes, maxArchiveEntries } from '#core/spec/stored-files.ts'
import { TreeFolder } from '#process/trees/tree.ts'
import { excludeRemedy, type LocalFile } from '#topology/local-files.ts'
import { isBelow, readEntry, readInside } from '../base/user-file.ts'

/**
 * Returns the entries below `root`, without `.git`; null: it is no folder. `beside` is the topology's folder. Throws
 * ViolinError `refused`.
 */
export function readFolder(root: string, beside: string, exclude: readonly string[]): FolderEntry[] | null {
  if (statSync(root, { throwIfNoEntry: false })?.isDirectory() !== true) return null
  const isExcluded = excludedBy(exclude)
  const entries: FolderEntry[] = []
  let bytes = 0
  const add = (entry: FolderEntry): void => {
    if (entry.kind === 'file') bytes += entry.data.length
    if (bytes > maxArchiveBytes) throw refusal(`it has over ${maxArchiveBytes / 2 ** 20} MiB`)
    if (entries.push(entry) > maxArchiveEntries)
      throw refusal(`it has over ${maxArchiveEntries} files, folders and links`)
  }
  const walk = (folder: TreeFolder, above: string): void => {
    const listed = readdirSync(folder.path, { withFileTypes: true })
    for (const found of listed.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
      const path = above + found.name
      if (found.name === '.git' || isExcluded(found.isDirectory() ? `${path}/` : path)) continue
      try {
        if (found.isDirectory()) {
          add({ kind: 'folder', path })
          using below = folder.child(found.name)
          walk(below, `${path}/`)
        } else if (found.isSymbolicLink()) {
          const target = readlinkSync(folder.pathOf(found.name))
          const copy = copyOfLink(root, beside, { path, target }, isExcluded)
          add(copy === null ? { kind: 'link', path, target } : { kind: 'file', path, ...copy })
        } else if (found.isFile())
          add({ kind: 'file', path, ...readEntry(folder, found.name, maxArchiveBytes) })
        else throw new Error('not a regular file')
      } catch (error: unknown) {
        throw error instanceof ViolinError ? error : refusal(`${printable(path, 256)}: ${reasonOf(error)}`)
      }
    }
  }
  using top = TreeFolder.root(root)
  walk(top, '')
  return entries
}

/**
 * Returns the file that replaces a link which would dangle in the machine; null: it stays a link. A guest may have made the
 * link, so only files in `root` and in the topology's folder are copied.
 */
function copyOfLink(
  root: string,
  beside: string,
  { path, target }: { readonly path: string; readonly target: string },
  isExcluded: (path: string) => boolean
): LocalFile | null {
  const real = ignoring(['ENOENT', 'ENOTDIR', 'ELOOP', 'EACCES'], () => realpathSync.native(join(root, path)))
  if (real === null || !statSync(real).isFile()) return null
  const realRoot = realpathSync.native(root)
  if (isBelow(real, realRoot)) {
    const linked = linkedPath(path, target)
    const isReached = linked !== null && !linked.split('/').includes('.git')
    if (isReached || isExcluded(relative(realRoot, real))) return null
  }
  return readInside(real, [root, beside], maxArchiveBytes)
}

/** Returns a note for a link to a folder beside the topology that the machine lacks, as in a workspace of npm; null: none. */
export function danglingLinkNote(
  root: string,
  beside: string,
  entries: readonly FolderEntry[]
): string | null {
  const link = entries.find((entry) => {
    if (entry.kind !== 'link' || linkedPath(entry.path, entry.target) !== null) return false
    const real = ignoring(['ENOENT', 'ENOTDIR', 'ELOOP', 'EACCES'], () =>
      realpathSync.native(join(root, entry.path))
    )
    return real !== null && isBelow(real, realpathSync.native(beside))
  })
  if (link === undefined) return null
  const path = printable(relative(beside, join(root, link.path)), 256)
  return `the link ${path} may dangle in the machine; share a folder that also contains its target, and make the link relative`
}

export function packEntries(entries: readonly FolderEntry[]): FolderArchive {
  const parts = entries.flatMap((entry): Uint8Array[] => {
    const { kind, path: name } = entry
    if (entry.kind !== 'file')
      return [
        tarHeader({ kind, name, target: entry.kind === 'link' ? entry.target : '', mode: 0o755, size: 0 })
      ]
    const size = entry.data.length
    return [tarHeader({ kind, name, target: '', mode: entry.mode, size }), entry.data, tarPadding(size)]
  })
  return { data: Buffer.concat([...parts, tarEnd]), entries: entries.length }
}

function refusal(what: string): ViolinError {
  return new ViolinError('refused', what, excludeRemedy)
}
