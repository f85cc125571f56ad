/**
 * Packs updates for apply-updates.sh. A program takes 10 ms to start in a virtual machine, so tar writes all entries to a temporary
 * folder, and one `mv` renames those of each folder.
 */
import { constants } from 'node:fs'
import { posix } from 'node:path'
import { tarEnd, tarHeader, tarPadding } from '#archive/write-tar.ts'
import { quote } from '#core/base/shell.ts'
import { parentOf } from '#core/files/pass-scopes.ts'
import { carriedMode, type Content, isFolderMode, isLinkMode } from './entries.ts'
import type { GuestEntry } from './listing.ts'

export interface Update {
  readonly path: string
  /** Null: the entry is removed. */
  readonly content: Content | null
  /** Only the mode changes, so programs that have the file open keep it. */
  readonly isModeOnly?: boolean
}

/** A shared folder has no owners. */
export type FolderKind = 'volume' | 'bind' | 'shared'

type Owner = Pick<GuestEntry, 'uid' | 'gid'>

const pathsPerCommand = 500
/** Above this number of paths, one sync of the file system is faster than one for each. */
const maxSingleSyncs = 32
const newFolder: Content = { data: new Uint8Array(), mode: constants.S_IFDIR | 0o755, modified: Infinity }

export class UpdateArchive {
  /** The time that each written entry gets. */
  readonly times: Map<string, number> = new Map()
  readonly #listed: ReadonlyMap<string, GuestEntry>
  readonly #kind: FolderKind
  readonly #parts: Uint8Array[] = []
  readonly #paths = new Set<string>()
  /** The paths that must be as they were listed. */
  readonly #checked: string[] = []
  readonly #removed = { files: [] as string[], folders: [] as string[] }
  /** The paths that get each mode. */
  readonly #modes = new Map<number, string[]>()
  /** The new folders, with their names in the archive. */
  readonly #created = new Map<string, Owner & { readonly name: string }>()
  /** The names in the archive that move to each existing folder. */
  readonly #moves = new Map<string, { readonly number: number; readonly names: string[] }>()

  /** `listed` has the entries of the machine, and its top folder at the empty path. */
  constructor(updates: readonly Update[], listed: ReadonlyMap<string, GuestEntry>, kind: FolderKind) {
    this.#listed = listed
    this.#kind = kind
    for (const update of updates) this.#add(update)
  }

  parts(): Uint8Array[] {
    const list = (paths: Iterable<string>): string => Array.from(paths, (path) => `.${path}\0`).join('')
    const expected = this.#checked.flatMap((path) => {
      const entry = this.#listed.get(path)
      return entry === undefined ? [] : `${entry.stamp} .${path}\n`
    })
    const files = {
      paths: list(this.#paths),
      checked: list(this.#checked),
      expected: expected.join(''),
      commands: `${this.#commands().join('\n')}\n`
    }
    const own = Object.entries(files).flatMap(([name, text]) => {
      const data = Buffer.from(text)
      const size = data.length
      return [tarHeader({ kind: 'file', name, target: '', mode: 0o600, size }), data, tarPadding(size)]
    })
    return [...this.#parts, ...own, tarEnd]
  }

  #add({ path, content, isModeOnly = false }: Update): void {
    const present = this.#listed.get(path)
    const wasFolder = present !== undefined && isFolderMode(present.mode)
    const isFolder = content !== null && isFolderMode(content.mode)
    this.#paths.add(path)
    if (content !== null && (isModeOnly || (wasFolder && isFolder))) {
      this.#modes.getOrInsert(carriedMode(content.mode), []).push(path)
      return
    }
    if (content !== null && !this.#provideFolder(parentOf(path))) return
    if (!wasFolder && !this.#created.has(parentOf(path))) this.#checked.push(path)
    if (wasFolder) this.#removed.folders.push(path)
    else if (present !== undefined && (content === null || isFolder)) this.#removed.files.push(path)
    if (content !== null) this.#pack(path, content, wasFolder || isFolder ? undefined : present)
  }

  /** Creates a folder that the machine has deleted. Returns false if a file or a link is in its place. */
  #provideFolder(path: string): boolean {
    if (this.#created.has(path)) return true
    const present = this.#listed.get(path)
    if (present !== undefined) return isFolderMode(present.mode)
    this.#add({ path, content: newFolder })
    return this.#created.has(path)
  }

  /** A file keeps the owner of the one that it replaces, and a new entry gets that of its folder. */
  #pack(path: string, content: Content, replaced: GuestEntry | undefined): void {
    const parent = parentOf(path)
    const created = this.#created.get(parent)
    const ofFolder = this.#kind === 'shared' ? undefined : (created ?? this.#listed.get(parent))
    const { uid = 0, gid = 0 } = replaced ?? ofFolder ?? {}
    const name =
      created === undefined ? this.#moveTo(parent, path) : `${created.name}/${posix.basename(path)}`
    // Programs that compare times must notice two edits within one second.
    const ownTime = Math.min(Math.max(0, content.modified), Math.floor(Date.now() / 1_000))
    const modified = ownTime === replaced?.modified ? ownTime + 1 : ownTime
    this.times.set(path, modified)
    const header = { name, target: '', size: 0, uid, gid, modified, mode: carriedMode(content.mode) }
    const { data, mode } = content
    if (isFolderMode(mode)) {
      this.#created.set(path, { name, uid, gid })
      this.#parts.push(tarHeader({ ...header, kind: 'folder' }))
    } else if (isLinkMode(mode))
      this.#parts.push(tarHeader({ ...header, kind: 'link', target: Buffer.from(data).toString() }))
    else
      this.#parts.push(
        tarHeader({ ...header, kind: 'file', size: data.length }),
        data,
        tarPadding(data.length)
      )
  }

  /** Returns the name in the archive. */
  #moveTo(folder: string, path: string): string {
    const move = this.#moves.getOrInsert(folder, { number: this.#moves.size, names: [] })
    const name = `${move.number}/${posix.basename(path)}`
    move.names.push(name)
    return name
  }

  #commands(): string[] {
    const inFolder = (path: string): string => quote(`.${path}`)
    const moves = [...this.#moves].flatMap(([folder, { names }]) =>
      inGroups(names.map((name) => `"$draft"/${quote(name)}`)).map(
        (group) => `mv -f ${group} ${inFolder(`${folder}/`)}`
      )
    )
    // `chmod` alone would follow a link that has taken the place of a file.
    const modes = [...this.#modes].flatMap(([mode, paths]) =>
      inGroups(paths.map(inFolder)).map(
        (group) => `find ${group} -maxdepth 0 ! -type l -exec chmod ${mode.toString(8)} {} +`
      )
    )
    return [
      ...inGroups(this.#removed.files.map(inFolder)).map((group) => `rm -f ${group}`),
      ...inGroups(this.#removed.folders.map(inFolder)).map((group) => `rmdir ${group}`),
      ...moves,
      ...modes,
      this.#syncCommand()
    ]
  }

  /** A frozen virtual machine may end without a shutdown. An edit that a volume loses in a crash would look like a change. */
  #syncCommand(): string {
    if (this.#kind !== 'volume') return '[ ! -e /violin/env ] || sync'
    if (this.#paths.size > maxSingleSyncs) return 'sync -f .'
    const paths = new Set([...this.#paths].flatMap((path) => [path, parentOf(path)]))
    const words = Array.from(paths, (path) => quote(`.${path}`)).join(' ')
    return `set --; for path in ${words}; do [ -L "$path" ] || set -- "$@" "$path"; done; sync "$@"`
  }
}

function inGroups(words: readonly string[]): string[] {
  const groups = Map.groupBy(words, (_, index) => Math.floor(index / pathsPerCommand))
  return Array.from(groups.values(), (group) => group.join(' '))
}
