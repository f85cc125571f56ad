/** The certificate of a class's server: the teacher's, or a self-signed one. */
import { createHash, createPrivateKey, X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { join } from 'node:path'
import { createSecureContext } from 'node:tls'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import type { PageSettings } from '#core/class/pages.ts'
import { programPath } from '#process/programs.ts'
import { run } from '#process/spawn.ts'
import { readFileAt, writeUserFile } from '#client/base/user-file.ts'

/** Apple's systems reject certificates that are valid for longer. */
const selfSignedDays = 825

/** Both in PEM. */
export interface Certificate {
  readonly cert: string
  readonly key: string
}

/** Returns the certificate of a server. Throws ViolinError. */
export async function loadCertificate(
  dir: string,
  source: PageSettings['certificate']
): Promise<Certificate> {
  return 'selfSigned' in source
    ? selfSignedCertificate(dir, source.selfSigned, Date.now())
    : readCertificate(source.cert, source.key)
}

/** Reads a certificate with its chain, and its key. Throws ViolinError `usage`. */
export function readCertificate(certPath: string, keyPath: string): Certificate {
  const remedy = 'name a certificate and its key in PEM, without a passphrase'
  const read = (path: string): string => Buffer.from(readFileAt(path, remedy)).toString('utf8')
  const certificate = { cert: read(certPath), key: read(keyPath) }
  const problem = problemOf(certificate)
  if (problem === null) return certificate
  throw new ViolinError('usage', `${certPath} and ${keyPath} cannot be used: ${problem}`, remedy)
}

/**
 * Returns the self-signed certificate of this host for a name. It is stored, so that its fingerprint stays the same for
 * all classes and after a restart. Throws ViolinError `tool-missing`.
 */
export async function selfSignedCertificate(dir: string, host: string, nowMs: number): Promise<Certificate> {
  const path = join(dir, 'classes', `${createHash('sha256').update(host).digest('hex').slice(0, 16)}.pem`)
  const stored = await readFile(path, 'utf8').catch(() => '')
  const known = { cert: stored, key: stored }
  if (problemOf(known) === null && browserWarning(known, host, nowMs) === null) return known
  const both = await run(
    programPath('openssl'),
    [
      'req -x509 -config /dev/null -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -keyout -'.split(' '),
      ['-subj', '/CN=VIOLIN class', '-days', String(selfSignedDays)],
      ['-addext', `subjectAltName=${isIP(host) === 0 ? 'DNS' : 'IP'}:${host}`],
      // A student who imports the certificate must not trust its key for other sites.
      ['-addext', 'basicConstraints=critical,CA:FALSE', '-addext', 'extendedKeyUsage=serverAuth']
    ].flat()
  )
  await writeUserFile(path, both, 0o600)
  return { cert: both, key: both }
}

/** Returns the SHA-256 fingerprint, as browsers display it. */
export function fingerprintOf({ cert }: Certificate): string {
  return new X509Certificate(cert).fingerprint256
}

/** Returns why browsers reject a certificate although they trust its issuer; null: they accept it. */
export function browserWarning({ cert }: Certificate, host: string, nowMs: number): string | null {
  const parsed = new X509Certificate(cert)
  if (Date.parse(parsed.validTo) < nowMs) return `it expired on ${parsed.validTo}`
  const match = isIP(host) === 0 ? parsed.checkHost(host, { subject: 'never' }) : parsed.checkIP(host)
  return match === undefined ? `it is not valid for ${host}` : null
}

function problemOf(certificate: Certificate): string | null {
  if (!certificate.cert.includes('CERTIFICATE-----')) return 'the first has no certificate'
  if (!certificate.key.includes('PRIVATE KEY-----')) return 'the second has no private key'
  if (certificate.key.includes('ENCRYPTED')) return 'the key is encrypted'
  try {
    createSecureContext(certificate)
    const matches = new X509Certificate(certificate.cert).checkPrivateKey(createPrivateKey(certificate.key))
    return matches ? null : 'key values mismatch'
  } catch (error: unknown) {
    return (error as { readonly reason?: string }).reason ?? reasonOf(error)
  }
}
