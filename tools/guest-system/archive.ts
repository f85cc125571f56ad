/**
 * Downloads packages from Debian's archive without apt. As in apt, a signature covers the file `InRelease`, which has the
 * hashes of the indexes, which have the hashes of the packages. The host's keyring is not used: it may be old or absent.
 */
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { ViolinError } from '#core/base/errors.ts'
import { retry } from '#images/container/retry.ts'
import { download } from '#images/download/download.ts'
import { programPath } from '#process/programs.ts'
import { aptAccess, type MirrorAccess } from './apt-settings.ts'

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
  /** Folder with its unpacked files. */
  readonly folder: string
}

/** Time for one download; the largest has 110 MB. */
const downloadTimeoutMs = 900_000
const maxUnpackedBytes: number = 2 ** 30
const retryRemedy = 'try again, or name another mirror in VIOLIN_DEBIAN_MIRROR'

/**
 * Downloads the present versions of packages and unpacks them below the empty folder `work`. Throws ViolinError
 * `refused`, `tool-missing`.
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
  const { mirror, access, release } = signed
  const indexPath = `main/binary-${architecture}/Packages.xz`
  const indexHash = new RegExp(`^ ([0-9a-f]{64}) +\\d+ ${indexPath}$`, 'm').exec(release)?.[1]
  // By its hash, because a caching proxy may have an older index under its name.
  const indexUrl = `${mirror}/dists/${suite.codename}/main/binary-${architecture}/by-hash/SHA256/${indexHash}`
  const index = filter('xz', ['-dc'], await downloadChecked(indexUrl, indexHash, access)).toString()
  const untar = async (name: string, argv: readonly string[]): Promise<Buffer> => {
    const field = fieldsOf(index, name)
    const file = await downloadChecked(`${mirror}/${field('Filename')}`, field('SHA256'), access)
    return filter('tar', ['-xJ', '-f', '-', ...argv], dataOf(file, name))
  }
  // The keys come from the archive itself, and count only by their fingerprints. No file is unpacked before the check.
  const keys = await untar('debian-archive-keyring', ['-O', './usr/share/keyrings'])
  checkSignature(suite, signed, keys, work)
  const packages: DebianPackage[] = []
  for (const name of names) {
    const folder = join(work, name)
    mkdirSync(folder)
    // The package of a kernel has its version in its name, and an empty package without it depends on that.
    const real = /^linux-image-[^ ]+/.exec(fieldsOf(index, name)('Depends'))?.[0] ?? name
    await untar(real, ['--no-same-owner', '-C', folder])
    const field = fieldsOf(index, real)
    packages.push({ name, version: field('Version'), sources: sourcesOf(field), folder })
  }
  return packages
}

interface SignedRelease {
  readonly mirror: string
  readonly access: MirrorAccess
  readonly release: string
  readonly signature: string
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
  if (release !== undefined && signature !== undefined) return { mirror, access, release, signature }
  throw new ViolinError('refused', `${url} has no signature`, retryRemedy)
}

function checkSignature(
  suite: Suite,
  { mirror, release, signature }: SignedRelease,
  keys: Buffer,
  work: string
): void {
  const [keysPath, signaturePath] = [join(work, 'keys.gpg'), join(work, 'signature.asc')]
  writeFileSync(keysPath, keys)
  writeFileSync(signaturePath, signature)
  const argv = ['--homedir', work, '--status-fd', '1', '--keyring', keysPath, signaturePath, '-']
  // Its status says nothing: it also fails if it lacks the key of one of several signatures.
  const report = spawnSync(programPath('gpgv'), argv, { input: release }).stdout.toString()
  const signers = Array.from(report.matchAll(/^\[GNUPG:\] VALIDSIG (\w+) /gm), ([, signer]) => signer)
  // The same keys sign other suites.
  const isSuite = release.split('\n').includes(`Codename: ${suite.codename}`)
  if (isSuite && suite.signers.some((signer) => signers.includes(signer))) return
  throw new ViolinError('refused', `${suite.codename} at ${mirror} is not signed by Debian`, retryRemedy)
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

/** Returns the files of a package, which is an archive of ar(1) with headers of 60 bytes (deb(5)). */
function dataOf(file: Buffer, name: string): Buffer {
  for (let at = '!<arch>\n'.length; at + 60 <= file.length;) {
    const size = Number(file.toString('latin1', at + 48, at + 58))
    if (!Number.isInteger(size) || size < 0) break
    if (file.toString('latin1', at, at + 16).startsWith('data.tar.xz'))
      return file.subarray(at + 60, at + 60 + size)
    at += 60 + size + (size % 2)
  }
  throw new ViolinError('refused', `the package ${name} has no data.tar.xz`, retryRemedy)
}

function filter(program: 'xz' | 'tar', argv: readonly string[], input: Buffer): Buffer {
  // tar starts xz.
  programPath('xz')
  const result = spawnSync(programPath(program), argv, { input, maxBuffer: maxUnpackedBytes })
  if (result.status === 0) return result.stdout
  const reason = result.stderr.toString().split('\n')[0] || result.error?.message
  throw new ViolinError('refused', `a download cannot be unpacked: ${reason}`, retryRemedy)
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
