/**
 * Downloads packages from Debian's archive without apt. As in apt, a signature covers the file `InRelease`, which has the
 * hashes of the indexes, which have the hashes of the packages. The host's keyring is not used: it may be old or absent.
 */
import { ViolinError } from '#core/base/errors.ts'
import { fieldOf, type ListedPackage, newestByName, parseIndex } from '#core/debian/package-index.ts'
import { firstDelivery, Mirror, retryRemedy } from './mirror.ts'
import type * as Signatures from './signature.ts'
import type { Suite } from './suites.ts'
import { readFolder, unpackXz } from './unpack.ts'

export interface ArchivePackage extends ListedPackage {
  /** The mirror that listed it, and the later ones. */
  readonly mirrors: readonly Mirror[]
}

export interface IndexOptions {
  /** Pause before the first request to a mirror is repeated. */
  readonly firstPauseMs?: number
  readonly onNextMirror?: (reason: string) => void
}

/** Text and signature of a file `InRelease` (RFC 9580, 7). They are separated here, so that only signed text is read. */
const clearSigned =
  /^-----BEGIN PGP SIGNED MESSAGE-----\n(?:.+\n)*\n([^]*?)\n(-----BEGIN PGP SIGNATURE-----\n[^]*)$/

/** Returns the packages of the suites. The first suite must have Debian's keyring. Throws ViolinError `refused`. */
export async function fetchIndex(
  suites: readonly Suite[],
  architecture: string,
  { firstPauseMs, onNextMirror }: IndexOptions
): Promise<ArchivePackage[]> {
  const verified: ArchivePackage[][] = []
  for (const suite of suites) {
    const all = suite.mirrors.map((address) => new Mirror(address))
    const fetchFrom = async (mirror: Mirror): Promise<ArchivePackage[] | null> => {
      const release = await fetchRelease(mirror, suite, firstPauseMs)
      if (release === null) return null
      const mirrors = all.slice(all.indexOf(mirror))
      const list = await fetchList(mirror, suite, release.text, architecture)
      const packages = list.map(({ name, stanza }) => ({ name, stanza, mirrors }))
      // The keys come from the archive itself, and count only by their fingerprints. No file is written before the check.
      const keyring = await downloadPackage(findPackage(verified[0] ?? packages, 'debian-archive-keyring'))
      await checkRelease(mirror, suite, release, keyring)
      return packages
    }
    verified.push(await firstDelivery(all, `Debian ${suite.codename}`, fetchFrom, onNextMirror))
  }
  return verified.flat()
}

/** Returns the newest version of a package. Throws ViolinError `refused`. */
export function findPackage(index: readonly ArchivePackage[], name: string): ArchivePackage {
  const found = newestByName(index.filter((listed) => listed.name === name)).get(name)
  if (found === undefined) throw new ViolinError('refused', `the mirror has no package ${name}`, retryRemedy)
  return found
}

/** Returns the file of a package. Throws ViolinError `refused`. */
export function downloadPackage(listed: ArchivePackage): Promise<Buffer> {
  return firstDelivery(listed.mirrors, listed.name, (mirror) =>
    mirror.downloadChecked(fieldOf(listed, 'Filename'), fieldOf(listed, 'SHA256'))
  )
}

/** Returns a function that throws the error for a damaged download. Errors of the disk stay as they are. */
export function refuseUnpacking(what: string): (error: unknown) => never {
  return (error) => {
    if (error instanceof Error && 'syscall' in error) throw error
    throw new ViolinError('refused', `${what} cannot be unpacked: ${(error as Error).message}`, retryRemedy)
  }
}

/** Returns null if the mirror lacks the suite. */
async function fetchRelease(
  mirror: Mirror,
  { codename }: Suite,
  firstPauseMs?: number
): Promise<Signatures.SignedText | null> {
  const path = `dists/${codename}/InRelease`
  const file = await mirror.downloadIfPresent(path, firstPauseMs)
  if (file === null) return null
  const [, text, signature] = clearSigned.exec(file.toString()) ?? []
  if (text !== undefined && signature !== undefined) return { text, signature }
  throw new ViolinError('refused', `${mirror.address}/${path} has no signature`, retryRemedy)
}

async function fetchList(
  mirror: Mirror,
  { codename }: Suite,
  release: string,
  architecture: string
): Promise<ListedPackage[]> {
  const folder = `main/binary-${architecture}`
  const hash = new RegExp(`^ ([0-9a-f]{64}) +\\d+ ${folder}/Packages.xz$`, 'm').exec(release)?.[1]
  if (hash === undefined)
    throw new ViolinError(
      'refused',
      `${codename} at ${mirror.address} has no packages for ${architecture}`,
      retryRemedy
    )
  // By its hash, because a caching proxy may have an older index under its name.
  const path = `dists/${codename}/${folder}/by-hash/SHA256/${hash}`
  const packed = await mirror.downloadChecked(path, hash)
  return parseIndex(
    await unpackXz(packed)
      .then(String)
      .catch(refuseUnpacking(`${mirror.address}/${path}`))
  )
}

async function checkRelease(
  mirror: Mirror,
  suite: Suite,
  release: Signatures.SignedText,
  keyringPackage: Buffer
): Promise<void> {
  const keyring = await readFolder(keyringPackage, '/usr/share/keyrings').catch(
    refuseUnpacking('the keyring')
  )
  const { isSignedBy } = await loadSignatures()
  const place = `${suite.codename} at ${mirror.address}`
  // The same keys sign other suites.
  const isSuite = release.text.split('\n').includes(`Codename: ${suite.codename}`)
  if (!isSuite || !(await isSignedBy(suite.signers, release, keyring).catch(() => false)))
    throw new ViolinError('refused', `${place} is not signed by Debian`, retryRemedy)
  // An old index with a valid signature would withhold security updates.
  const validUntil = /^Valid-Until: (.*)$/m.exec(release.text)?.[1]
  if (validUntil !== undefined && Date.parse(validUntil) < Date.now() && !mirror.access.acceptsExpired)
    throw new ViolinError(
      'refused',
      `${place} expired on ${validUntil}`,
      `check the clock and ${retryRemedy}`
    )
}

/** The bundle has this module in a file of its own, so that daemons do not load its large library. */
function loadSignatures(): Promise<typeof Signatures> {
  const name = import.meta.url.endsWith('.ts') ? 'signature.ts' : 'signature.js'
  return import(new URL(name, import.meta.url).href) as Promise<typeof Signatures>
}
