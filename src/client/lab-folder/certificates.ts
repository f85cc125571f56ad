/** Issues the certificates of a lab. As in containerlab, those that exist stay as they are. */
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { reasonOf } from '#core/base/errors.ts'
import type { CertificateRequest, ForeignLab, Notes } from '#importer/foreign.ts'
import { LocalFolder } from './local-folder.ts'
import { createCertificate, type KeyedCertificate } from './x509.ts'

/** Writes the missing certificates and keys below `root`. Adds a note if that fails, because the lab runs without them. */
export function issueCertificates({ certificates }: ForeignLab, root: string, notes: Notes): void {
  if (certificates === undefined) return
  const { folder, place, authority, nodes } = certificates
  try {
    const local = new LocalFolder(root, folder)
    const { entries } = local.read()
    const provide = (request: CertificateRequest, issuer: KeyedCertificate | null): KeyedCertificate => {
      const base = `/${request.name}/${request.name}`
      const certPath = `${base}.pem`
      const keyPath = `${base}.key`
      if (entries.has(certPath) && entries.has(keyPath))
        return parsePair(local.contentOf(certPath), local.contentOf(keyPath), local.fileOf(certPath))
      const nowMs = Date.now()
      const write = (path: string, text: string, mode: number): void =>
        local.write(path, { data: Buffer.from(text), mode, modified: nowMs / 1_000 }, entries.get(path))
      const created = createCertificate(request, issuer, nowMs)
      write(keyPath, created.key.export({ type: 'pkcs1', format: 'pem' }).toString(), 0o600)
      write(certPath, created.cert.toString(), 0o644)
      return created
    }
    const issuer =
      'cert' in authority
        ? parsePair(authority.cert, authority.key, 'the authority')
        : provide(authority, null)
    for (const node of nodes) provide(node, issuer)
  } catch (error: unknown) {
    notes.add(place, 'settings', `certificates are not issued: ${reasonOf(error)}`)
  }
}

function parsePair(cert: Uint8Array, key: Uint8Array, label: string): KeyedCertificate {
  try {
    const pair = { cert: new X509Certificate(cert), key: createPrivateKey(Buffer.from(key)) }
    if (pair.cert.checkPrivateKey(pair.key)) return pair
  } catch (error: unknown) {
    throw new Error(`${label} or its key is not PEM without a passphrase`, { cause: error })
  }
  throw new Error(`${label} does not match its key`)
}
