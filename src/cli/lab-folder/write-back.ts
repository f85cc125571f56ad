/**
 * Merges the files of a shared folder into the folder of its lab. They come from a guest, so this creates only plain files
 * and folders, follows no link, and moves aside what it replaces or removes.
 */
import { createHash, randomBytes } from 'node:crypto'
import {
  lstatSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  utimesSync,
  writeFileSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import type { EntityFile } from '#core/spec/spec.ts'
import { asideFolder } from '#topology/import/startup/lab-paths.ts'

export interface GuestFile {
  readonly data: Uint8Array
  readonly mode: number
  /** Seconds since 1970. */
  readonly modified: number
}

/** A shared folder in a machine. Its paths are normalised, and begin with `/`. */
export interface FolderState {
  /** Its path in the lab's folder. */
  readonly source: string
  /** The files with which it began. */
  readonly first: readonly EntityFile[]
  readonly files: ReadonlyMap<string, GuestFile>
}

export interface Merged {
  /** Paths of the files that were written or removed. */
  readonly changed: readonly string[]
  /** Files that stay as they are, because they are newer or not plain, with the place of the machine's version. */
  readonly conflicts: readonly { readonly file: string; readonly aside: string }[]
}

export function hashOf({ data, stored }: Pick<EntityFile, 'data' | 'stored'>): string {
  return stored?.hash ?? createHash('sha256').update(data).digest('hex')
}

/** Writes the files that machines changed. As in a mounted folder, the later change stays. Throws the system's errors. */
export function mergeFolder(lab: string, { source, first, files }: FolderState): Merged {
  const firstHashes = new Map(first.map((file) => [file.path, hashOf(file)]))
  const own = `${new Date().toISOString().replaceAll(':', '')}-${randomBytes(2).toString('hex')}`
  const asideOf = (path: string): string => withFolders(lab, `${asideFolder}/${own}/${source}${path}`)
  const changed: string[] = []
  const conflicts: Merged['conflicts'][number][] = []
  asOwnerOf(lab, () => {
    for (const [path, hash] of firstHashes) {
      const file = join(lab, source, path)
      if (files.has(path) || !hasContent(file, inspect(lab, source + path), hash)) continue
      renameSync(file, asideOf(path))
      changed.push(file)
    }
    for (const [path, content] of files) {
      const [file, hash, local] = [join(lab, source, path), hashOf(content), inspect(lab, source + path)]
      if (hash === firstHashes.get(path) || hasContent(file, local, hash)) continue
      const isNewer = (info: Stats): boolean =>
        Math.floor(info.mtimeMs / 1_000) > content.modified && !hasContent(file, info, firstHashes.get(path))
      if (local === 'blocked' || (local !== 'missing' && isNewer(local))) {
        place(asideOf(path), content, null)
        conflicts.push({ file, aside: asideOf(path) })
        continue
      }
      place(withFolders(lab, source + path), content, local === 'missing' ? null : asideOf(path))
      changed.push(file)
    }
  })
  return { changed, conflicts }
}

/** A plain file, or why there is none. `blocked`: the path is or crosses a link or another kind of file. */
type Local = Stats | 'missing' | 'blocked'

function inspect(lab: string, path: string): Local {
  const steps = path.split('/')
  for (let count = 1; ; count++) {
    const info = lstatSync(join(lab, ...steps.slice(0, count)), { throwIfNoEntry: false })
    if (info === undefined) return 'missing'
    if (count === steps.length) return info.isFile() ? info : 'blocked'
    if (!info.isDirectory()) return 'blocked'
  }
}

function hasContent(file: string, local: Local, hash: string | undefined): boolean {
  return typeof local === 'object' && hashOf({ data: readFileSync(file) }) === hash
}

/** Creates the folders above a path in the lab, and returns the whole path. */
function withFolders(lab: string, path: string): string {
  let folder = lab
  for (const step of path.split('/').slice(0, -1)) {
    folder = join(folder, step)
    const info = lstatSync(folder, { throwIfNoEntry: false })
    if (info === undefined) mkdirSync(folder)
    else if (!info.isDirectory()) throw new Error(`${folder} is not a folder`)
  }
  return join(lab, path)
}

/** Writes a file, and moves its former version to `aside`. A full disk leaves that version in its place. */
function place(file: string, { data, mode, modified }: GuestFile, aside: string | null): void {
  const temporary = join(dirname(file), `.violin-${randomBytes(6).toString('hex')}`)
  try {
    writeFileSync(temporary, data, { flag: 'wx', mode: (mode & 0o777 & ~0o022) | 0o600 })
    const time = Math.min(Math.max(0, modified), Date.now() / 1_000)
    utimesSync(temporary, time, time)
    if (aside !== null) renameSync(file, aside)
    renameSync(temporary, file)
  } finally {
    rmSync(temporary, { force: true })
  }
}

/** Runs `work` as the owner of a folder if this is root, as under sudo. The ids apply to the whole process, so it must not wait. */
function asOwnerOf(folder: string, work: () => void): void {
  const { uid, gid } = statSync(folder)
  if (process.geteuid?.() !== 0 || uid === 0) return work()
  const [ownGroup, ownGroups] = [process.getegid?.() ?? 0, process.getgroups?.() ?? []]
  try {
    process.setgroups?.([])
    process.setegid?.(gid)
    process.seteuid?.(uid)
    work()
  } finally {
    process.seteuid?.(0)
    process.setegid?.(ownGroup)
    process.setgroups?.(ownGroups)
  }
}
