/** Lists and reads the files in the folder of a lab. Labs are untrusted input, so all sizes are limited. */
import { lstatSync, readdirSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { ignoring, reasonOf, ViolinError } from '#core/base/errors.ts'
import { maxLabEntries, ownPrefix } from '#core/files/lab-paths.ts'
import { maxFilesBytes, maxScriptBytes, parentFolders } from '#core/spec/stored-files.ts'
import type { Folder } from '#importer/foreign.ts'
import { TreeFolder } from '#process/trees/tree.ts'
import { checkTotalSize } from '#topology/files.ts'
import type { LocalFile } from '#topology/local-files.ts'
import { isBelow, readInside } from '../base/user-file.ts'
import type { UsedFiles } from './used-files.ts'

/** Maximum depth of folders. */
const maxDepth = 24
/** Limits of the sample of a bound folder. */
const maxSampleEntries = 1_000
const maxSampleBytes: number = 16 * 1024 * 1024

export const labRemedy =
  'choose a Kathará folder, a *.clab.yml, a GNS3 project, a CORE scenario or a .graphml file'
const outsideLink = 'a link to a target outside the lab'

interface Listing {
  readonly files: string[]
  readonly folders: string[]
  readonly skipped: { path: string; why: string }[]
}

/** Paths of bound folders, and the paths in them that the lab names. */
export interface BoundPaths {
  /** A mount or a mirror brings their files. Such a folder can have any size, so only a sample of its files is listed. */
  readonly sampled: readonly string[]
  /** A mirror brings their links. Only a link to a file of the same folder is listed, because it may be a script. */
  readonly mirrored: readonly string[]
}

const noBoundPaths: BoundPaths = { sampled: [], mirrored: [] }

/** The files of a lab exceed what its record can have. */
export class LabTooLargeError extends ViolinError {}

/** Lists the files below a folder; `skipped` lists special files and links to the outside. */
export function readFolder(
  root: string,
  used?: UsedFiles,
  bound: BoundPaths = noBoundPaths
): Required<Folder> {
  const { sampled } = bound
  const real = realpathSync.native(root)
  const { files, folders, skipped } = list(root, real, bound)
  const kinds = Map.groupBy(new Set(sampled).difference(new Set(files)), (path) => kindOf(real, path))
  const mounted = kinds.get('folder') ?? []
  // Many nodes can bind the same file.
  const contents = new Map(mounted.flatMap((path) => [...readSample(real, path)]))
  files.push(...new Set([...(kinds.get('file') ?? []), ...contents.keys()]))
  folders.push(...new Set(mounted).difference(new Set(folders)))
  const samples = new Set(contents.keys()).difference(new Set(sampled))
  let bytes = 0
  const read = (path: string): LocalFile => {
    const known = contents.get(path)
    if (known !== undefined) return known
    if (bytes + statSync(join(root, path)).size > maxFilesBytes)
      throw new Error(`the files of the lab exceed the limit of ${maxFilesBytes / 2 ** 20} MiB`)
    const file = readInLab(join(real, path), real, maxFilesBytes)
    used?.add(join(real, path))
    bytes += file.data.length
    contents.set(path, file)
    return file
  }
  const checkSizes = (paths: readonly string[]): void =>
    checkTotalSize(
      paths.reduce(
        (sum, path) => sum + (statSync(join(root, path), { throwIfNoEntry: false })?.size ?? 0),
        0
      ),
      maxFilesBytes,
      (what, remedy) => new LabTooLargeError('topology-invalid', `${root}: ${what}`, remedy)
    )
  return { files, folders, skipped, isSample: (path) => samples.has(path), checkSizes, read }
}

/** Lists the files below `root` by their paths relative to `folder`, which is inside it. */
export function readAround(
  folder: string,
  root: string,
  used: UsedFiles | undefined,
  { sampled, mirrored }: BoundPaths
): Folder {
  if (!isFolder(root) || !isBelow(realpathSync.native(folder), realpathSync.native(root)))
    throw new ViolinError(
      'usage',
      `${root} does not contain the lab`,
      'choose a folder above it for --lab-root'
    )
  const from = realpathSync.native(folder)
  const top = realpathSync.native(root)
  const fromTop = (path: string): string => relative(top, join(from, path))
  const bound = { sampled: sampled.map(fromTop), mirrored: mirrored.map(fromTop) }
  const { files, folders, skipped, isSample, checkSizes, read } = readFolder(top, used, bound)
  return {
    files: files.map((path) => relative(from, join(top, path))).toSorted(),
    folders: folders.map((path) => relative(from, join(top, path))),
    skipped: skipped.map(({ path, why }) => ({ path: relative(from, join(top, path)), why })),
    isSample: (path) => isSample(fromTop(path)),
    checkSizes: (paths) => checkSizes(paths.map(fromTop)),
    read: (path) => read(fromTop(path))
  }
}

/** Throws ViolinError `usage`. */
export function isFolder(source: string): boolean {
  try {
    return statSync(source).isDirectory()
  } catch (error: unknown) {
    throw new ViolinError('usage', `${source} cannot be read: ${reasonOf(error)}`, labRemedy, {
      cause: error
    })
  }
}

export function readInLab(path: string, root: string, maxBytes: number): LocalFile {
  const file = readInside(path, [root], maxBytes)
  if (file === null) throw new Error(outsideLink)
  return file
}

/** Does not enter the sampled folders. Throws ViolinError. */
function list(root: string, real: string, bound: BoundPaths): Listing {
  const closed = new Set(bound.sampled)
  const mirrored = new Set(bound.mirrored)
  const mirrorOf = (path: string): string | undefined =>
    mirrored.has(path) ? undefined : parentFolders(path).find((above) => mirrored.has(above))
  const listing: Listing = { files: [], folders: [], skipped: [] }
  let entries = 0
  const walk = (folder: TreeFolder, above: string, depth: number): void => {
    for (const name of namesIn(folder, join(root, above))) {
      const path = above === '' ? name : `${above}/${name}`
      if (++entries > maxLabEntries || depth > maxDepth)
        throw new LabTooLargeError(
          'too-large',
          `${root} has more than ${maxLabEntries} files, or folders ${maxDepth} deep`,
          'import a folder that contains only the lab'
        )
      const why = rejectionReason(folder.pathOf(name), real)
      const mirror = isLink(folder.pathOf(name)) ? mirrorOf(path) : undefined
      if (why !== null) {
        if (mirror === undefined) listing.skipped.push({ path, why })
      } else if (mirror !== undefined && leadsOutOf(real, mirror, path))
        listing.skipped.push({ path, why: `it stays a link, and leads out of ${mirror}` })
      else if (lstatSync(folder.pathOf(name)).isDirectory()) {
        listing.folders.push(path)
        using below = folder.child(name)
        if (!closed.has(path)) walk(below, path, depth + 1)
      } else listing.files.push(path)
    }
  }
  using top = TreeFolder.root(real)
  walk(top, '', 0)
  return listing
}

/** `shown`: the path of the folder in messages. Throws ViolinError. */
function namesIn(folder: TreeFolder, shown: string): string[] {
  try {
    return readdirSync(folder.path)
      .filter((name) => name !== '.git' && !name.startsWith(ownPrefix))
      .toSorted()
  } catch (error: unknown) {
    const what = `${shown} cannot be read: ${reasonOf(error)}`
    throw new ViolinError('usage', what, 'make it readable, or move it out of the lab', { cause: error })
  }
}

/** Reads the highest small files of a bound folder, among which are the scripts and configurations of its nodes. */
function readSample(real: string, top: string): Map<string, LocalFile> {
  const files = new Map<string, LocalFile>()
  const paths = [top]
  let bytes = 0
  // The loop also visits the paths that it adds.
  for (const path of paths)
    try {
      const kind = kindOf(real, path)
      if (kind === 'folder') {
        using folder = openBelow(real, path)
        const names = namesIn(folder, path).slice(0, maxSampleEntries - paths.length)
        paths.push(...names.map((name) => `${path}/${name}`))
      } else if (kind === 'file' && !leadsOutOf(real, top, path)) {
        const file = readInLab(join(real, path), real, Math.min(maxScriptBytes, maxSampleBytes - bytes))
        bytes += file.data.length
        files.set(path, file)
      }
    } catch {
      // The entry is large or private, or a machine has just removed it.
    }
  return files
}

/** Returns null for a path that {@link list} would skip or not find. */
function kindOf(real: string, path: string): 'file' | 'folder' | null {
  return ignoring(['ENOENT', 'ENOTDIR', 'EACCES'], () => {
    using parent = openBelow(real, dirname(path))
    const entry = parent.pathOf(basename(path))
    if (rejectionReason(entry, real) !== null) return null
    return lstatSync(entry).isDirectory() ? 'folder' : 'file'
  })
}

/** A machine can make such a link, and must not get the content of its target. */
function leadsOutOf(real: string, folder: string, path: string): boolean {
  return !isBelow(realpathSync.native(join(real, path)), join(real, folder))
}

function isLink(path: Buffer): boolean {
  return lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() === true
}

function openBelow(real: string, path: string): TreeFolder {
  using top = TreeFolder.root(real)
  return top.below(path)
}

/** Only the kind of a target comes through a link. `readInLab` decides about the content. */
function rejectionReason(path: Buffer, root: string): string | null {
  try {
    const link = lstatSync(path).isSymbolicLink()
    const info = statSync(path)
    if (link && !isBelow(realpathSync.native(path), root)) return outsideLink
    if (link && info.isDirectory()) return 'a link to a folder'
    if (!info.isFile() && !info.isDirectory()) return 'not a regular file'
    return null
  } catch (error: unknown) {
    return reasonOf(error)
  }
}
