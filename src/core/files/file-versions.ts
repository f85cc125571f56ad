/**
 * The *version* by which a mirror compares an entry: `HASH-MODE` for a file, `HASH-link` for a link, and `folder-MODE` for a
 * folder. The part before the mode is the *content*. A mirror merges contents and modes separately.
 */

export const folderContent = 'folder'

/** The modes that the files of a topology have. */
const usualModes = { file: 0o644, program: 0o755, folder: 0o755 }
const modeSuffix = /-([0-7]{3,4})$/
const stickyBit = 0o1000

type Version = string | null | undefined

export function isFolderVersion(version: Version): boolean {
  return version?.startsWith(folderContent) === true
}

/** A link counts as a file. */
export function isFileVersion(version: Version): boolean {
  return version != null && !isFolderVersion(version)
}

/** Returns the version of a file with this SHA-256, or without `mode` that of a link. */
export function fileVersion(hash: string, mode?: number): string {
  return `${hash.slice(0, 32)}-${mode?.toString(8) ?? 'link'}`
}

export function folderVersion(mode: number = usualModes.folder): string {
  return `${folderContent}-${mode.toString(8)}`
}

/** Returns undefined for a version without a mode. */
export function modeIn(version: Version): number | undefined {
  const digits = modeSuffix.exec(version ?? '')?.[1]
  return digits === undefined ? undefined : Number.parseInt(digits, 8)
}

/** Returns a version without a mode as it is. */
export function withMode(version: string, mode: number): string {
  return version.replace(modeSuffix, `-${mode.toString(8)}`)
}

export function isSameContent(one: Version, other: Version): boolean {
  return one === other || (one != null && one.replace(modeSuffix, '') === other?.replace(modeSuffix, ''))
}

/**
 * Returns the mode that both sides get; undefined: they are not both files or both folders. If both have changed the mode,
 * a permission that one of them has removed stays removed, and neither adds one. So nothing private becomes readable.
 */
export function mergedMode(last: Version, ours: Version, theirs: Version): number | undefined {
  const ourMode = modeIn(ours)
  const theirMode = modeIn(theirs)
  const isFolder = isFolderVersion(ours)
  if (ourMode === undefined || theirMode === undefined || isFolder !== isFolderVersion(theirs))
    return undefined
  const usualMode = isFolder ? usualModes.folder : usualModes.file
  const lastMode = (isFolder === isFolderVersion(last) ? modeIn(last) : undefined) ?? usualMode
  if (ourMode === lastMode) return theirMode
  if (theirMode === lastMode) return ourMode
  const common = ourMode & theirMode
  return (common & lastMode) === lastMode ? ourMode | theirMode : common | ((ourMode | theirMode) & stickyBit)
}

/**
 * Converts the short form, which has no modes: `folder`, or a whole SHA-256 with `x` for a program. Hosts write it into a new
 * bind store, and release 0.6.0 has stored its bases in it.
 */
export function fromShortVersion(version: string): string {
  if (version === folderContent) return folderVersion()
  if (!/^[\da-f]{64}x?$/.test(version)) return version
  return fileVersion(version, version.endsWith('x') ? usualModes.program : usualModes.file)
}
