/** Fetches packages from a small archive on the loopback interface, which real keys of this test sign. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { fetchPackages } from '../../tools/guest-system/archive.ts'

const folder = mkdtempSync(join(tmpdir(), 'violin-archive-'))
let files = new Map<string, Buffer>()
const server = createServer(({ url = '' }, response) => {
  response.writeHead(files.has(url) ? 200 : 404).end(files.get(url))
}).listen(0, '127.0.0.1')
await once(server, 'listening')
const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
after(() => {
  server.close()
  execFileSync('gpgconf', ['--homedir', folder, '--kill', 'gpg-agent'])
  rmSync(folder, { recursive: true, force: true })
})

function gpg(argv: readonly string[], input = ''): Buffer {
  return execFileSync('gpg', ['--homedir', folder, '--batch', '--passphrase', '', ...argv], {
    input,
    stdio: 'pipe'
  })
}

function makeKey(name: string): string {
  const status = gpg(['--status-fd', '1', '--quick-generate-key', name, 'ed25519', 'sign']).toString()
  return /KEY_CREATED P (\w+)/.exec(status)?.[1] as string
}

function makePackage(name: string, path: string, content: Buffer | string): Buffer {
  const root = join(folder, name)
  for (const one of ['DEBIAN', dirname(path)]) mkdirSync(join(root, one), { recursive: true, mode: 0o755 })
  writeFileSync(join(root, path), content)
  const control = `Package: ${name}\nVersion: 1\nArchitecture: all\nMaintainer: test\nDescription: test\n`
  writeFileSync(join(root, 'DEBIAN/control'), control)
  execFileSync('dpkg-deb', ['-Zxz', '-z0', '--build', root], { stdio: 'pipe' })
  return readFileSync(`${root}.deb`)
}

const sha256 = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex')
const [trusted, stranger] = [makeKey('trusted'), makeKey('stranger')]
const packages = {
  'debian-archive-keyring': makePackage(
    'debian-archive-keyring',
    'usr/share/keyrings/all.pgp',
    gpg(['--export'])
  ),
  tool: makePackage('tool', 'usr/bin/tool', 'content')
}

/** Serves the archive below `/new`, and returns the paths of its files. */
function publish(signer: string, codename = 'stable'): { release: string; index: string; tool: string } {
  const stanzas = Object.entries(packages).map(
    ([name, file]) =>
      `Package: ${name}\nVersion: 2+b1\nSource: src (2)\nBuilt-Using: libc (= 3)\nFilename: pool/${name}\nSHA256: ${sha256(file)}\n`
  )
  const packed = execFileSync('xz', ['-0'], { input: stanzas.join('\n') })
  const text = `Codename: ${codename}\nSHA256:\n ${sha256(packed)} ${packed.length} main/binary-amd64/Packages.xz\n`
  const release = '/new/dists/stable/InRelease'
  const index = `/new/dists/stable/main/binary-amd64/by-hash/SHA256/${sha256(packed)}`
  files = new Map(Object.entries(packages).map(([name, file]) => [`/new/pool/${name}`, file]))
  files.set(release, gpg(['--local-user', signer, '--clearsign'], text)).set(index, packed)
  return { release, index, tool: '/new/pool/tool' }
}

function fetchTool(work = mkdtempSync(join(folder, 'work-'))): ReturnType<typeof fetchPackages> {
  const suite = { mirrors: [`${origin}/old`, `${origin}/new`], codename: 'stable', signers: [trusted] }
  return fetchPackages(suite, 'amd64', ['tool'], work)
}

test('unpacks a package from the first mirror that still has the suite, and names its sources', async () => {
  publish(trusted)
  const [tool] = await fetchTool()
  assert.equal(readFileSync(join(tool?.folder ?? '', 'usr/bin/tool'), 'utf8'), 'content')
  assert.deepEqual([tool?.version, tool?.sources], ['2+b1', ['src 2', 'libc 3']])
})

test('rejects the signature of another key of the keyring before it unpacks anything', async () => {
  publish(stranger)
  const work = mkdtempSync(join(folder, 'work-'))
  await assert.rejects(fetchTool(work), /is not signed by Debian/)
  assert.ok(!readdirSync(work).includes('tool'))
})

test('rejects another suite of the same key', async () => {
  publish(trusted, 'unstable')
  await assert.rejects(fetchTool(), /is not signed by Debian/)
})

test('rejects each file that was changed after the signature', async () => {
  const changes = [
    ['release', (text) => text.replace('SHA256:\n', 'Label: x\nSHA256:\n'), /is not signed by Debian/],
    ['release', (text) => `Label: x\n${text}`, /has no signature/],
    ['index', (text) => `${text}x`, /by-hash.* has another hash/],
    ['tool', (text) => `${text}x`, /tool has another hash/]
  ] as const satisfies readonly (readonly [string, (text: string) => string, RegExp])[]
  for (const [name, change, error] of changes) {
    const path = publish(trusted)[name]
    files.set(path, Buffer.from(change(files.get(path)?.toString('latin1') ?? ''), 'latin1'))
    await assert.rejects(fetchTool(), error)
  }
})
