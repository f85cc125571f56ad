/** The state of one side of a shared folder: the lab's folder, or the copy of a host. Paths begin with `/`. */
import { createHash, hash } from 'node:crypto'
import { constants } from 'node:fs'
import { hostname } from 'node:os'
import { fileVersion, folderVersion } from '#core/files/file-versions.ts'
import type { EntityFile } from '#core/spec/spec.ts'
import { isEntityPath, maxFilesBytes, parentFolders } from '#core/spec/stored-files.ts'
import { ownPrefix } from '#core/files/lab-paths.ts'

const maxPathLength = 2_048

/** The versions that both sides had after the last pass. */
export type Base = ReadonlyMap<string, string>

export interface Entry {
  /** See core/files/file-versions.ts. Null: it is not copied, and neither is anything below it. */
  readonly version: string | null
  /** Changes with every write. */
  readonly stamp: string
  readonly mode: number
  readonly size: number
  /** Seconds since 1970. */
  readonly modified: number
}

export type Entries = ReadonlyMap<string, Entry>

/** A file, a link with its target, or a folder without data. */
export interface Content {
  readonly data: Uint8Array
  /** With the type. */
  readonly mode: number
  /** Seconds since 1970. */
  readonly modified: number
}

/** Returns whether an entry is a file or a link. */
export function hasContent(mode: number): boolean {
  return (mode & constants.S_IFMT) === constants.S_IFREG || isLinkMode(mode)
}

export function folderVersionOf(mode: number): string {
  return folderVersion(carriedMode(mode))
}

export function versionOf({ data, mode }: Pick<Content, 'data' | 'mode'>): string {
  if (isFolderMode(mode)) return folderVersionOf(mode)
  return fileVersion(hash('sha256', data), isLinkMode(mode) ? undefined : carriedMode(mode))
}

/** Returns the permissions without set-ID bits, and with those that the mirror needs itself. */
export function carriedMode(mode: number): number {
  return isFolderMode(mode) ? (mode & 0o1777) | 0o700 : (mode & 0o777) | 0o400
}

export function isFolderMode(mode: number): boolean {
  return (mode & constants.S_IFMT) === constants.S_IFDIR
}

export function isLinkMode(mode: number): boolean {
  return (mode & constants.S_IFMT) === constants.S_IFLNK
}

export function hashOf({ data, stored }: Pick<EntityFile, 'data' | 'stored'>): string {
  return stored?.hash ?? createHash('sha256').update(data).digest('hex')
}

/** Returns the versions with which a copy begins. */
export function baseOf(files: readonly EntityFile[]): Base {
  const folders = files.flatMap(({ path }) => parentFolders(path.slice(1)))
  return new Map([
    ...folders.map((folder) => [`/${folder}`, folderVersion()] as const),
    ...files.map((file) => [file.path, fileVersion(hashOf(file), carriedMode(file.mode))] as const)
  ])
}

/** Returns the file in a copy in which releases before 0.6.0 stored its base for a lab's folder. */
export function formerBasePath(lab: string): string {
  return `/${ownPrefix}${createHash('sha256').update(`${hostname()} ${lab}`).digest('hex').slice(0, 8)}`
}

export function isOwnFile(path: string): boolean {
  return path.includes(`/${ownPrefix}`)
}

export function isValidPath(path: string): boolean {
  return isEntityPath(path, maxPathLength)
}

/** The settings in `.git` can run programs. */
export function isCopied(path: string): boolean {
  return isValidPath(path) && !isOwnFile(path) && !/\/\.git(?:\/|$)/i.test(path)
}

/** Returns whether a path is, or is below, an entry that is not copied. */
export function isBlocked(entries: Entries, path: string): boolean {
  for (let end = path.length; end > 0; end = path.lastIndexOf('/', end - 1))
    if (entries.get(path.slice(0, end))?.version === null) return true
  return false
}

/** Returns the paths of the largest files, without which the others fit into one pass. */
export function oversized(entries: Entries): Set<string> {
  let bytes = 0
  const sorted = [...entries].toSorted(([, a], [, b]) => a.size - b.size)
  return new Set(sorted.flatMap(([path, { size }]) => ((bytes += size) > maxFilesBytes ? path : [])))
}
