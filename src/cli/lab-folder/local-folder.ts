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
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  type Stats,
  statSync,
  utimesSync,
  writeFileSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import { reasonOf } from '#core/base/errors.ts'
import { maxFilesBytes } from '#core/spec/stored-files.ts'
import { asideFolder, maxLabEntries, ownPrefix } from '#topology/import/startup/lab-paths.ts'
import {
  type Entries,
  type Entry,
  folderVersion,
  isCopied,
  isOwnFile,
  KnownVersions,
  oversized,
  versionOf
} from './entries.ts'

export interface GuestFile {
  readonly data: Uint8Array
  readonly mode: number
  /** Seconds since 1970. */
  readonly modified: number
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
  readonly #owner: Pick<Stats, 'uid' | 'gid'>
  readonly #known = new KnownVersions()
  /** The versions that came from machines. A machine replaces these without a trace, as in a mounted folder. */
  readonly #written = new Map<string, string>()
  #asideName = ''
  #asideBytes = 0

  constructor(lab: string, source: string) {
    this.#lab = lab
    this.#source = source
    this.#owner = statSync(lab)
  }

  fileOf(path: string): string {
    return join(this.#lab, this.#source, path)
  }

  /** Begins a pass. Returns the entries, and the reasons for those that are not copied. */
  read(): { readonly entries: Entries; readonly skipped: readonly string[] } {
    this.#asideName = `${new Date().toISOString().replaceAll(':', '')}-${randomBytes(2).toString('hex')}`
    const entries = new Map<string, Entry>()
    const skipped: string[] = []
    const namesIn = (folder: string): string[] | null => {
      try {
        // This also fails without the permission to search the folder.
        return readdirSync(`${this.fileOf(folder)}/.`)
      } catch (error: unknown) {
        if (folder === '') throw error
        skipped.push(`${this.fileOf(folder)}: ${reasonOf(error)}`)
        return null
      }
    }
    const walk = (folder: string, names: readonly string[] | null): void => {
      for (const name of names ?? []) {
        const path = `${folder}/${name}`
        const info = isOwnFile(path) ? undefined : lstatSync(this.fileOf(path), { throwIfNoEntry: false })
        if (info === undefined) continue
        const below = info.isDirectory() && isCopied(path) ? namesIn(path) : null
        const { mode, size, mtimeMs } = info
        entries.set(path, {
          version: below === null ? null : folderVersion,
          stamp: stampOf(info),
          mode,
          size,
          modified: Math.floor(mtimeMs / 1_000)
        })
        if (entries.size > maxLabEntries) throw new Error(`it has more than ${maxLabEntries} files`)
        walk(path, below)
      }
    }
    this.#asOwner(() => {
      if (this.#hasFolders(`${this.#source}/`, false)) walk('', namesIn(''))
    })
    const tooLarge = oversized(entries)
    for (const [path, entry] of entries) {
      if (!isCopied(path) || (entry.mode & constants.S_IFMT) !== constants.S_IFREG) continue
      try {
        if (tooLarge.has(path)) throw new Error(`the folder exceeds ${maxFilesBytes / 2 ** 20} MiB`)
        entries.set(path, { ...entry, version: this.#versionOf(path, entry) })
      } catch (error: unknown) {
        skipped.push(`${this.fileOf(path)}: ${reasonOf(error)}`)
      }
    }
    this.#known.keepOnly(entries)
    return { entries, skipped }
  }

  contentOf(path: string): Uint8Array {
    return this.#withFile(path, constants.O_RDONLY, (fd) => readFileSync(fd))
  }

  /** Replaces the entry `old` of {@link read}. `isConflict`: the machine has not seen that version. */
  write(
    path: string,
    content: GuestFile | 'folder' | 'none',
    old: Entry | undefined,
    isConflict: boolean
  ): void {
    const [file, below] = [this.fileOf(path), this.#source + path]
    this.#asOwner(() => {
      this.#hasFolders(below, content !== 'none')
      const now = lstatSync(file, { throwIfNoEntry: false })
      const isFolder = now?.isDirectory() === true
      if (isFolder && content === 'folder') return
      if (!isFolder && (now === undefined ? undefined : stampOf(now)) !== old?.stamp)
        throw new Error('it changed meanwhile')
      const isKept = isConflict || this.#written.get(path) !== old?.version
      const remove = (): void => {
        if (isFolder) rmdirSync(file)
        else if (now !== undefined && isKept) renameSync(file, this.#asideOf(path, now.size))
        else if (typeof content === 'string') rmSync(file, { force: true })
      }
      if (typeof content === 'string') remove()
      else if (now === undefined || !this.#append(path, content, now)) place(file, content, remove)
      else if (isKept) return
      if (content === 'folder') mkdirSync(file)
      if (typeof content === 'string') this.#written.delete(path)
      else this.#written.set(path, versionOf(content))
    })
  }

  /** Stores a machine's version of a file that stays as it is, and returns its place. */
  setAside(path: string, content: GuestFile): string {
    return this.#asOwner(() => {
      const aside = this.#asideOf(path, content.data.length)
      place(aside, content, () => undefined)
      return aside
    })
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
      // If the pass ends here, the next one must not take this version for a later change of the user.
      futimesSync(fd, timeOf(modified), timeOf(modified))
      return true
    })
  }

  #withFile<T>(path: string, flags: number, work: (fd: number) => T): T {
    return this.#asOwner(() => {
      const fd = openSync(this.fileOf(path), flags | constants.O_NOFOLLOW | constants.O_NONBLOCK)
      try {
        if (!fstatSync(fd).isFile()) throw new Error('it is not a plain file')
        return work(fd)
      } finally {
        closeSync(fd)
      }
    })
  }

  #asideOf(path: string, bytes: number): string {
    const total = this.#asideBytes + Math.max(bytes, minAsideBytes)
    if (total > maxAsideBytes) throw new Error(`${asideFolder} grew by ${maxAsideBytes / 2 ** 20} MiB`)
    this.#asideBytes = total
    const aside = `${asideFolder}/${this.#asideName}/${this.#source}${path}`
    this.#hasFolders(aside, true)
    return join(this.#lab, aside)
  }

  /** Returns whether the folders above a path in the lab exist, after creating them if `creates`. Throws for a link. */
  #hasFolders(path: string, creates: boolean): boolean {
    // A lab that was moved must not look like an empty one.
    statSync(this.#lab)
    let folder = this.#lab
    for (const step of path.split('/').slice(0, -1)) {
      folder = join(folder, step)
      const info = lstatSync(folder, { throwIfNoEntry: false })
      if (info === undefined && !creates) return false
      if (info === undefined) mkdirSync(folder)
      else if (!info.isDirectory()) throw new Error(`${folder} is not a folder`)
    }
    return true
  }

  /** The ids apply to the whole process, so `work` must not wait. */
  #asOwner<T>(work: () => T): T {
    const { uid, gid } = this.#owner
    if (process.geteuid?.() !== 0 || uid === 0) return work()
    const [ownGroup, ownGroups] = [process.getegid?.() ?? 0, process.getgroups?.() ?? []]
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
  return Math.min(Math.max(0, modified), Date.now() / 1_000)
}

/** Writes a file, and calls `remove` for its former version. A full disk leaves that version in its place. */
function place(file: string, { data, mode, modified }: GuestFile, remove: () => void): void {
  const temporary = join(dirname(file), `${ownPrefix}${randomBytes(6).toString('hex')}`)
  try {
    writeFileSync(temporary, data, { flag: 'wx', mode: (mode & 0o777 & ~0o022) | 0o600 })
    utimesSync(temporary, timeOf(modified), timeOf(modified))
    remove()
    renameSync(temporary, file)
  } finally {
    rmSync(temporary, { force: true })
  }
}
