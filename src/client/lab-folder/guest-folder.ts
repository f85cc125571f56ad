/** Reads and changes a host's copy of a folder through one of its machines, which may be hijacked. */
import { posix } from 'node:path'
import { buffer } from 'node:stream/consumers'
import type { Service } from '#api/contract.ts'
import { readTar } from '#archive/tar.ts'
import { isFolderVersion, isSameContent, withMode } from '#core/files/file-versions.ts'
import { isInBind } from '#core/files/lab-binds.ts'
import { ownPrefix } from '#core/files/lab-paths.ts'
import { lastPassFile, mirrorMount, originOf } from '#core/files/mirrored-volumes.ts'
import { parentOf, type Scope } from '#core/files/pass-scopes.ts'
import { maxArchiveEntries, maxFilesBytes } from '#core/spec/stored-files.ts'
import { volumeData } from '#core/spec/volumes.ts'
import { readShellFile } from '#process/shell-file.ts'
import type { History, Mount } from './contract.ts'
import type { CopyState } from './copy-state.ts'
import {
  type Base,
  carriedMode,
  type Entries,
  type Entry,
  folderVersionOf,
  hasContent,
  isCopied,
  isFolderMode,
  isLinkMode,
  isOwnFile,
  oversized,
  versionOf
} from './entries.ts'
import type { Freezes } from './freezes.ts'
import { GuestShell } from './guest-shell.ts'
import { KnownVersions } from './known-versions.ts'
import { LabMarks, otherLabStatus } from './lab-marks.ts'
import { type Formats, formatsOf, type GuestEntry, listable, listScript, parseEntries } from './listing.ts'
import { listOpenFiles, parseOpenFiles } from './open-files.ts'
import { type FolderKind, type Update, UpdateArchive } from './update-archive.ts'

/** Limit of the paths for one tar, bytes. Linux accepts at least 128 KiB of arguments. */
const maxArgumentBytes = 100_000
/** The version of each file in a read-only folder of a lab, whose contents do not matter. */
const unreadVersion = 'unread'
/** A write gives a file a later time than this many seconds ago. */
const pastSeconds = 3
const blocked: Entry = { version: null, stamp: '', mode: 0, size: 0, modified: 0 }
const packFiles = `exec xargs -0 -s ${maxArgumentBytes + 16_000} tar -cf -`
const applyUpdates = readShellFile('apply-updates.sh', import.meta.url)
const lastPass = `../${lastPassFile}`
const printLastPass = `number=; [ ! -e ${lastPass} ] || read -r number <${lastPass} || exit; echo "$number"`
const storeLastPass = `{ [ -z "$2" ] || chmod "$2" .; } && echo "$1" >${lastPass}.new && sync ${lastPass}.new &&
mv ${lastPass}.new ${lastPass} && sync ..`

export interface GuestState extends History {
  readonly isTooLarge: boolean
  readonly entries: Entries
  /** Also those that are no part of the copy, and the top folder at the empty path. */
  readonly listed: ReadonlyMap<string, GuestEntry>
  /** The contents of all files that differ from the base. */
  readonly contents: ReadonlyMap<string, Uint8Array>
  /** Paths of devices, invalid names and `.git`. */
  readonly skipped: readonly string[]
  /** Paths of plain files and folders that are too large or could not be read. */
  readonly unread: readonly string[]
}

export interface Reading {
  /** These files are read even if they seem unchanged. */
  readonly fresh?: readonly string[]
  /** No other files are read. They count as unchanged, or as unreadable if the base lacks them. */
  readonly isPartial?: boolean
  readonly scope?: Scope | null
}

/** All methods throw Error. */
export class GuestFolder {
  readonly marks: LabMarks
  readonly #shell: GuestShell
  readonly #mount: Mount
  readonly #kind: FolderKind
  readonly #formats: Formats
  readonly #known: KnownVersions

  constructor(
    service: Pick<Service, 'session'>,
    mount: Mount,
    formerBasePath: string,
    freezes: Freezes,
    known: KnownVersions = new KnownVersions()
  ) {
    const { volume, bind } = mount
    const path = volume === undefined ? mount.path : `${mirrorMount(volume.name)}/${volumeData}`
    this.#shell = new GuestShell(service, { ...mount, path }, freezes)
    this.#mount = mount
    this.#kind = volume !== undefined ? 'volume' : bind === undefined ? 'shared' : 'bind'
    this.#formats = formatsOf(volume !== undefined)
    this.#known = known
    this.marks = new LabMarks(this.#shell, mount, formerBasePath)
  }

  /** `first`: the versions with which the copy begins. `stored`: the state of the last pass. */
  async read(first: Base, stored: CopyState | null, reading: Reading = {}): Promise<GuestState> {
    const { fresh = [], isPartial = false, scope = null } = reading
    this.#known.forget(fresh)
    const { line, top, below } = await this.#list(first, scope)
    const history =
      this.#kind === 'volume'
        ? volumeHistory(line, stored)
        : await this.marks.findBase(line, below, first, stored?.base ?? null)
    const { base, ofImage } = history
    const entries = new Map<string, Entry>(
      [...below].filter(([path]) => !isOwnFile(path) && !ofImage.has(path))
    )
    const isFile = (path: string, { mode }: Entry): boolean => hasContent(mode) && isCopied(path)
    const files = [...entries].filter((one) => isFile(...one))
    const isUnread = this.#kind === 'bind' && this.#mount.bind?.isReadOnly === true
    const wanted = new Set(fresh)
    const changed = new Map<string, Entry>()
    for (const [path, entry] of files) {
      const isAssumed = isUnread || (isPartial && !wanted.has(path))
      const last = isUnread ? unreadVersion : (base.get(path) ?? null)
      const known = isAssumed ? last : this.#known.get(path, entry.stamp)
      if (!isSameContent(known, last)) changed.set(path, entry)
      else if (last === null || isFolderVersion(last) || isLinkMode(entry.mode))
        entries.set(path, { ...entry, version: last })
      else entries.set(path, { ...entry, version: withMode(last, carriedMode(entry.mode)) })
    }
    // The other files arrive in the next passes.
    const tooLarge = oversized(changed)
    const readMs = performance.now()
    const contents = await this.#fetch(new Map([...changed].filter(([path]) => !tooLarge.has(path))))
    const unread: string[] = []
    for (const [path, entry] of changed) {
      const data = contents.get(path)
      if (data === undefined) {
        unread.push(path)
        continue
      }
      const version = versionOf({ data, mode: entry.mode })
      entries.set(path, { ...entry, version })
      this.#known.set(path, entry, version, readMs)
    }
    if (scope === null) this.#known.keepOnly(entries)
    const skipped: string[] = []
    for (const [path, entry] of entries)
      if (entry.version === null && !isFile(path, entry))
        (isCopied(path) && isFolderMode(entry.mode) ? unread : skipped).push(path)
    for (const path of this.#mount.bind?.others ?? []) entries.set(path, blocked)
    const listed = below.set('', top)
    return { ...history, listed, entries, contents, skipped, unread, isTooLarge: tooLarge.size > 0 }
  }

  /** Deletes the files of VIOLIN in a folder of a lab. The folder then counts as filled. */
  async settle(state: Pick<GuestState, 'bookkeeping' | 'listed' | 'origin'>): Promise<void> {
    const updates = state.bookkeeping.map((path) => ({ path, content: null }))
    if (updates.length > 0 && (await this.update(updates, new Map(state.listed))).size < updates.length)
      throw this.#writeError()
    await this.marks.removeNote(state)
  }

  /** Stores the number of a pass in a volume, which then counts as filled. `mode`: for its top folder. */
  async storeLastPass(number: number, mode: number | undefined): Promise<void> {
    const args = [String(number), mode === undefined ? '' : carriedMode(mode).toString(8)]
    const [, status] = await this.#shell.text(storeLastPass, args)
    if (status !== 0) throw this.#writeError()
  }

  #writeError(): Error {
    return new Error(`${this.#mount.entity} cannot write to ${this.#mount.path}`)
  }

  /** Returns those files that programs of this machine have open for writing. */
  async findOpenFiles(paths: readonly string[]): Promise<string[]> {
    const input = Buffer.from(paths.map((path) => `.${path}\n`).join(''))
    const [output] = await this.#shell.text(listOpenFiles, [], input)
    const open = parseOpenFiles(output)
    if (open === null) throw new Error(`${this.#mount.entity} cannot list its open files`)
    return open
  }

  /** Makes updates, and returns the paths of those that succeeded. A file that differs from `listed` stays. `listed` gets the new entries. */
  async update(
    updates: readonly Update[],
    listed: Map<string, GuestEntry>,
    tries: number = 2
  ): Promise<Set<string>> {
    const archive = new UpdateArchive(updates, listed, this.#kind)
    const { entry, stamp } = this.#formats
    const args = [this.#kind === 'volume' ? '../new' : `${ownPrefix}new`, entry, stamp]
    const pastTime = Date.now() / 1_000 - pastSeconds
    const [output, status] = await this.#shell.text(applyUpdates, args, Buffer.concat(archive.parts()))
    if (status !== 0) return new Set()
    const after = withoutLinked(parseEntries(output))
    const hasChanged = (path: string): boolean => after.get(path)?.stamp !== listed.get(path)?.stamp
    if (!output.startsWith('applied\n')) {
      const gone = updates.filter(({ path, content }) => content === null && !after.has(path))
      const rest = updates.filter(
        ({ path }) => !hasChanged(path) || isFolderMode(listed.get(path)?.mode ?? 0)
      )
      const done = tries > 1 && rest.length > 0 ? await this.update(rest, listed, tries - 1) : []
      return new Set([...gone.map(({ path }) => path), ...done])
    }
    const done = new Set<string>()
    for (const { path, content, isModeOnly = false } of updates) {
      const now = after.get(path)
      if (content === null || now === undefined) {
        if (content === null && now === undefined) done.add(path)
      } else if (isModeOnly) {
        if (carriedMode(now.mode) === carriedMode(content.mode)) done.add(path)
      } else if (
        isFolderMode(content.mode) ? isFolderMode(now.mode) : hasChanged(path) && !isFolderMode(now.mode)
      ) {
        done.add(path)
        const isAsSent = now.modified === archive.times.get(path) && now.size === content.data.length
        if (isAsSent && now.modified < pastTime) this.#known.setFinal(path, now.stamp, versionOf(content))
      }
    }
    for (const { path } of updates) listed.delete(path)
    for (const [path, now] of after) listed.set(path, now)
    return done
  }

  async #list(
    first: Base,
    scope: Scope | null
  ): Promise<{ line: string; top: GuestEntry; below: Map<string, GuestEntry> }> {
    const { bind, entity, path: folder } = this.#mount
    const [check, args] = this.#kind === 'volume' ? [printLastPass, []] : this.marks.check(first)
    const { script, input } = listScript(this.#formats, scope)
    const [output, status] = await this.#shell.text(`${check}; ${script}`, args, input)
    // After a lab has replaced another one, a machine of that one runs for a moment.
    if (status === otherLabStatus) throw new Error(`${entity} has the files of another lab`)
    const below = parseEntries(output)
    const top = below.get('')
    // An incomplete list would look like deleted files. A copy that its slice is removing has no permissions.
    if (status !== 0 || top === undefined || !isFolderMode(top.mode) || (top.mode & 0o777) === 0)
      throw new Error(`${entity} cannot list ${folder}`)
    for (const [path, entry] of below) {
      const isListable = isFolderMode(entry.mode) && (entry.mode & listable) === listable && isCopied(path)
      if (path === '' || (bind !== undefined && !isInBind(bind, bind.path + path))) below.delete(path)
      else if (isListable) below.set(path, { ...entry, version: folderVersionOf(entry.mode) })
    }
    if (below.size > maxArchiveEntries) throw new Error(`it has more than ${maxArchiveEntries} files`)
    return { line: output.slice(0, output.indexOf('\n')), top, below }
  }

  /** Returns the contents of those files and links that the machine can read. */
  async #fetch(entries: Entries): Promise<Map<string, Uint8Array>> {
    const contents = new Map<string, Uint8Array>()
    let argumentBytes = 0
    let bytes = 0
    const batches = Map.groupBy(entries.keys(), (path) =>
      Math.floor((argumentBytes += Buffer.byteLength(path) + 12) / maxArgumentBytes)
    )
    for (const batch of batches.values()) {
      const wanted = new Set(batch)
      const readArchive = async (archive: AsyncIterable<Uint8Array>): Promise<void> => {
        for await (const { kind, name, target, size, body } of readTar(archive)) {
          const path = posix.join('/', name)
          const linked = kind === 'hard-link' ? contents.get(posix.join('/', target)) : undefined
          bytes += linked?.length ?? size + target.length
          if (bytes > maxFilesBytes) throw new Error(`it has more than ${maxFilesBytes / 2 ** 20} MiB`)
          if (!wanted.delete(path)) continue
          // The entry may have changed its type since the list.
          const isLink = isLinkMode(entries.get(path)?.mode ?? 0)
          if (linked !== undefined) contents.set(path, linked)
          else if (kind === 'link' && isLink) contents.set(path, Buffer.from(target))
          else if (kind === 'file' && !isLink) contents.set(path, await buffer(body))
        }
      }
      const input = Buffer.from(batch.map((path) => `.${path}\0`).join(''))
      await this.#shell.run(packFiles, [], readArchive, input)
    }
    return contents
  }
}

/** Omits the entries that `stat` has found through a link that replaces their folder. */
function withoutLinked(entries: Map<string, GuestEntry>): Map<string, GuestEntry> {
  const links = new Set(entries.keys().filter((path) => isLinkMode(entries.get(path)?.mode ?? 0)))
  const isBelowLink = (path: string): boolean =>
    path !== '' && (links.has(parentOf(path)) || isBelowLink(parentOf(path)))
  return new Map(entries.entries().filter(([path]) => !isBelowLink(path)))
}

/** `line`: the content of its file with the last pass. */
function volumeHistory(line: string, stored: CopyState | null): History {
  const number = /^\d{1,15}$/.test(line) ? Number(line) : undefined
  const origin = originOf(number ?? null, stored)
  const base = (origin === 'new' ? undefined : stored?.base) ?? new Map()
  return { base, ofImage: new Map(), origin, bookkeeping: [], lastPass: number }
}
