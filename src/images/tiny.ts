/**
 * Builds the base image `tiny`: the host's own copy of the guest system (system.ts), and the initrd that is made from
 * it. Each slice gets links to these files. So its machines can restart whatever replaces the installed files, or the
 * image, meanwhile.
 */
import { createHash } from 'node:crypto'
import {
  chmodSync,
  constants,
  copyFileSync,
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  writeFileSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { ignoring, ViolinError } from '#core/base/errors.ts'
import { pcFiles, systemFiles } from '#process/guest-system.ts'
import { tinyNames } from './layout.ts'
import { findGuestSystem, type GuestSystem, systemRemedy } from './system.ts'
import { tinyArchive } from './tiny-archive.ts'

const stagingPrefix = '.new-'
/** Age at which a staging folder is taken for that of an interrupted build. */
const abandonedMs = 600_000
/** The fastest level, because a new daemon waits for it. Guests free the archive when they have unpacked it. */
const gzipLevel = 1

/** Files of the image. */
export interface TinyImage {
  /** Compressed archive of the initial root file system; an entity's archive is appended to a copy. Needs a kernel. */
  readonly initrd: string
}

/** A file of the guest system, and its path in the image. */
interface Part {
  readonly path: string
  readonly source: string
  readonly stats: Stats
}

/**
 * Builds the image in `folder`, unless it is up to date and complete. Concurrent calls are safe. Throws ViolinError
 * `tool-missing`.
 */
export async function buildTiny(folder: string, system: GuestSystem = findGuestSystem()): Promise<TinyImage> {
  const current = join(folder, tinyNames.current)
  const image = { initrd: join(current, tinyNames.initrd) }
  const parts = partsOf(system)
  const archive = system.kernel === null ? null : await tinyArchive(system.busybox, system.kernel.modules)
  const sources = createHash('sha256')
    .update(archive ?? '')
    // npm gives all files of all releases the same time of modification.
    .update(
      JSON.stringify(
        parts.map(({ path, stats }) => [path, stats.size, stats.mtimeMs, stats.ino, stats.birthtimeMs])
      )
    )
    .digest('hex')
  // The sizes reveal files that a power cut left empty.
  const versionOf = (root: string): string => {
    const paths = [tinyNames.initrd, ...parts.map(({ path }) => path)]
    const sizes = paths.map((path) => statSync(join(root, path), { throwIfNoEntry: false })?.size ?? 0)
    return `${sources} ${sizes.reduce((sum, size) => sum + size)}\n`
  }
  const stamp = join(current, tinyNames.version)
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === versionOf(current)) return image
  const staging = makeStaging(folder)
  try {
    const root = join(staging, 'new')
    for (const part of parts) addPart(part, join(root, part.path))
    if (archive !== null) addFile(join(root, tinyNames.initrd), gzipSync(archive, { level: gzipLevel }))
    addFile(join(root, tinyNames.version), versionOf(root))
    replaceFolder(root, current, join(staging, 'old'))
  } finally {
    rmSync(staging, { recursive: true, force: true })
  }
  return image
}

/** Folder beside the image with the links that no slice uses. */
const spareName = 'spare'

/**
 * Links the files of the image in `folder` into `target`, which must be on the same file system. Returns `target`; null: the
 * image was never built.
 */
export function linkTiny(folder: string, target: string): string | null {
  const current = join(folder, tinyNames.current)
  if (!existsSync(current)) return null
  const spare = join(folder, spareName)
  const versionIn = (parent: string): bigint | undefined =>
    statSync(join(parent, tinyNames.current, tinyNames.version), { bigint: true, throwIfNoEntry: false })?.ino
  if (existsSync(spare) && versionIn(spare) === versionIn(folder)) renameSync(spare, target)
  else {
    rmSync(spare, { recursive: true, force: true })
    linkFolder(current, join(target, tinyNames.current))
  }
  return target
}

/** Keeps the links of an ended slice for the next one, because the kernel's modules have hundreds of folders. */
export function keepTinyLinks(folder: string, target: string): void {
  ignoring(['ENOENT', 'ENOTEMPTY', 'ENOSPC', 'EDQUOT'], () => renameSync(target, join(folder, spareName)))
}

/** Adds the kernel for QEMU to links that {@link linkTiny} made before the image had it. */
export function linkQemuKernel(folder: string, target: string): void {
  const [source, links] = [folder, target].map((one) => join(one, tinyNames.current, pcFiles.folder)) as [
    string,
    string
  ]
  if (existsSync(links) || !existsSync(source) || !existsSync(dirname(links))) return
  // The slice runs, and must not see a part of the files.
  const staging = `${links}.new`
  rmSync(staging, { recursive: true, force: true })
  linkFolder(source, staging)
  renameSync(staging, links)
}

function linkFolder(source: string, target: string): void {
  makeFolder(target)
  for (const entry of readdirSync(source, { withFileTypes: true })) {
    const add = entry.isDirectory() ? linkFolder : linkSync
    add(join(source, entry.name), join(target, entry.name))
  }
}

function partsOf({ busybox, kernel, pc }: GuestSystem): Part[] {
  if (!existsSync(busybox)) throw new ViolinError('tool-missing', `${busybox} is missing`, systemRemedy)
  if (kernel === null) return partsAt(systemFiles.busybox, busybox)
  return [
    ...partsAt(systemFiles.busybox, busybox),
    ...(pc === undefined ? [] : partsAt(pcFiles.folder, pc)),
    ...[tinyNames.preload, tinyNames.unjailedPreload].flatMap((name) =>
      partsAt(name, fileURLToPath(new URL(name, import.meta.url)))
    ),
    ...(['kernel', 'loader', 'libc', 'modules'] as const).flatMap((part) =>
      partsAt(systemFiles[part], realpathSync(kernel[part]))
    )
  ]
}

/** Returns a file, or the files of a folder. Debian's folders of modules can have links to the kernel's source. */
function partsAt(path: string, source: string): Part[] {
  const stats = statSync(source)
  if (!stats.isDirectory()) return [{ path, source, stats }]
  return readdirSync(source, { withFileTypes: true })
    .filter((entry) => !entry.isSymbolicLink())
    .map(({ name }) => name)
    .toSorted()
    .flatMap((name) => partsAt(join(path, name), join(source, name)))
}

/** Links a file, so that the hosts of a lab share it, or else copies it. */
function addPart({ path, source, stats }: Part, target: string): void {
  if (!existsSync(dirname(target))) makeFolder(dirname(target))
  const mode = [systemFiles.modules, pcFiles.folder].some((folder) => path.startsWith(`${folder}/`))
    ? 0o644
    : 0o755
  // Root runs the installed busybox and C library, whose owner must not change with that of a host's folder.
  const isShared = mode === 0o644 || path === systemFiles.kernel
  try {
    if (isShared && (stats.mode & mode) === mode) return linkSync(source, target)
  } catch {
    // It is on another file system, or belongs to another user.
  }
  copyFileSync(source, target, constants.COPYFILE_FICLONE)
  chmodSync(target, mode)
}

function addFile(path: string, content: Uint8Array | string): void {
  writeFileSync(path, content)
  chmodSync(path, 0o644)
}

/** Creates a folder and its missing parents. The users of slices must read them, whatever the umask. */
function makeFolder(path: string): void {
  if (!existsSync(dirname(path))) makeFolder(dirname(path))
  mkdirSync(path, { recursive: true })
  chmodSync(path, 0o755)
}

function makeStaging(folder: string): string {
  mkdirSync(folder, { recursive: true, mode: 0o755 })
  for (const name of readdirSync(folder).filter((one) => one.startsWith(stagingPrefix))) {
    const changed = statSync(join(folder, name), { throwIfNoEntry: false })?.mtimeMs ?? 0
    if (Date.now() - changed > abandonedMs) rmSync(join(folder, name), { recursive: true, force: true })
  }
  return mkdtempSync(join(folder, stagingPrefix))
}

function replaceFolder(source: string, target: string, old: string): void {
  for (const [from, to] of [
    [target, old],
    [source, target]
  ] as const) {
    try {
      renameSync(from, to)
    } catch (error: unknown) {
      // There is no old image, or another process has just placed the same new one.
      if (!['ENOENT', 'ENOTEMPTY'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
    }
  }
}
