import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { readSource } from '#client/input/import-source.ts'
import { issueCertificates } from '#client/lab-folder/certificates.ts'
import { Notes } from '#importer/foreign.ts'

const work = mkdtempSync(join(tmpdir(), 'violin-certificates-'))
after(() => rmSync(work, { recursive: true }))

/** Returns the notes. */
function issue(folder: string, authority = '', name = 'x'): string {
  writeFileSync(
    join(folder, 'x.clab.yml'),
    `name: ${name}
settings: { certificate-authority: { ${authority} } }
topology:
  defaults: { kind: linux, certificate: { issue: true, key-size: 1024 } }
  nodes:
    a: { mgmt-ipv6: "3fff::9", certificate: { validity-duration: 25h30m, sans: [192.0.2.1, a.example] } }
    b: { certificate: { issue: false } }
`
  )
  const notes = new Notes()
  issueCertificates(readSource(folder, notes), folder, notes)
  return notes.all.map(({ text }) => text).join('\n')
}

function openssl(cwd: string, command: string): void {
  execFileSync('openssl', command.split(' '), { cwd, stdio: 'pipe' })
}

test('a node gets a certificate with its names, key size and validity, and keeps it', () => {
  const folder = mkdtempSync(join(work, 'lab'))
  const tls = join(folder, 'clab-x/.tls')
  assert.equal(issue(folder, 'validity-duration: 876000h'), '')
  assert.deepEqual(readdirSync(tls), ['a', 'ca'])
  openssl(tls, 'verify -x509_strict -purpose sslserver -CAfile ca/ca.pem a/a.pem')
  const cert = new X509Certificate(readFileSync(join(tls, 'a/a.pem')))
  assert.equal(
    cert.subjectAltName,
    'DNS:a, DNS:clab-x-a, DNS:a.x.io, IP Address:192.0.2.1, DNS:a.example, IP Address:3FFF:0:0:0:0:0:0:9'
  )
  assert.equal(cert.publicKey.asymmetricKeyDetails?.modulusLength, 1_024)
  assert.equal(Date.parse(cert.validTo) - Date.parse(cert.validFrom), 25.5 * 3_600_000)
  assert.equal(statSync(join(tls, 'a/a.key')).mode & 0o777, 0o600)
  assert.equal(issue(folder), '')
  assert.equal(readFileSync(join(tls, 'a/a.pem'), 'utf8'), cert.toString())
})

test("the lab's own authority signs the certificates", () => {
  const folder = mkdtempSync(join(work, 'lab'))
  const authority = 'cert: root.pem, key: ./root.key'
  assert.match(issue(folder, authority), /root\.pem is not in the folder of the lab/)
  openssl(
    folder,
    'req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=root -keyout root.key -out root.pem'
  )
  assert.equal(issue(folder, authority), '')
  openssl(folder, 'verify -CAfile root.pem clab-x/.tls/a/a.pem')
})

test('invalid settings and a link to another folder are notes, and nothing is written', () => {
  const folder = mkdtempSync(join(work, 'lab'))
  assert.match(issue(folder, '', 'x/../y'), /not a valid name/)
  assert.match(issue(folder, 'key-size: 99999'), /`key-size` must be/)
  assert.match(issue(folder, 'validity-duration: soon'), /`validity-duration` must be/)
  assert.deepEqual(readdirSync(folder), ['x.clab.yml'])
  mkdirSync(join(work, 'other'))
  symlinkSync(join(work, 'other'), join(folder, 'clab-x'))
  assert.match(issue(folder), /clab-x\S* is not a folder/)
  assert.deepEqual(readdirSync(join(work, 'other')), [])
})
