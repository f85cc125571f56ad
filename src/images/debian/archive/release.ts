/** Fetches and checks the release file of a suite, which has the hashes of its indexes. */
import { createRequire } from 'node:module'
import { setTimeout as pause } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import { type Mirror, retryRemedy } from './mirror.ts'
import type * as Signatures from './signature.ts'
import type { Suite } from './suites.ts'

export interface Release extends Signatures.SignedText {
  /** The mirror that delivered it. */
  readonly mirror: Mirror
}

/** A mirror has the release file, but no signature for it. */
export class UnsignedError extends ViolinError {}

/** Text and signature of a file `InRelease` (RFC 9580, 7). They are separated here, so that only signed text is read. */
const clearSigned =
  /^-----BEGIN PGP SIGNED MESSAGE-----\n(?:.+\n)*\n([^]*?)\n(-----BEGIN PGP SIGNATURE-----\n[^]*)$/
/** Share of the permitted silence after which HTTPS is tried, too. */
const httpHeadStart = 0.1

/**
 * Returns the unchecked release file; null: the mirror lacks the suite. Many networks block port 80, or have a proxy only
 * for HTTPS. So HTTPS is also tried if HTTP fails or does not answer soon. Throws as {@link Mirror} does.
 */
export async function fetchRelease(
  mirror: Mirror,
  suite: Suite,
  firstPauseMs?: number
): Promise<Release | null> {
  const done = new AbortController()
  const { signal } = done
  const first = fetchFrom(mirror, suite, signal, firstPauseMs)
  const secure = mirror.overHttps()
  if (secure === null) return first
  const fetchSecurely = async (): Promise<Release | null> => {
    const succeeded = first.then(() => true).catch(() => false)
    await Promise.race([succeeded, pause(mirror.access.silenceMs * httpHeadStart, undefined, { signal })])
    if (mirror.hasAnswered && (await succeeded)) return first
    return (await fetchFrom(secure, suite, signal, firstPauseMs)) ?? first
  }
  try {
    return await Promise.any([first, fetchSecurely()]).catch(() => first)
  } finally {
    done.abort()
  }
}

async function fetchFrom(
  mirror: Mirror,
  { codename }: Suite,
  signal: AbortSignal,
  firstPauseMs?: number
): Promise<Release | null> {
  const read = async (name: string): Promise<string | undefined> =>
    (await mirror.downloadIfPresent(`dists/${codename}/${name}`, signal, firstPauseMs))?.toString()
  const inline = await read('InRelease')
  // Some programs for mirrors copy only the older form, which has the signature in a second file.
  const text = inline === undefined ? await read('Release') : clearSigned.exec(inline)?.[1]
  if (inline === undefined && text === undefined) return null
  const signature = inline === undefined ? await read('Release.gpg') : clearSigned.exec(inline)?.[2]
  if (text !== undefined && signature !== undefined) return { mirror, text, signature }
  throw new UnsignedError('refused', `${codename} at ${mirror.address} has no signature`, retryRemedy)
}

/** Checks the signature and the dates. Returns the date of an expiry that is permitted, or null. Throws ViolinError `refused`. */
export async function checkRelease(release: Release, suite: Suite, keyring: Buffer): Promise<string | null> {
  const { address, access } = release.mirror
  const place = `${suite.codename} at ${address}`
  const { timeOfSignature } = loadSignatures()
  const signedAt = await timeOfSignature(suite.signers, release, keyring).catch(() => null)
  // The same keys sign other suites.
  if (signedAt === null || !release.text.split('\n').includes(`Codename: ${suite.codename}`))
    throw new ViolinError('refused', `${place} is not signed by Debian`, retryRemedy)
  const now = new Date(Date.now())
  if (signedAt > now && !access.acceptsFuture)
    throw new ViolinError(
      'refused',
      `the clock of this computer is slow: it shows ${now.toUTCString()}, but Debian signed ${suite.codename} on ${signedAt.toUTCString()}`,
      'set the clock, in WSL 2 with `sudo hwclock --hctosys`, and try again'
    )
  const validUntil = /^Valid-Until: (.*)$/m.exec(release.text)?.[1]
  if (validUntil === undefined || !(new Date(validUntil) < now)) return null
  // An old index with a valid signature would withhold security updates, as long as Debian publishes any.
  if (access.acceptsExpired || (suite.updates !== undefined && suite.updates.supportEnds < now))
    return validUntil
  throw new ViolinError('refused', `${place} expired on ${validUntil}`, `check the clock and ${retryRemedy}`)
}

/** The bundle has this module in a file of its own, so that daemons do not load its large library. */
function loadSignatures(): typeof Signatures {
  const name = import.meta.url.endsWith('.ts') ? 'signature.ts' : 'signature.js'
  return createRequire(import.meta.url)(`./${name}`) as typeof Signatures
}
