/**
 * The user's side of a mirror. Its changes come from a guest, so this creates no device and no set-ID bit,
 * follows no link, and moves aside what the user wrote. Under sudo, it reads and writes as the owner of the lab's folder.
 */
import { randomBytes } from 'node:crypto'
import {
  chmodSync,
  closeSync,
  constants,
  fchmodSync,
  fstatSync,
  fsync,
  ftruncateSync,
  futimesSync,
  lstatSync,
  lutimesSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmdirSync,
  type Stats,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { codeOf, ignoring, reasonOf } from '#core/base/errors.ts'
import { modeAt } from '#core/files/lab-binds.ts'
import { contentAt } from '#core/spec/line-ends.ts'
import { isSameContent, withMode } from '#core/files/file-versions.ts'
import { isSkipped, type Scope } from '#core/files/pass-scopes.ts'
import { maxArchiveEntries, maxFilesBytes } from '#core/spec/stored-files.ts'
import { syncFileSystem } from '#process/durable.ts'
import { TreeFolder } from '#process/trees/tree.ts'
import { asideFolder, ownPrefix } from '#core/files/lab-paths.ts'
import {
  type Base,
  carriedMode,
  type Content,
  type Entries,
  type Entry,
  folderVersionOf,
  hasContent,
  isCopied,
  isFolderMode,
  isLinkMode,
  isOwnFile,
  isValidPath,
  versionOf
} from './entries.ts'
import { KnownVersions } from './known-versions.ts'
import { deletionSuffix, rejectedFolder } from './rejected-edits.ts'

export interface LocalOptions {
  /** Its path in a lab's node. Files are read with the line ends that they get there. */
  readonly inside?: string | undefined
  /** Entries are also read with the modes that they get in the node, because no mode comes back from there. */
  readonly isReadOnly?: boolean | undefined
  /** The paths that the mirror of a volume omits. Absent: it is a folder of a lab, which keeps more replaced versions. */
  readonly hidden?: readonly string[] | undefined
  readonly known?: KnownVersions
}

export interface LocalState {
  readonly entries: Entries
  /** Reasons why entries are not copied. */
  readonly skipped: readonly string[]
}

/** Limit of the versions that one process moves aside, bytes. A machine can cause any number of conflicts. */
const maxAsideBytes: number = 2 * 1024 * 1024 * 1024
/** Space that even an empty version takes with its folders, bytes. */
const minAsideBytes = 16_384
/** Above this number of files, one sync of the file system is faster than one for each. */
const maxSingleFlushes = 64
/** File systems without modes, such as FAT, refuse to change one. */
const withoutModes = ['EPERM', 'ENOTSUP']

/** All methods throw the system's errors. */
export class LocalFolder {
  readonly #lab: string
  /** Its path in the lab's folder. */
  readonly #source: string
  readonly #inside: string | undefined
  readonly #owner: Pick<Stats, 'uid' | 'gid'>
  readonly #isReadOnly: boolean
  readonly #isVolume: boolean
  readonly #hidden: readonly string[]
  readonly #known: KnownVersions
  /** The versions that came from machines. A machine replaces these without a trace, as in a mounted folder. */
  readonly #written = new Map<string, string>()
  /** The stamps that files had after this process wrote them. */
  readonly #writtenStamps = new Map<string, string>()
  #asideName = ''
  #asideBytes = 0
  /** The folder that a batch has opened last; null: no batch runs. */
  #batch: { path?: string; folder?: TreeFolder } | null = null

  constructor(
    lab: string,
    source: string,
    { inside, isReadOnly = false, hidden, known = new KnownVersions() }: LocalOptions = {}
  ) {
    this.#inside = inside
    this.#isReadOnly = isReadOnly
    this.#lab = lab
    this.#source = source
    this.#owner = statSync(lab)
    this.#isVolume = hidden !== undefined
    this.#hidden = hidden ?? []
    this.#known = known
  }

  fileOf(path: string): string {
    return join(this.#lab, this.#source, path)
  }

  /** Creates the top folder if it is missing, and returns its mode. */
  create(): number {
    return this.#asOwner(() => {
      using top = this.#open(this.#source, true) as TreeFolder
      return statSync(top.path).mode
    })
  }

  /** Speeds up many calls. `work` must not wait. */
  inBatch<T>(work: () => T): T {
    this.#batch = {}
    try {
      return this.#asOwner(work)
    } finally {
      this.#batch.folder?.[Symbol.dispose]()
      this.#batch = null
    }
  }

  /** Begins a pass. A file that has the bytes of `base` came from the machine, so its line ends are no edit. */
  read(base: Base = new Map(), scope: Scope | null = null): LocalState {
    this.#asideName = `${new Date().toISOString().replaceAll(':', '')}-${randomBytes(2).toString('hex')}`
    return this.inBatch(() => {
      const { entries, skipped, misnamed } = this.#list(scope)
      for (const path of misnamed) skipped.push(`${this.fileOf(path)}: the mirror omits invalid names`)
      for (const [path, entry] of entries) {
        if (!hasContent(entry.mode) || !isCopied(path)) continue
        try {
          assertFits(entry.size)
          const version = this.versionAt(path, entry)
          const last = this.#inside === undefined || isLinkMode(entry.mode) ? undefined : base.get(path)
          const isAsBase =
            last !== undefined &&
            !isSameContent(last, version) &&
            isSameContent(last, versionOf({ data: this.#bytesOf(path), mode: entry.mode }))
          entries.set(path, {
            ...entry,
            version: isAsBase ? withMode(last, carriedMode(entry.mode)) : version
          })
        } catch (error: unknown) {
          skipped.push(`${this.fileOf(path)}: ${reasonOf(error)}`)
        }
      }
      if (scope === null) this.#known.keepOnly(entries)
      return { entries, skipped }
    })
  }

  /** Returns the entries without reading any file, so only folders have versions. */
  list(): Entries {
    return this.inBatch(() => this.#list(null).entries)
  }

  /** Returns the reasons why files and folders cannot be read, without reading any file. */
  findUnreadable(): string[] {
    return this.inBatch(() => {
      const { entries, skipped } = this.#list(null)
      for (const [path, { mode, size }] of entries)
        try {
          if (!hasContent(mode) || isLinkMode(mode) || !isCopied(path)) continue
          assertFits(size)
          this.#withFile(path, constants.O_RDONLY, () => undefined)
        } catch (error: unknown) {
          skipped.push(`${this.fileOf(path)}: ${reasonOf(error)}`)
        }
      return skipped
    })
  }

  /** Returns the entries, of which only folders have versions. `misnamed`: the paths that no machine can get. */
  #list(scope: Scope | null): { entries: Map<string, Entry>; skipped: string[]; misnamed: string[] } {
    const entries = new Map<string, Entry>()
    const skipped: string[] = []
    const misnamed: string[] = []
    const attempt = <T>(path: string, work: () => T): T | null => {
      try {
        return work()
      } catch (error: unknown) {
        skipped.push(`${this.fileOf(path)}: ${reasonOf(error)}`)
        return null
      }
    }
    const walk = (folder: TreeFolder, above: string, names: readonly string[]): void => {
      for (const name of names) {
        const path = `${above}/${name}`
        if (isOwnFile(path) || this.#hidden.includes(path)) continue
        const info = lstatSync(folder.pathOf(name), { throwIfNoEntry: false })
        // Node replaces the bytes of a name that are no UTF-8, and then finds no such file.
        const isValid = info === undefined ? !name.includes('\uFFFD') : isValidPath(path)
        if (!isValid) misnamed.push(path)
        if (info === undefined) continue
        const { size, mtimeMs } = info
        const mode = this.#isReadOnly ? this.modeInNode(path, info.mode) : info.mode
        const isFolder = info.isDirectory() && isCopied(path)
        const isEntered = isFolder && (scope === null || !isSkipped(scope, path))
        using child = isEntered ? attempt(path, () => folder.child(name)) : null
        // This also fails without the permission to search the folder.
        const below = child === null ? null : attempt(path, () => readdirSync(child.path))
        entries.set(path, {
          version: !isFolder || (isEntered && below === null) ? null : folderVersionOf(mode),
          stamp: stampOf(info),
          mode,
          size,
          modified: Math.floor(mtimeMs / 1_000)
        })
        if (entries.size > maxArchiveEntries) throw new Error(`it has more than ${maxArchiveEntries} files`)
        if (child !== null) walk(child, path, below ?? [])
      }
    }
    using top = this.#open(this.#source, false)
    // A renamed folder must not look like one whose files were deleted.
    if (top === null && this.#isVolume) throw new Error('it is missing')
    if (top !== null) walk(top, '', readdirSync(top.path))
    return { entries, skipped, misnamed }
  }

  /** `entry`: of {@link read}. The content of a link is its target. */
  contentOf(path: string, entry?: Entry): Uint8Array {
    if (entry !== undefined && isLinkMode(entry.mode))
      return this.#inFolderOf(path, (folder) => readlinkSync(folder.pathOf(basename(path)), 'buffer'))
    const data = this.#bytesOf(path)
    return this.#inside === undefined ? data : contentAt(this.#inside + path, data)
  }

  /** Writes these files to the disk, unless they are links or gone. */
  async flush(paths: readonly string[]): Promise<void> {
    if (paths.length > maxSingleFlushes) return syncFileSystem(this.#lab).catch(() => undefined)
    const flushOne = async (path: string): Promise<void> => {
      const fd = this.#inFolderOf(path, (folder) => folder.openFile(basename(path), constants.O_RDONLY))
      await promisify(fsync)(fd).finally(() => closeSync(fd))
    }
    await Promise.allSettled(paths.map(flushOne))
  }

  /** Returns the mode that an entry may have in a lab's node. */
  modeInNode(path: string, mode: number): number {
    return this.#inside === undefined ? mode : modeAt(this.#inside + path, mode)
  }

  /** Changes the permissions of a file or a folder. `mode` includes the type. */
  setMode(path: string, mode: number): void {
    const permissions = carriedMode(mode)
    if (isFolderMode(mode))
      return this.#asOwner(() => {
        using folder = this.#open(this.#source + path, false)
        if (folder !== null) ignoring(withoutModes, () => chmodSync(folder.path, permissions))
      })
    // Its other names can lie outside the folder.
    if (this.#withFile(path, constants.O_RDONLY, (fd) => fstatSync(fd).nlink) > 1) this.detach(path)
    this.#withFile(path, constants.O_RDONLY, (fd) =>
      ignoring(withoutModes, () => fchmodSync(fd, permissions))
    )
  }

  /** Returns whether this process has written a file for a machine, and the user has not touched it since. */
  isFromMachine(path: string, entry: Entry | undefined): boolean {
    return entry !== undefined && this.#writtenStamps.get(path) === entry.stamp
  }

  /**
   * Replaces the entry `old` of {@link read}. `isRejected`: it is an edit that the machine does not get. So is every edit
   * since that reading.
   */
  write(
    path: string,
    content: Content | 'folder' | 'none',
    old: Entry | undefined,
    isRejected: boolean = false
  ): void {
    if (isRejected && old === undefined)
      this.setAside(path + deletionSuffix, { data: new Uint8Array(), mode: 0o644, modified: Infinity }, true)
    this.#asOwner(() => {
      using folder = this.#open(dirname(this.#source + path), content !== 'none')
      if (folder === null && old === undefined) return
      if (folder === null) throw new Error('it changed meanwhile')
      const file = folder.pathOf(basename(path))
      const now = lstatSync(file, { throwIfNoEntry: false })
      const isFolder = now?.isDirectory() === true
      if (isFolder && content === 'folder') return
      // The database in a volume must not leave a version of each file whenever the mirror begins again.
      const isKept = this.#isVolume
        ? !isMachineTime(now)
        : !isSameContent(this.#written.get(path), old?.version)
      const isEdit = (info: Stats): boolean => isRejected || stampOf(info) !== old?.stamp
      const remove = (): void => {
        // Writing a large file takes long enough for an edit.
        const last = lstatSync(file, { throwIfNoEntry: false })
        if (isFolder) rmdirSync(file)
        else if (last !== undefined && (isKept || isEdit(last))) {
          using aside = this.#open(dirname(this.#asideOf(path, last.size, isEdit(last))), true) as TreeFolder
          renameSync(file, aside.pathOf(basename(path)))
        } else if (typeof content === 'string') ignoring(['ENOENT'], () => unlinkSync(file))
      }
      if (typeof content === 'string') {
        remove()
        if (content === 'folder') mkdirSync(file)
        this.#written.delete(path)
        this.#writtenStamps.delete(path)
        return
      }
      const isAppended = now !== undefined && !isEdit(now) && this.#append(path, content, now)
      if (!isAppended) place(folder, basename(path), content, remove, true)
      if (!this.#isVolume && (!isAppended || !isKept)) this.#written.set(path, versionOf(content))
      const written = lstatSync(file, { throwIfNoEntry: false })
      if (written?.size === content.data.length) this.#writtenStamps.set(path, stampOf(written))
    })
  }

  /** Replaces a file with a copy, so that a program that has it open cannot change it. A file that changes meanwhile stays. */
  detach(path: string): void {
    this.#asOwner(() => {
      using folder = this.#open(dirname(this.#source + path), false)
      if (folder === null) return
      const file = folder.pathOf(basename(path))
      const before = lstatSync(file)
      const content = { data: this.#bytesOf(path), mode: before.mode, modified: before.mtimeMs / 1_000 }
      const assertUnchanged = (): void => {
        if (stampOf(lstatSync(file)) !== stampOf(before)) throw new Error('it changed meanwhile')
      }
      place(folder, basename(path), content, assertUnchanged, true)
    })
  }

  /** Stores a version of a file that does not take its place in the lab, and returns where. */
  setAside(path: string, content: Content, isRejected: boolean = false): string {
    return this.#asOwner(() => {
      const aside = this.#asideOf(path, content.data.length, isRejected)
      using folder = this.#open(dirname(aside), true) as TreeFolder
      place(folder, basename(path), content, () => undefined)
      return join(this.#lab, aside)
    })
  }

  /** Replaces one of VIOLIN's own files; null deletes it. */
  store(path: string, data: Uint8Array | null): void {
    this.#asOwner(() => {
      using folder = this.#open(dirname(this.#source + path), data !== null)
      if (folder === null) return
      if (data === null) ignoring(['ENOENT'], () => unlinkSync(folder.pathOf(basename(path))))
      else place(folder, basename(path), { data, mode: 0o644, modified: Infinity }, () => undefined)
    })
  }

  /** Returns whether a file may be a machine's, because those have times in whole seconds. */
  hasMachineTime(path: string): boolean {
    return isMachineTime(lstatSync(this.fileOf(path), { throwIfNoEntry: false }))
  }

  #bytesOf(path: string): Uint8Array {
    return this.#withFile(path, constants.O_RDONLY, (fd) => readFileSync(fd))
  }

  /** Returns the version of a file or a link of {@link list}. */
  versionAt(path: string, entry: Entry): string {
    const known = this.#known.get(path, entry.stamp)
    if (known !== undefined) return known
    const readMs = performance.now()
    const version = versionOf({ data: this.contentOf(path, entry), mode: entry.mode })
    this.#known.set(path, entry, version, readMs)
    return version
  }

  /** Extends a file that only grew, so that a program which has it open, such as `tail -f`, reads the rest. */
  #append(path: string, { data, mode, modified }: Content, old: Stats): boolean {
    const isPlain = old.isFile() && old.nlink === 1 && (old.mode & 0o7777) === (carriedMode(mode) | 0o200)
    if (!isPlain || (mode & 0o200) === 0 || isLinkMode(mode) || old.size > data.length) return false
    return this.#withFile(path, constants.O_RDWR | constants.O_APPEND, (fd) => {
      if (!readFileSync(fd).equals(data.subarray(0, old.size))) return false
      try {
        writeFileSync(fd, data.subarray(old.size))
      } catch (error: unknown) {
        ftruncateSync(fd, old.size)
        throw error
      }
      futimesSync(fd, timeOf(modified), timeOf(modified))
      return true
    })
  }

  #withFile<T>(path: string, flags: number, work: (fd: number) => T): T {
    return this.#inFolderOf(path, (folder) => {
      const fd = folder.openFile(basename(path), flags)
      try {
        if (!fstatSync(fd).isFile()) throw new Error('it is not a plain file')
        return work(fd)
      } finally {
        closeSync(fd)
      }
    })
  }

  #inFolderOf<T>(path: string, work: (folder: TreeFolder) => T): T {
    return this.#asOwner(() => {
      using folder = this.#open(dirname(this.#source + path), false)
      if (folder === null) throw new Error('its folder is gone')
      return work(folder)
    })
  }

  /** Returns the path in the lab for a version that is moved aside. The folder of the pass is private, as the original one may be. */
  #asideOf(path: string, bytes: number, isRejected: boolean): string {
    const total = this.#asideBytes + Math.max(bytes, minAsideBytes)
    if (total > maxAsideBytes) throw new Error(`${asideFolder} grew by ${maxAsideBytes / 2 ** 20} MiB`)
    this.#asideBytes = total
    const ofPass = `${isRejected ? rejectedFolder : asideFolder}/${this.#asideName}`
    using folder = this.#open(ofPass, true) as TreeFolder
    ignoring(withoutModes, () => chmodSync(folder.path, 0o700))
    return `${ofPass}/${this.#source}${path}`
  }

  /** Opens a folder in the lab, after creating it if `creates`; null: it does not exist. Throws for a link. */
  #open(path: string, creates: boolean): TreeFolder | null {
    const batch = this.#batch
    if (batch?.path === path && batch.folder !== undefined) return batch.folder.child('.')
    const folder = this.#openAgain(path, creates)
    if (batch === null || folder === null) return folder
    batch.folder?.[Symbol.dispose]()
    this.#batch = { path, folder }
    return folder.child('.')
  }

  #openAgain(path: string, creates: boolean): TreeFolder | null {
    // A service that binds a folder above can replace any part of the path by a link.
    using top = TreeFolder.root(this.#isVolume ? '/' : this.#lab)
    // A lab that was moved must not look like an empty one.
    using lab = top.below(this.#isVolume ? this.#lab : '')
    try {
      return ignoring(creates ? [] : ['ENOENT'], () => lab.below(path, creates))
    } catch (error: unknown) {
      if (codeOf(error) !== 'ENOTDIR') throw error
      throw new Error(`${join(this.#lab, path)} is not a folder, or is below a link`, { cause: error })
    }
  }

  /** The ids apply to the whole process, so `work` must not wait. */
  #asOwner<T>(work: () => T): T {
    const { uid, gid } = this.#owner
    if (process.geteuid?.() !== 0 || uid === 0) return work()
    const ownGroup = process.getegid?.() ?? 0
    const ownGroups = process.getgroups?.() ?? []
    try {
      process.setgroups?.([])
      process.setegid?.(gid)
      process.seteuid?.(uid)
      return work()
    } finally {
      process.seteuid?.(0)
      process.setegid?.(ownGroup)
      process.setgroups?.(ownGroups)
    }
  }
}

function assertFits(bytes: number): void {
  if (bytes > maxFilesBytes) throw new Error(`it exceeds ${maxFilesBytes / 2 ** 20} MiB`)
}

function stampOf({ ino, mode, size, mtimeMs, ctimeMs }: Stats): string {
  return [ino, mode, size, mtimeMs, ctimeMs].join(' ')
}

function isMachineTime(info: Stats | undefined): boolean {
  return info !== undefined && info.mtimeMs % 1_000 === 0
}

function timeOf(modified: number): number {
  return Math.min(Math.max(0, modified), Math.floor(Date.now() / 1_000))
}

/**
 * Writes a file or a link, and calls `remove` for its former version. A full disk leaves that version in its place. Without
 * `hasExactMode`, the umask applies.
 */
function place(
  folder: TreeFolder,
  name: string,
  { data, mode, modified }: Content,
  remove: () => void,
  hasExactMode: boolean = false
): void {
  const temporary = folder.pathOf(`${ownPrefix}${randomBytes(6).toString('hex')}`)
  try {
    if (isLinkMode(mode)) symlinkSync(Buffer.from(data), temporary)
    else {
      const fd = openSync(temporary, 'wx', carriedMode(mode))
      try {
        writeFileSync(fd, data)
        if (hasExactMode) ignoring(withoutModes, () => fchmodSync(fd, carriedMode(mode)))
      } finally {
        closeSync(fd)
      }
    }
    lutimesSync(temporary, timeOf(modified), timeOf(modified))
    remove()
    renameSync(temporary, folder.pathOf(name))
  } catch (error: unknown) {
    ignoring(['ENOENT'], () => unlinkSync(temporary))
    throw error
  }
}
