/**
 * Downloads packages from Debian's archive without apt. As in apt, a signature covers the release file, which has the
 * hashes of the indexes, which have the hashes of the packages. The host's keyring is not used: it may be old or absent.
 */
import { ViolinError } from '#core/base/errors.ts'
import { fieldOf, type ListedPackage, newestByName, parseIndex } from '#core/debian/package-index.ts'
import { progressText } from '../../download/resume.ts'
import { type ListedFile, Mirror, MissingError, retryRemedy } from './mirror.ts'
import { checkRelease, fetchRelease, type Release, UnsignedError } from './release.ts'
import type { Suite } from './suites.ts'
import { readFolder, unpackIndex } from './unpack.ts'

export interface ArchivePackage extends ListedPackage {
  /** The mirror that listed it, and the later ones. */
  readonly mirrors: readonly Mirror[]
}

export interface Reporter {
  /** Gets the progress, which replaces the previous text. */
  readonly report: (text: string) => void
  /** Gets a line that must stay visible. */
  readonly warn: (text: string) => void
}

export interface IndexOptions extends Reporter {
  /** Pause before the first request to a mirror is repeated. */
  readonly firstPauseMs?: number
  readonly onNextMirror?: (reason: string) => void
}

/** Names of the index, smallest file first. */
const indexNames = ['Packages.xz', 'Packages.gz', 'Packages']

/** Returns the packages of the suites. The first suite must have Debian's keyring. Throws ViolinError `refused`. */
export async function fetchIndex(
  suites: readonly Suite[],
  architecture: string,
  options: IndexOptions
): Promise<ArchivePackage[]> {
  const verified: ArchivePackage[][] = []
  for (const suite of suites) verified.push(await fetchSuite(suite, architecture, verified[0], options))
  return verified.flat()
}

/** Returns the newest version of a package. Throws ViolinError `refused`. */
export function findPackage(index: readonly ArchivePackage[], name: string): ArchivePackage {
  const found = newestByName(index.filter((listed) => listed.name === name)).get(name)
  if (found === undefined) throw new ViolinError('refused', `the mirror has no package ${name}`, retryRemedy)
  return found
}

export function sizeOf(listed: ListedPackage): number {
  return Number(fieldOf(listed, 'Size'))
}

/** Returns the file of a package from the first mirror that has it. Throws ViolinError `refused`. */
export async function downloadPackage(
  listed: ArchivePackage,
  onProgress: (bytes: number, totalBytes: number) => void = () => undefined
): Promise<Buffer> {
  const file = { path: fieldOf(listed, 'Filename'), size: sizeOf(listed), sha256: fieldOf(listed, 'SHA256') }
  const failures: ViolinError[] = []
  for (const mirror of listed.mirrors) {
    try {
      return await mirror.downloadChecked(file, (bytes) => onProgress(bytes, file.size))
    } catch (error: unknown) {
      failures.push(asRefusal(error))
    }
  }
  throw failures[0] as ViolinError
}

/** Returns a function that throws the error for a damaged download. Errors of the disk stay as they are. */
export function refuseUnpacking(what: string): (error: unknown) => never {
  return (error) => {
    if (error instanceof Error && 'syscall' in error) throw error
    throw new ViolinError('refused', `${what} cannot be unpacked: ${(error as Error).message}`, retryRemedy)
  }
}

/** Returns the packages of a suite from the first mirror that passes all checks. `base` has the keyring; default: the suite. */
async function fetchSuite(
  suite: Suite,
  architecture: string,
  base: readonly ArchivePackage[] | undefined,
  { report, warn, firstPauseMs, onNextMirror }: IndexOptions
): Promise<ArchivePackage[]> {
  const { codename, updates } = suite
  const all = suite.mirrors.map((address) => new Mirror(address))
  /** The first failures of a mirror with a release file, and of one without. */
  let rejection: ViolinError | undefined
  let absence: ViolinError | undefined
  for (const [at, mirror] of all.entries()) {
    let release: Release | null = null
    try {
      report(`looking for Debian ${codename}`)
      release = await fetchRelease(mirror, suite, firstPauseMs)
      if (release === null) continue
      const mirrors = [release.mirror, ...all.slice(at + 1)]
      const list = await fetchList(release, suite, architecture, report)
      const packages = list.map(({ name, stanza }) => ({ name, stanza, mirrors }))
      const expiry = await checkRelease(release, suite, await fetchKeyring(base ?? packages))
      if (expiry !== null && updates !== undefined) warn(`building without ${updates.title} after ${expiry}`)
      return packages
    } catch (error: unknown) {
      const failure = asRefusal(error)
      if (release === null && !(failure instanceof UnsignedError)) absence ??= failure
      else rejection ??= failure
      if (mirror !== all.at(-1)) onNextMirror?.(failure.message)
    }
  }
  const addresses = all.map(({ address }) => address).join(' or ')
  absence ??= new ViolinError('refused', `Debian ${codename} is not at ${addresses}`, retryRemedy)
  if (rejection !== undefined || updates === undefined) throw rejection ?? absence
  warn(
    `building without ${updates.title}: ${absence.message}; add a source for ${codename} to apt, and build again`
  )
  return []
}

/** The keys come from the archive itself, and count only by their fingerprints. No file is written before the check. */
async function fetchKeyring(index: readonly ArchivePackage[]): Promise<Buffer> {
  const file = await downloadPackage(findPackage(index, 'debian-archive-keyring'))
  return readFolder(file, '/usr/share/keyrings').catch(refuseUnpacking('the keyring'))
}

async function fetchList(
  { mirror, text }: Release,
  { codename }: Suite,
  architecture: string,
  report: (text: string) => void
): Promise<ListedPackage[]> {
  const failures: ViolinError[] = []
  for (const file of indexFiles(text, codename, architecture)) {
    try {
      const packed = await mirror.downloadChecked(file, (bytes) =>
        report(`downloading index ${codename}: ${progressText(bytes, file.size)}`)
      )
      return parseIndex(await unpackIndex(packed).catch(refuseUnpacking(`${mirror.address}/${file.path}`)))
    } catch (error: unknown) {
      const { cause } = asRefusal(error)
      // After a failure of the connection, the other files would fail as slowly.
      if (cause instanceof ViolinError && cause.cause !== undefined) throw error
      if (!(cause instanceof MissingError)) failures.push(asRefusal(error))
    }
  }
  const lack = `${codename} at ${mirror.address} has no packages for ${architecture}`
  throw failures[0] ?? new ViolinError('refused', lack, retryRemedy)
}

/** Returns the places of an index. During an update of a mirror, only the file in `by-hash` is sure to match the release. */
function indexFiles(release: string, codename: string, architecture: string): ListedFile[] {
  const folder = `main/binary-${architecture}`
  return indexNames.flatMap((name) => {
    const [, sha256, size] =
      new RegExp(`^ ([0-9a-f]{64}) +(\\d+) ${folder}/${name}$`, 'm').exec(release) ?? []
    if (sha256 === undefined) return []
    const paths = [`by-hash/SHA256/${sha256}`, name].map((last) => `dists/${codename}/${folder}/${last}`)
    return paths.map((path) => ({ path, size: Number(size), sha256 }))
  })
}

/** Returns an error after which another source may succeed. Throws any other error. */
function asRefusal(error: unknown): ViolinError {
  if (error instanceof ViolinError && error.code === 'refused') return error
  throw error
}
