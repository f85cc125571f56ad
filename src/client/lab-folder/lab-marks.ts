/** Finds the base of a lab's folder in a machine. Marks among its files say whether it is new (core/files/mirrored-folders.ts). */
import { constants } from 'node:fs'
import { fromShortVersion } from '#core/files/file-versions.ts'
import { firstVersionsPath } from '#core/files/kept-binds.ts'
import { bindMarksOf } from '#core/files/lab-binds.ts'
import { labNotePath, unfilledWord } from '#core/files/mirrored-folders.ts'
import { startedPath } from '#core/routing/config-paths.ts'
import { labMarkPrefix } from '#core/run/shared-folders.ts'
import { maxArchiveEntries } from '#core/spec/stored-files.ts'
import type { History, Mount } from './contract.ts'
import { type Base, type Entries, isOwnFile } from './entries.ts'
import type { GuestShell } from './guest-shell.ts'

export const otherLabStatus = 3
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
/** The files that a folder has from the record or from its first start, and the temporary entry of an interrupted update. */
const bookkeeping = /^\/\.violin-(?:lab-.+|edits-.+|first|empty|new\d*)$|\/\.violin-folder$/
/** The base that a release before 0.6.0 has stored for any lab's folder. */
const formerBase = /^\/\.violin-[0-9a-f]{8}$/
/** Begins the version of a file of the image in a stored base. Its time follows. */
const imageVersion = 'image'

export function isImageVersion(version: string): boolean {
  return version.startsWith(imageVersion)
}

/** All methods throw Error. */
export class LabMarks {
  readonly #shell: GuestShell
  readonly #mount: Mount
  readonly #formerBasePath: string

  constructor(shell: GuestShell, mount: Mount, formerBasePath: string) {
    this.#shell = shell
    this.#mount = mount
    this.#formerBasePath = formerBasePath
  }

  /** Returns the script that precedes a list, with its arguments. It prints one line for {@link findBase}. */
  check(first: Base): [string, string[]] {
    const { bind, path } = this.#mount
    const marks =
      bind === undefined
        ? []
        : bindMarksOf(
            bind,
            bind.others.map((one) => bind.path + one)
          )
    return [checkMarks, [labMarkOf(first), labNotePath(path), ...marks]]
  }

  async findBase(line: string, listed: Entries, first: Base, stored: Base | null): Promise<History> {
    const [word, devices] = line.split(' ')
    const own = [...listed.keys()].filter(isOwnFile)
    const marks = own.filter((path) => path.startsWith(labMarkPrefix) && first.has(path))
    const formerBases = own.filter((path) => formerBase.test(path))
    const hasFormerBase = listed.has(this.#formerBasePath)
    // The note of a read-only folder stands for its mark.
    const hasMark = marks.length > 0 || word === unfilledWord
    const last = hasFormerBase ? await this.#readVersions(this.#formerBasePath) : hasMark ? null : stored
    const origin = last !== null ? 'known' : hasMark && formerBases.length === 0 ? 'new' : 'unknown'
    const filled =
      last === null && listed.has(firstVersionsPath) ? await this.#readVersions(firstVersionsPath) : null
    // A shared folder that a user has unmounted must not look like one whose files were deleted.
    const isUnmounted = listed.size === 0 && this.#mount.bind === undefined && devices !== '2'
    const whole = isUnmounted ? new Map<string, string>() : (last ?? filled ?? first)
    const base = new Map([...whole].filter(([, version]) => !isImageVersion(version)))
    const ofImage = await this.#findImageEntries(listed, last, base, filled)
    const others = own.filter((path) => bookkeeping.test(path) && !marks.includes(path))
    // With the mark but without its former base, the folder would count as new.
    return { base, ofImage, origin, bookkeeping: [...marks, ...formerBases, ...others] }
  }

  /** Follows the removal of the marks. */
  async removeNote({ origin, bookkeeping }: Pick<History, 'origin' | 'bookkeeping'>): Promise<void> {
    const hasOnlyNote = origin === 'new' && !bookkeeping.some((path) => path.startsWith(labMarkPrefix))
    if (hasOnlyNote) await this.#shell.text('rm "$1"', [labNotePath(this.#mount.path)])
  }

  /** Deletes only the mark, without a list of the folder. Returns whether it was new. */
  async removeMark(first: Base): Promise<boolean> {
    const [, status] = await this.#shell.text('rm ".$1"', [labMarkOf(first)])
    return status === 0
  }

  /** A folder in a bind store can be older than the machine's last start. */
  async #fillTime(listed: Entries): Promise<number> {
    const first = listed.get(firstVersionsPath)
    if (first !== undefined) return first.modified
    const [started] = await this.#shell.text('stat -c %Y "$1"', [startedPath])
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

  async #readVersions(file: string): Promise<Base> {
    const [text] = await this.#shell.text('cat "$1"', [`.${file}`])
    const lines = text.split('\n', maxArchiveEntries).map((line) => /^(\w+) (.*)$/s.exec(line) ?? [])
    const base = new Map(lines.map(([, version = '', path = '']) => [path, fromShortVersion(version)]))
    base.delete('')
    return base
  }
}

function labMarkOf(first: Base): string {
  return [...first.keys()].find((path) => path.startsWith(labMarkPrefix)) ?? ''
}
