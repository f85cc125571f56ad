/**
 * Downloads packages from Debian's archive without apt. As in apt, a signature covers the file `InRelease`, which has the
 * hashes of the indexes, which have the hashes of the packages. The host's keyring is not used: it may be old or absent.
 */
import { createHash } from 'node:crypto'
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { ViolinError } from '#core/base/errors.ts'
import { retry } from '#images/container/retry.ts'
import { download } from '#images/download/download.ts'
import { aptAccess, type MirrorAccess } from './apt-settings.ts'
import { isSignedBy, type SignedText } from './signature.ts'
import { readFolder, unpackPackage, unpackXz } from './unpack.ts'

export interface Suite {
  /** Addresses of copies of the archive. The first one that delivers all packages is used. */
  readonly mirrors: readonly string[]
  readonly codename: string
  /** Fingerprints of the keys or subkeys that may sign the suite. */
  readonly signers: readonly string[]
}

export interface DebianPackage {
  readonly name: string
  readonly version: string
  /** Source packages of its files, as `linux 6.12.113-1`. */
  readonly sources: readonly string[]
  /** Folder with its regular files. */
  readonly folder: string
}

/** Time for one download; the largest has 110 MB. */
const downloadTimeoutMs = 900_000
const retryRemedy = 'try again, or name another mirror in VIOLIN_DEBIAN_MIRROR'

/**
 * Downloads the present versions of packages and unpacks them below the empty folder `work`. Throws ViolinError
 * `refused`.
 */
export async function fetchPackages(
  suite: Suite,
  architecture: string,
  names: readonly string[],
  work: string
): Promise<DebianPackage[]> {
  let failure: ViolinError | undefined
  for (const mirror of suite.mirrors) {
    try {
      const signed = await fetchRelease(mirror, suite.codename)
      if (signed !== null)
        return await fetchFrom(suite, signed, architecture, names, mkdtempSync(join(work, 'mirror-')))
    } catch (error: unknown) {
      if (!(error instanceof ViolinError) || error.code !== 'refused') throw error
      if (mirror !== suite.mirrors.at(-1))
        process.stderr.write(`setup: ${error.message}; trying the next mirror\n`)
      failure ??= error
    }
  }
  const absent = `Debian ${suite.codename} is not at ${suite.mirrors.join(' or ')}`
  throw failure ?? new ViolinError('refused', absent, retryRemedy)
}

async function fetchFrom(
  suite: Suite,
  signed: SignedRelease,
  architecture: string,
  names: readonly string[],
  work: string
): Promise<DebianPackage[]> {
  const { mirror, access, text } = signed
  const indexPath = `main/binary-${architecture}/Packages.xz`
  const indexHash = new RegExp(`^ ([0-9a-f]{64}) +\\d+ ${indexPath}$`, 'm').exec(text)?.[1]
  // By its hash, because a caching proxy may have an older index under its name.
  const indexUrl = `${mirror}/dists/${suite.codename}/main/binary-${architecture}/by-hash/SHA256/${indexHash}`
  const packedIndex = await downloadChecked(indexUrl, indexHash, access)
  const index = await unpackXz(packedIndex).then(String).catch(refuseUnpacking(indexUrl))
  const downloadPackage = (name: string): Promise<Buffer> => {
    const field = fieldsOf(index, name)
    return downloadChecked(`${mirror}/${field('Filename')}`, field('SHA256'), access)
  }
  // The keys come from the archive itself, and count only by their fingerprints. No file is written before the check.
  await checkSignature(suite, signed, await downloadPackage('debian-archive-keyring'))
  const packages: DebianPackage[] = []
  for (const name of names) {
    const folder = join(work, name)
    // The package of a kernel has its version in its name, and an empty package without it depends on that.
    const real = /^linux-image-[^ ]+/.exec(fieldsOf(index, name)('Depends'))?.[0] ?? name
    await unpackPackage(await downloadPackage(real), folder).catch(refuseUnpacking(real))
    const field = fieldsOf(index, real)
    packages.push({ name, version: field('Version'), sources: sourcesOf(field), folder })
  }
  return packages
}

interface SignedRelease extends SignedText {
  readonly mirror: string
  readonly access: MirrorAccess
}

/** Text and signature of a file `InRelease` (RFC 9580, 7). They are separated here, so that only signed text is read. */
const clearSigned =
  /^-----BEGIN PGP SIGNED MESSAGE-----\n(?:.+\n)*\n([^]*?)\n(-----BEGIN PGP SIGNATURE-----\n[^]*)$/

/** Returns null if the mirror lacks the suite. */
async function fetchRelease(mirror: string, codename: string): Promise<SignedRelease | null> {
  const url = `${mirror}/dists/${codename}/InRelease`
  const access = aptAccess(mirror)
  const text = (await downloadIfPresent(url, access))?.toString()
  if (text === undefined) return null
  const [, release, signature] = clearSigned.exec(text) ?? []
  if (release !== undefined && signature !== undefined) return { mirror, access, text: release, signature }
  throw new ViolinError('refused', `${url} has no signature`, retryRemedy)
}

async function checkSignature(suite: Suite, signed: SignedRelease, keyringPackage: Buffer): Promise<void> {
  const keyring = await readFolder(keyringPackage, '/usr/share/keyrings').catch(
    refuseUnpacking('the keyring')
  )
  // The same keys sign other suites.
  const isSuite = signed.text.split('\n').includes(`Codename: ${suite.codename}`)
  if (isSuite && (await isSignedBy(suite.signers, signed, keyring).catch(() => false))) return
  throw new ViolinError(
    'refused',
    `${suite.codename} at ${signed.mirror} is not signed by Debian`,
    retryRemedy
  )
}

/** Returns a function that reads the fields of a package in an index. It returns '' for a missing field. */
function fieldsOf(index: string, name: string): (field: string) => string {
  const stanza = index.split('\n\n').findLast((text) => text.startsWith(`Package: ${name}\n`))
  if (stanza === undefined) throw new ViolinError('refused', `the mirror has no package ${name}`, retryRemedy)
  return (field) => new RegExp(`^${field}: (.*)$`, 'm').exec(stanza)?.[1] ?? ''
}

/** Reads the fields `Source` and `Built-Using` (Debian Policy, 5.6.1 and 7.8). */
function sourcesOf(field: (name: string) => string): string[] {
  return [field('Source') || field('Package'), ...field('Built-Using').split(', ')]
    .filter((text) => text !== '')
    .map((text) =>
      text.includes('(') ? text.replace(/\((?:= )?(.*)\)/, '$1') : `${text} ${field('Version')}`
    )
}

function refuseUnpacking(what: string): (error: unknown) => never {
  return (error) => {
    throw new ViolinError('refused', `${what} cannot be unpacked: ${(error as Error).message}`, retryRemedy)
  }
}

async function downloadChecked(
  url: string,
  sha256: string | undefined,
  access: MirrorAccess
): Promise<Buffer> {
  const bytes = await downloadIfPresent(url, access)
  if (bytes === null) throw new ViolinError('refused', `${url} does not exist`, retryRemedy)
  if (createHash('sha256').update(bytes).digest('hex') === sha256) return bytes
  throw new ViolinError('refused', `${url} has another hash than the archive lists`, retryRemedy)
}

/** Repeats a download after a failure of the network or the server, as often as apt would. */
async function downloadIfPresent(url: string, { env, maxAttempts }: MirrorAccess): Promise<Buffer | null> {
  const options = { maxAttempts, signal: new AbortController().signal, report: () => undefined }
  try {
    return await retry(options, async () => {
      const { status, body } = await download(url, { signal: AbortSignal.timeout(downloadTimeoutMs), env })
      const bytes = await buffer(body)
      if (status === 404) return null
      if (status === 200) return bytes
      const isTransient = status >= 500 || status === 408 || status === 429
      throw new ViolinError(isTransient ? 'nobody-reachable' : 'refused', `status ${status}`, retryRemedy)
    })
  } catch (error: unknown) {
    if (error instanceof ViolinError && error.code === 'usage') throw error
    const { message } = error as Error
    throw new ViolinError('refused', `${url} cannot be downloaded: ${message}`, retryRemedy, { cause: error })
  }
}
