/**
 * The folder of a lab that machines share. Its changes come from a guest, so this creates only plain files and folders,
 * follows no link, and moves aside what the user wrote. Under sudo, it reads and writes as the owner of the lab's folder.
 */
import { randomBytes } from 'node:crypto'
import {
  closeSync,
  constants,
  fstatSync,
  ftruncateSync,
  futimesSync,
  lstatSync,
  lutimesSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  type Stats,
  statSync,
  unlinkSync,
  writeFileSync
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { codeOf, ignoring, reasonOf } from '#core/base/errors.ts'
import { contentAt } from '#core/spec/line-ends.ts'
import { maxFilesBytes } from '#core/spec/stored-files.ts'
import { TreeFolder } from '#process/trees/tree.ts'
import { asideFolder, maxLabEntries, ownPrefix } from '#core/files/lab-paths.ts'
import {
  type Base,
  type Entries,
  type Entry,
  folderVersion,
  isCopied,
  isOwnFile,
  KnownVersions,
  oversized,
  versionOf
} from './entries.ts'
import { deletionSuffix, rejectedFolder } from './rejected-edits.ts'

export interface GuestFile {
  readonly data: Uint8Array
  readonly mode: number
  /** Seconds since 1970. */
  readonly modified: number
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

/** All methods throw the system's errors. */
export class LocalFolder {
  readonly #lab: string
  /** Its path in the lab's folder. */
  readonly #source: string
  readonly #inside: string | undefined
  readonly #owner: Pick<Stats, 'uid' | 'gid'>
  readonly #known = new KnownVersions()
  /** The versions that came from machines. A machine replaces these without a trace, as in a mounted folder. */
  readonly #written = new Map<string, string>()
  /** The stamps that files had after this process wrote them. */
  readonly #writtenStamps = new Map<string, string>()
  #asideName = ''
  #asideBytes = 0

  /** With `inside`, its path in a machine, files are read with the line ends that `files:` gives them there. */
  constructor(lab: string, source: string, inside?: string) {
    this.#inside = inside
    this.#lab = lab
    this.#source = source
    this.#owner = statSync(lab)
  }

  fileOf(path: string): string {
    return join(this.#lab, this.#source, path)
  }

  /** Begins a pass. A file that has the bytes of `base` came from the machine, so its line ends are no edit. */
  read(base: Base = new Map()): LocalState {
    this.#asideName = `${new Date().toISOString().replaceAll(':', '')}-${randomBytes(2).toString('hex')}`
    const entries = new Map<string, Entry>()
    const skipped: string[] = []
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
        const info = isOwnFile(path) ? undefined : lstatSync(folder.pathOf(name), { throwIfNoEntry: false })
        if (info === undefined) continue
        using child = info.isDirectory() && isCopied(path) ? attempt(path, () => folder.child(name)) : null
        // This also fails without the permission to search the folder.
        const below = child === null ? null : attempt(path, () => readdirSync(child.path))
        const { mode, size, mtimeMs } = info
        entries.set(path, {
          version: below === null ? null : folderVersion,
          stamp: stampOf(info),
          mode,
          size,
          modified: Math.floor(mtimeMs / 1_000)
        })
        if (entries.size > maxLabEntries) throw new Error(`it has more than ${maxLabEntries} files`)
        if (child !== null) walk(child, path, below ?? [])
      }
    }
    this.#asOwner(() => {
      using top = this.#open(this.#source, false)
      if (top !== null) walk(top, '', readdirSync(top.path))
    })
    const tooLarge = oversized(entries)
    for (const [path, entry] of entries) {
      if (!isCopied(path) || (entry.mode & constants.S_IFMT) !== constants.S_IFREG) continue
      try {
        if (tooLarge.has(path)) throw new Error(`the folder exceeds ${maxFilesBytes / 2 ** 20} MiB`)
        const version = this.#versionOf(path, entry)
        const last = base.get(path)
        const isAsBase =
          last !== undefined &&
          last !== version &&
          last === versionOf({ data: this.#bytesOf(path), mode: entry.mode })
        entries.set(path, { ...entry, version: isAsBase ? last : version })
      } catch (error: unknown) {
        skipped.push(`${this.fileOf(path)}: ${reasonOf(error)}`)
      }
    }
    this.#known.keepOnly(entries)
    return { entries, skipped }
  }

  contentOf(path: string): Uint8Array {
    const data = this.#bytesOf(path)
    return this.#inside === undefined ? data : contentAt(this.#inside + path, data)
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
    content: GuestFile | 'folder' | 'none',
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
      const isKept = this.#written.get(path) !== old?.version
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
      if (!isAppended) place(folder, basename(path), asPrivateAs(content, now), remove)
      if (!isAppended || !isKept) this.#written.set(path, versionOf(content))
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
      place(folder, basename(path), content, () => {
        if (stampOf(lstatSync(file)) !== stampOf(before)) throw new Error('it changed meanwhile')
      })
    })
  }

  /** Stores a version of a file that does not take its place in the lab, and returns where. */
  setAside(path: string, content: GuestFile, isRejected: boolean = false): string {
    return this.#asOwner(() => {
      const aside = this.#asideOf(path, content.data.length, isRejected)
      using folder = this.#open(dirname(aside), true) as TreeFolder
      const original = ignoring(['ENOENT', 'ENOTDIR', 'ELOOP', 'EACCES'], () => lstatSync(this.fileOf(path)))
      place(folder, basename(path), asPrivateAs(content, original ?? undefined), () => undefined)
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
    const info = lstatSync(this.fileOf(path), { throwIfNoEntry: false })
    return info !== undefined && info.mtimeMs % 1_000 === 0
  }

  #bytesOf(path: string): Uint8Array {
    return this.#withFile(path, constants.O_RDONLY, (fd) => readFileSync(fd))
  }

  #versionOf(path: string, { stamp, mode }: Entry): string {
    const known = this.#known.get(path, stamp)
    if (known !== undefined) return known
    const readMs = performance.now()
    const version = versionOf({ data: this.contentOf(path), mode })
    this.#known.set(path, stamp, version, readMs)
    return version
  }

  /** Extends a file that only grew, so that a program which has it open, such as `tail -f`, reads the rest. */
  #append(path: string, { data, mode, modified }: GuestFile, old: Stats): boolean {
    const isPlain = old.isFile() && old.nlink === 1 && (old.mode & 0o7300) === ((mode & 0o100) | 0o200)
    if (!isPlain || old.size > data.length) return false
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
    return this.#asOwner(() => {
      using folder = this.#open(dirname(this.#source + path), false)
      if (folder === null) throw new Error('its folder is gone')
      const fd = folder.openFile(basename(path), flags)
      try {
        if (!fstatSync(fd).isFile()) throw new Error('it is not a plain file')
        return work(fd)
      } finally {
        closeSync(fd)
      }
    })
  }

  /** Returns the path in the lab for a version that is moved aside. */
  #asideOf(path: string, bytes: number, isRejected: boolean): string {
    const total = this.#asideBytes + Math.max(bytes, minAsideBytes)
    if (total > maxAsideBytes) throw new Error(`${asideFolder} grew by ${maxAsideBytes / 2 ** 20} MiB`)
    this.#asideBytes = total
    return `${isRejected ? rejectedFolder : asideFolder}/${this.#asideName}/${this.#source}${path}`
  }

  /** Opens a folder in the lab, after creating it if `creates`; null: it does not exist. Throws for a link. */
  #open(path: string, creates: boolean): TreeFolder | null {
    // A lab that was moved must not look like an empty one.
    using lab = TreeFolder.root(this.#lab)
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

function stampOf({ ino, mode, size, mtimeMs, ctimeMs }: Stats): string {
  return [ino, mode, size, mtimeMs, ctimeMs].join(' ')
}

function timeOf(modified: number): number {
  return Math.min(Math.max(0, modified), Math.floor(Date.now() / 1_000))
}

/** A machine gets all files with the mode 644 or 755, so its version must not open a private file of the user. */
function asPrivateAs(file: GuestFile, original: Stats | undefined): GuestFile {
  const isPrivate = original?.isFile() === true && (original.mode & 0o004) === 0
  return isPrivate ? { ...file, mode: file.mode & 0o700 } : file
}

/** Writes a file, and calls `remove` for its former version. A full disk leaves that version in its place. */
function place(
  folder: TreeFolder,
  name: string,
  { data, mode, modified }: GuestFile,
  remove: () => void
): void {
  const temporary = folder.pathOf(`${ownPrefix}${randomBytes(6).toString('hex')}`)
  try {
    writeFileSync(temporary, data, { flag: 'wx', mode: (mode & 0o777 & ~0o022) | 0o600 })
    lutimesSync(temporary, timeOf(modified), timeOf(modified))
    remove()
    renameSync(temporary, folder.pathOf(name))
  } finally {
    ignoring(['ENOENT'], () => unlinkSync(temporary))
  }
}
