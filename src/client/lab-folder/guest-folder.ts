/** Reads and changes a host's copy of a shared folder through one of its machines, which may be hijacked. */
import { constants } from 'node:fs'
import { posix } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import type { Service } from '#api/contract.ts'
import { readTar } from '#archive/tar.ts'
import { bindMark, isInBind, type MachineBind, otherMark } from '#core/files/lab-binds.ts'
import { startedPath } from '#core/routing/config-paths.ts'
import { labMarkPrefix } from '#core/run/shared-folders.ts'
import { maxFilesBytes } from '#core/spec/stored-files.ts'
import { labNotePath, unfilledWord } from '#core/files/mirrored-folders.ts'
import { busyboxFirst, maxLabEntries, ownPrefix } from '#core/files/lab-paths.ts'
import { firstVersionsPath } from '#core/files/kept-binds.ts'
import { withVariables } from '#core/base/shell.ts'
import { readStream } from '#process/read-stream.ts'
import { readShellFile } from '#process/shell-file.ts'
import { runSession } from '../streams/session.ts'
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
import type { Freezes, Place } from './freezes.ts'
import { listOpenFiles, parseOpenFiles } from './open-files.ts'

/** Time for one transfer, and for a machine that sends or accepts nothing. */
export const maxFetchMs = 600_000
const maxSilenceMs = 60_000
/** Limit of a list of entries, and of the paths in one command, bytes. */
const maxListBytes: number = 16 * 2 ** 20
const maxArgumentBytes = 16_000

const enter = `${busyboxFirst}; cd "$1" || exit; shift`
const stampFormat = '%f %s %Y %z'
/** A virtual machine cannot list a folder without these permissions, even as root. */
const listable = 0o500
/** Fails for a copy that its slice is removing, which has no permissions. */
const listFolder = `find . -mindepth 1 -exec stat -c '${stampFormat} %n' {} + \\
  '(' -name .git -o ! -perm -${listable.toString(8)} ')' -prune &&
  : <. && [ $(stat -c %a .) != 0 ]`
const otherLabStatus = 3
/**
 * Takes the lab's mark, the folder's note and the marks of a bind. Fails in a machine that lacks one of these marks, as one does
 * just before `up` restarts it. Prints the rest of the note, and whether the folder is a mount point.
 */
const checkMarks = `lab=$1 note=$2 found= word=; shift 2
for mark; do [ -e "$mark" ] || exit; done
for mark in .${labMarkPrefix}*; do [ ! -e "$mark" ] || found=\${mark#.}; done
[ ! -e "$note" ] || read -r found word <"$note"
[ -z "$found" ] || [ "$found" = "$lab" ] || exit ${otherLabStatus}
[ -e "$note" ] || [ -z "$lab" ] || echo "$lab" >"$note"
echo "$word $(stat -c %d . .. | uniq | wc -l)"`
/** The files that a folder has from the record or from its first start, and the temporary file of an interrupted update. */
const bookkeeping = /^\/\.violin-(?:lab-.+|edits-.+|first|empty|new\d*)$|\/\.violin-folder$/
/** The base that a release before 0.6.0 has stored for any lab's folder. */
const formerBase = /^\/\.violin-[0-9a-f]{8}$/
/** Begins the version of a file of the image in a stored base. Its time follows. */
const imageVersion = 'image'
/** The version of each file in a read-only folder, whose contents do not matter. */
const unreadVersion = 'unread'
const blocked: Entry = { version: null, stamp: '', mode: 0, size: 0, modified: 0 }
const listedEntry = /^(([\da-f]+) (\d+) (-?\d+) \S+ \S+ \S+) \.(\/.*)$/s
/** A `netns` machine sees this owner for ids outside its own, and cannot give a file to it. */
const unmappedOwner = '65534:65534'
const packFiles = 'exec tar -cf - "$@"'
const applyUpdates = withVariables(readShellFile('apply-updates.sh', import.meta.url), {
  own_prefix: ownPrefix,
  stamp_format: stampFormat,
  unmapped_owner: unmappedOwner
})

/** A machine with the folder, and the path of the folder in it. */
export interface Mount extends Place {
  readonly violin: string
  readonly path: string
  /** Absent: it is a shared folder. */
  readonly bind?: MachineBind | undefined
}

export interface GuestState {
  readonly base: Base
  /** The entries of the image in a bound folder. A mount would hide them, so they do not reach the lab's folder. */
  readonly ofImage: Base
  /** `new`: no pass has filled the folder yet. `unknown`: the state of its passes is lost. In both cases, its base is its first files. */
  readonly origin: 'known' | 'new' | 'unknown'
  /** The files of VIOLIN in the folder, in the order for deleting them. */
  readonly bookkeeping: readonly string[]
  readonly isTooLarge: boolean
  readonly entries: Entries
  /** Also those that are no part of the copy. */
  readonly listed: Entries
  /** The contents of all files that differ from the base. */
  readonly contents: ReadonlyMap<string, Uint8Array>
  /** Paths of links, devices, invalid names and `.git`. */
  readonly skipped: readonly string[]
  /** Paths of plain files and folders that are too large or could not be read. */
  readonly unread: readonly string[]
}

export interface Update {
  readonly path: string
  /** That of the entry which it replaces; empty: there is none. */
  readonly stamp: string
  readonly content: { readonly data: Uint8Array; readonly mode: number } | 'folder' | 'none'
}

export interface Reading {
  /** These files are read even if they seem unchanged. */
  readonly fresh?: readonly string[]
  /** No other files are read. They count as unchanged, or as unreadable if the base lacks them. */
  readonly isPartial?: boolean
}

interface Listing {
  readonly listed: Map<string, Entry>
  readonly isMounted: boolean
  /** Its note stands for its mark. */
  readonly isNotedUnfilled: boolean
}

/** All methods throw Error. */
export class GuestFolder {
  readonly #service: Pick<Service, 'session'>
  readonly #freezes: Freezes
  readonly #mount: Mount
  readonly #formerBasePath: string
  readonly #known = new KnownVersions()

  constructor(service: Pick<Service, 'session'>, mount: Mount, formerBasePath: string, freezes: Freezes) {
    this.#freezes = freezes
    this.#service = service
    this.#mount = mount
    this.#formerBasePath = formerBasePath
  }

  /** `first`: the versions with which the copy begins. `stored`: the base of the last pass. */
  async read(first: Base, stored: Base | null, { fresh = [], isPartial }: Reading = {}): Promise<GuestState> {
    this.#known.forget(fresh)
    const listing = await this.#list(first)
    const { listed } = listing
    const history = await this.#findBase(listing, first, stored)
    const { base, ofImage } = history
    const entries = new Map([...listed].filter(([path]) => !isOwnFile(path) && !ofImage.has(path)))
    const isFile = (path: string, { mode }: Entry): boolean =>
      isCopied(path) && (mode & constants.S_IFMT) === constants.S_IFREG
    const files = [...entries].filter((one) => isFile(...one))
    const tooLarge = oversized(entries)
    const wanted = new Set(isPartial === true ? fresh : files.map(([path]) => path))
    const isReadOnly = this.#mount.bind?.isReadOnly === true
    const read = files.filter(([path]) => !isReadOnly && wanted.has(path))
    const assumed = files.filter(([path]) => isReadOnly || !wanted.has(path))
    for (const [path, entry] of assumed)
      entries.set(path, { ...entry, version: isReadOnly ? unreadVersion : (base.get(path) ?? null) })
    const isSame = (path: string, { stamp }: Entry): boolean =>
      base.has(path) && this.#known.get(path, stamp) === base.get(path)
    const readMs = performance.now()
    const contents = await this.#fetch(
      read.flatMap(([path, entry]) => (tooLarge.has(path) || isSame(path, entry) ? [] : path))
    )
    const unread: string[] = []
    for (const [path, entry] of read) {
      const data = contents.get(path)
      const version =
        data === undefined ? this.#known.get(path, entry.stamp) : versionOf({ data, mode: entry.mode })
      if (version === undefined || (data === undefined && version !== base.get(path))) unread.push(path)
      else entries.set(path, { ...entry, version })
      if (data !== undefined) this.#known.set(path, entry.stamp, version as string, readMs)
    }
    this.#known.keepOnly(entries)
    const skipped: string[] = []
    for (const [path, entry] of entries)
      if (entry.version === null && !isFile(path, entry))
        (isFolder(path, entry.mode) ? unread : skipped).push(path)
    for (const path of this.#mount.bind?.others ?? []) entries.set(path, blocked)
    return { ...history, listed, entries, contents, skipped, unread, isTooLarge: tooLarge.size > 0 }
  }

  async #findBase(
    { listed, isMounted, isNotedUnfilled }: Listing,
    first: Base,
    stored: Base | null
  ): Promise<Pick<GuestState, 'base' | 'ofImage' | 'origin' | 'bookkeeping'>> {
    const own = [...listed.keys()].filter(isOwnFile)
    const marks = own.filter((path) => path.startsWith(labMarkPrefix) && first.has(path))
    const formerBases = own.filter((path) => formerBase.test(path))
    const hasFormerBase = listed.has(this.#formerBasePath)
    const hasMark = marks.length > 0 || isNotedUnfilled
    const last = hasFormerBase ? await this.#readVersions(this.#formerBasePath) : hasMark ? null : stored
    const origin = last !== null ? 'known' : hasMark && formerBases.length === 0 ? 'new' : 'unknown'
    const filled =
      last === null && listed.has(firstVersionsPath) ? await this.#readVersions(firstVersionsPath) : null
    // A shared folder that a user has unmounted must not look like one whose files were deleted.
    const isUnmounted = listed.size === 0 && this.#mount.bind === undefined && !isMounted
    const whole = isUnmounted ? new Map<string, string>() : (last ?? filled ?? first)
    const base = new Map([...whole].filter(([, version]) => !version.startsWith(imageVersion)))
    const ofImage = await this.#findImageEntries(listed, last, base, filled)
    const others = own.filter((path) => bookkeeping.test(path) && !marks.includes(path))
    // With the mark but without its former base, the folder would count as new.
    return { base, ofImage, origin, bookkeeping: [...marks, ...formerBases, ...others] }
  }

  /** Deletes the files of VIOLIN. The folder then counts as filled. */
  async settle({
    bookkeeping,
    listed,
    origin
  }: Pick<GuestState, 'bookkeeping' | 'listed' | 'origin'>): Promise<void> {
    const updates = bookkeeping.map((path): Update => ({
      path,
      stamp: listed.get(path)?.stamp ?? '',
      content: 'none'
    }))
    if (updates.length > 0 && (await this.update(updates)).size < updates.length)
      throw new Error(`${this.#mount.entity} cannot write to ${this.#mount.path}`)
    const hasOnlyNote = origin === 'new' && !bookkeeping.some((path) => path.startsWith(labMarkPrefix))
    if (hasOnlyNote) await this.#run('rm "$1"', [labNotePath(this.#mount.path)], readText)
  }

  /** Deletes only the mark, without a list of the folder. Returns whether it was new. */
  async removeMark(first: Base): Promise<boolean> {
    const [, status] = await this.#run('rm ".$1"', [labMarkOf(first)], readText)
    return status === 0
  }

  /** A folder in a bind store can be older than the machine's last start. */
  async #fillTime(listed: Entries): Promise<number> {
    const first = listed.get(firstVersionsPath)
    if (first !== undefined) return first.modified
    const [started] = await this.#run('stat -c %Y "$1"', [startedPath], readText)
    if (started === '') throw new Error(`${this.#mount.entity} has not started`)
    return Number(started)
  }

  /** The first pass finds them by their age, and by the list of a bind store. Later, they count until they change. */
  async #findImageEntries(
    listed: Entries,
    stored: Base | null,
    first: Base,
    filled: Base | null
  ): Promise<Base> {
    if (this.#mount.bind === undefined || this.#mount.bind.isReadOnly) return new Map()
    const filledAt = stored === null ? await this.#fillTime(listed) : -Infinity
    const found = [...listed].filter(([path, { modified, mode }]) =>
      stored === null
        ? !first.has(path) &&
          !isOwnFile(path) &&
          modified < filledAt &&
          ((mode & constants.S_IFMT) !== constants.S_IFREG || filled?.has(path) !== false)
        : stored.get(path) === imageVersion + modified
    )
    return new Map(found.map(([path, { modified }]) => [path, imageVersion + modified]))
  }

  /** Returns those files that programs of this machine have open for writing. */
  async findOpenFiles(paths: readonly string[]): Promise<string[]> {
    const input = Readable.from([Buffer.from(paths.map((path) => `.${path}\n`).join(''))])
    const [output] = await this.#run(listOpenFiles, [], readText, input)
    const open = parseOpenFiles(output)
    if (open === null) throw new Error(`${this.#mount.entity} cannot list its open files`)
    return open
  }

  /** Makes updates in their order, and returns those that succeeded. */
  async update(updates: Iterable<Update>): Promise<Set<string>> {
    const paths: string[] = []
    function* input(): Generator<Uint8Array> {
      for (const { path, stamp, content } of updates) {
        paths.push(path)
        const isFile = typeof content === 'object'
        const what = isFile
          ? `file ${(content.mode & 0o777).toString(8)} ${content.data.length}`
          : `${content} 0 0`
        yield Buffer.from(`${what} ${stamp}\n.${path}\n`)
        if (isFile) yield content.data
      }
    }
    const args = this.#mount.bind === undefined ? [] : ['owners']
    const [output] = await this.#run(
      applyUpdates,
      args,
      readText,
      Readable.from(input(), { highWaterMark: 1 })
    )
    return new Set(output.split('\n').flatMap((line) => (line === '' ? [] : (paths[Number(line)] ?? []))))
  }

  async #list(first: Base): Promise<Listing> {
    const { bind, entity, path: folder } = this.#mount
    const marks =
      bind === undefined ? [] : [bindMark(bind), ...bind.others.map((one) => otherMark(bind.path + one))]
    const args = [labMarkOf(first), labNotePath(folder), ...marks]
    const [output, status] = await this.#run(`${checkMarks}; ${listFolder}`, args, readText)
    // After a lab has replaced another one, a machine of that one runs for a moment.
    if (status === otherLabStatus) throw new Error(`${entity} has the files of another lab`)
    // An incomplete list would look like deleted files.
    if (status !== 0) throw new Error(`${entity} cannot list ${folder}`)
    const [word, devices] = output.slice(0, output.indexOf('\n')).split(' ')
    const entries = new Map<string, Entry>()
    for (const line of output.split('\n')) {
      const [, stamp = '', type = '', size, modified, path] = listedEntry.exec(line) ?? []
      if (path === undefined || (bind !== undefined && !isInBind(bind, bind.path + path))) continue
      const mode = Number.parseInt(type, 16)
      const version = isFolder(path, mode) && (mode & listable) === listable ? folderVersion : null
      entries.set(path, { version, stamp, mode, size: Number(size), modified: Number(modified) })
      if (entries.size > maxLabEntries) throw new Error(`it has more than ${maxLabEntries} files`)
    }
    return { listed: entries, isMounted: devices === '2', isNotedUnfilled: word === unfilledWord }
  }

  async #readVersions(file: string): Promise<Base> {
    const [text] = await this.#run('cat "$1"', [`.${file}`], readText)
    const lines = text.split('\n', 2 * maxLabEntries).map((line) => /^(\w+) (.*)$/s.exec(line) ?? [])
    const base = new Map(lines.map(([, version = '', path = '']) => [path, version]))
    base.delete('')
    return base
  }

  /** Returns the contents of those files that the machine can read. */
  async #fetch(paths: readonly string[]): Promise<Map<string, Uint8Array>> {
    const contents = new Map<string, Uint8Array>()
    let argumentBytes = 0
    let bytes = 0
    const batches = Map.groupBy(paths, (path) =>
      Math.floor((argumentBytes += Buffer.byteLength(path) + 4) / maxArgumentBytes)
    )
    for (const batch of batches.values()) {
      const wanted = new Set(batch)
      const readArchive = async (archive: AsyncIterable<Uint8Array>): Promise<void> => {
        for await (const { kind, name, target, size, body } of readTar(archive)) {
          const path = posix.join('/', name)
          const linked = kind === 'hard-link' ? contents.get(posix.join('/', target)) : undefined
          bytes += linked?.length ?? size
          if (bytes > maxFilesBytes) throw new Error(`it has more than ${maxFilesBytes / 2 ** 20} MiB`)
          if (!wanted.delete(path)) continue
          if (kind === 'file' || linked !== undefined) contents.set(path, linked ?? (await buffer(body)))
        }
      }
      await this.#run(
        packFiles,
        batch.map((path) => `.${path}`),
        readArchive
      )
    }
    return contents
  }

  /** Runs a script in the folder, and returns what `read` makes of its output, and its status. */
  async #run<T>(
    script: string,
    args: readonly string[],
    read: (output: AsyncIterable<Uint8Array>) => Promise<T>,
    input: Readable | null = null
  ): Promise<[T, number]> {
    const { violin, entity, host, path } = this.#mount
    const output = new PassThrough()
    const ended = new AbortController()
    const timers = [maxSilenceMs, maxFetchMs].map((ms) => setTimeout(() => ended.abort(), ms))
    const argv = ['sh', '-c', `${enter}; ${script}`, 'sh', path, ...args]
    const freezeId = this.#freezes.idOf(entity)
    const request = { violin, entity, host, argv, ...(freezeId !== undefined && { freezeId }) }
    const streams = { input, output, signal: ended.signal, onTransfer: () => void timers[0]?.refresh() }
    const session = runSession(this.#service, request, streams)
    try {
      return await Promise.all([read(output), session.finally(() => output.end())])
    } finally {
      for (const timer of timers) clearTimeout(timer)
      ended.abort()
    }
  }
}

function labMarkOf(first: Base): string {
  return [...first.keys()].find((path) => path.startsWith(labMarkPrefix)) ?? ''
}

function isFolder(path: string, mode: number): boolean {
  return isCopied(path) && (mode & constants.S_IFMT) === constants.S_IFDIR
}

async function readText(output: AsyncIterable<Uint8Array>): Promise<string> {
  const bytes = await readStream(output, maxListBytes, () => new Error('its list of files is too long'))
  return bytes.toString()
}
