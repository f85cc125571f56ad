/** The state of one side of a shared folder: the lab's folder, or the copy of a host. Paths begin with `/`. */
import { createHash } from 'node:crypto'
import { hostname } from 'node:os'
import type { EntityFile } from '#core/spec/spec.ts'
import { isEntityPath, maxFilesBytes, parentFolders } from '#core/spec/stored-files.ts'
import { ownPrefix } from '#core/files/lab-paths.ts'

/** The version of every folder. That of a file is the hash of its content, with `x` if it is executable. */
export const folderVersion = 'folder'

/** The versions that both sides had after the last pass. */
export type Base = ReadonlyMap<string, string>

export interface Entry {
  /** Null: it is not copied, and neither is anything below it. */
  readonly version: string | null
  /** Changes with every write. */
  readonly stamp: string
  readonly mode: number
  readonly size: number
  /** Seconds since 1970. */
  readonly modified: number
}

export type Entries = ReadonlyMap<string, Entry>

/** Some file systems count only whole seconds, so a second write within this time can leave a stamp unchanged. */
const settleMs = 1_100

export function hashOf({ data, stored }: Pick<EntityFile, 'data' | 'stored'>): string {
  return stored?.hash ?? createHash('sha256').update(data).digest('hex')
}

export function versionOf(file: Omit<EntityFile, 'path'>): string {
  return `${hashOf(file)}${(file.mode & 0o100) === 0 ? '' : 'x'}`
}

/** Returns the versions with which a copy begins. */
export function baseOf(files: readonly EntityFile[]): Base {
  const folders = files.flatMap(({ path }) => parentFolders(path.slice(1)))
  return new Map([
    ...folders.map((folder) => [`/${folder}`, folderVersion] as const),
    ...files.map((file) => [file.path, versionOf(file)] as const)
  ])
}

export function isFileVersion(version: string | null | undefined): boolean {
  return version != null && version !== folderVersion
}

/** Returns the file in a copy in which releases before 0.6.0 stored its base for a lab's folder. */
export function formerBasePath(lab: string): string {
  return `/${ownPrefix}${createHash('sha256').update(`${hostname()} ${lab}`).digest('hex').slice(0, 8)}`
}

export function isOwnFile(path: string): boolean {
  return path.includes(`/${ownPrefix}`)
}

/** The settings in `.git` can run programs. */
export function isCopied(path: string): boolean {
  return isEntityPath(path) && !isOwnFile(path) && !/\/\.git(?:\/|$)/i.test(path)
}

/** Returns whether a path is, or is below, an entry that is not copied. */
export function isBlocked(entries: Entries, path: string): boolean {
  return [...parentFolders(path.slice(1)), path.slice(1)].some(
    (one) => entries.get(`/${one}`)?.version === null
  )
}

/** Returns the paths of the largest files, without which the others fit the limit of a lab. */
export function oversized(entries: Entries): Set<string> {
  let bytes = 0
  const sorted = [...entries].toSorted(([, a], [, b]) => a.size - b.size)
  return new Set(sorted.flatMap(([path, { size }]) => ((bytes += size) > maxFilesBytes ? path : [])))
}

/** Remembers versions by stamps, so that a pass reads only the files that changed. */
export class KnownVersions {
  readonly #files = new Map<string, { stamp: string; version: string; sinceMs: number; readMs: number }>()

  get(path: string, stamp: string): string | undefined {
    const known = this.#files.get(path)
    return known?.stamp === stamp && known.readMs - known.sinceMs > settleMs ? known.version : undefined
  }

  /** `readMs`: a time of `performance.now` before the file was read. */
  set(path: string, stamp: string, version: string, readMs: number): void {
    const known = this.#files.get(path)
    const sinceMs = known?.stamp === stamp ? known.sinceMs : performance.now()
    this.#files.set(path, { stamp, version, sinceMs, readMs })
  }

  forget(paths: Iterable<string>): void {
    for (const path of paths) this.#files.delete(path)
  }

  keepOnly(entries: Entries): void {
    for (const path of this.#files.keys()) if (!entries.has(path)) this.#files.delete(path)
  }
}
