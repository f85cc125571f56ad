/** Fetches packages from a small archive on the loopback interface, which real keys of this test sign. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, beforeEach, test } from 'node:test'
import { gzipSync } from 'node:zlib'
import { checkGuestSystem } from '#daemon/doctor/guest-system.ts'
import { aptAccess, aptMirrors } from '#images/debian/archive/apt-settings.ts'
import { type Suite, withChosenMirror } from '#images/debian/archive/suites.ts'
import { unpackPackages } from '#images/debian/packages.ts'
import { fileNeeds, program } from '../support/abilities.ts'
import { fetchPackages } from '../../tools/guest-system/fetch-packages.ts'
import { installPart, type Places, updatePart } from '../../tools/guest-system/install.ts'

await fileNeeds(
  ...['gpg', 'gpg-agent'].map((name) => program(name)),
  program('xz', 'xz-utils'),
  program('depmod', 'kmod'),
  program('apt-get', 'apt')
)

const folder = mkdtempSync(join(tmpdir(), 'violin-archive-'))
let files = new Map<string, Buffer>()
let requests: string[] = []
/** Faults of the next answers. */
let faults: (number | 'cut')[] = []
const server = createServer(({ url = '' }, response) => {
  requests.push(url)
  // As a proxy, it gets whole addresses.
  const file = files.get(url.replace('http://mirror.invalid', ''))
  const fault = faults.shift()
  if (fault === 'cut') response.writeHead(200, { 'content-length': 2 }).write('x', () => response.destroy())
  else response.writeHead(fault ?? (file === undefined ? 404 : 200)).end(file)
}).listen(0, '127.0.0.1')
await once(server, 'listening')
const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
after(() => {
  server.close()
  execFileSync('gpgconf', ['--homedir', folder, '--kill', 'gpg-agent'])
  rmSync(folder, { recursive: true, force: true })
})

/** Replaces the settings and sources of this machine's apt. */
function configureApt(settings: string, sources = ''): void {
  const etc = mkdtempSync(join(folder, 'apt-'))
  writeFileSync(join(etc, 'sources.list'), sources)
  writeFileSync(join(etc, 'config'), `Dir "${etc}"; Dir::Etc "${etc}";\n${settings}\n`)
  process.env['APT_CONFIG'] = join(etc, 'config')
}

beforeEach(() => {
  for (const name of ['VIOLIN_DEBIAN_MIRROR', 'no_proxy', 'NO_PROXY', 'http_proxy']) delete process.env[name]
  configureApt('')
  requests = []
  faults = []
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

function makePackage(
  name: string,
  contents: Readonly<Record<string, Buffer | string>>,
  links: Readonly<Record<string, string>> = {},
  compression = 'xz'
): Buffer {
  const root = mkdtempSync(join(folder, name))
  mkdirSync(join(root, 'DEBIAN'), { mode: 0o755 })
  for (const [path, content] of Object.entries({ ...contents, [`usr/share/doc/${name}/copyright`]: '' })) {
    mkdirSync(join(root, dirname(path)), { recursive: true, mode: 0o755 })
    writeFileSync(join(root, path), content)
  }
  for (const [path, target] of Object.entries(links)) symlinkSync(target, join(root, path))
  const control = `Package: ${name}\nVersion: 1\nArchitecture: all\nMaintainer: test\nDescription: test\n`
  writeFileSync(join(root, 'DEBIAN/control'), control)
  execFileSync('dpkg-deb', [`-Z${compression}`, '-z1', '--build', root], { stdio: 'pipe' })
  return readFileSync(`${root}.deb`)
}

const sha256 = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex')
const trusted = makeKey('trusted')
const stranger = makeKey('stranger')
const firewall = ['IP_NF_FILTER', 'IP_NF_NAT', 'IP6_NF_FILTER', 'IP6_NF_NAT']
const packages = {
  'debian-archive-keyring': makePackage('debian-archive-keyring', {
    'usr/share/keyrings/all.pgp': gpg(['--export'])
  }),
  tool: makePackage('tool', { 'usr/bin/tool': 'content' }),
  'base-files': makePackage('base-files', {
    'usr/share/common-licenses/GPL-2': '',
    'usr/share/common-licenses/LGPL-2.1': ''
  }),
  'busybox-static': makePackage('busybox-static', { 'usr/bin/busybox': '' }),
  libc6: makePackage('libc6', {
    'usr/lib/x86_64-linux-gnu/ld-linux-x86-64.so.2': '',
    'usr/lib/x86_64-linux-gnu/libc.so.6': ''
  }),
  'user-mode-linux': makeKernel('6.12.1'),
  'linux-image-amd64': makePackage('linux-image-amd64', {
    'boot/vmlinuz-6.12.1': 'for PCs',
    ...Object.fromEntries(
      ['builtin', 'builtin.modinfo', 'order'].map((name) => [`usr/lib/modules/6.12.1/modules.${name}`, ''])
    ),
    'usr/lib/modules/6.12.1/kernel/fs/erofs/erofs.ko.xz': execFileSync('xz', ['-0'], { input: '' })
  })
}

function makeKernel(release: string, options: readonly string[] = firewall): Buffer {
  return makePackage('user-mode-linux', {
    'usr/bin/linux.uml': release,
    [`usr/lib/uml/modules/${release}/modules.dep`]: '',
    'usr/share/doc/user-mode-linux/config.gz': gzipSync(options.map((name) => `CONFIG_${name}=m\n`).join(''))
  })
}

/** Serves the archive below `/new`, and returns the paths of its files. */
function publish(
  signer: string,
  codename = 'stable',
  changed: Partial<typeof packages> = {}
): { release: string; index: string; tool: string } {
  const all = Object.entries({ ...packages, ...changed })
  const stanzas = all.map(
    ([name, file]) =>
      `Package: ${name}\nVersion: 2+b1\nSource: src (2)\nBuilt-Using: libc (= 3)\nFilename: pool/${name}\nSHA256: ${sha256(file)}\n`
  )
  const packed = execFileSync('xz', ['-0'], { input: stanzas.join('\n') })
  const text = `Codename: ${codename}\nSHA256:\n ${sha256(packed)} ${packed.length} main/binary-amd64/Packages.xz\n`
  const release = '/new/dists/stable/InRelease'
  const index = `/new/dists/stable/main/binary-amd64/by-hash/SHA256/${sha256(packed)}`
  files = new Map(all.map(([name, file]) => [`/new/pool/${name}`, file]))
  files.set(release, gpg(['--local-user', signer, '--clearsign'], text)).set(index, packed)
  return { release, index, tool: '/new/pool/tool' }
}

/** Adds the suite `updates` with these packages and their further fields, and unpacks `tool` from both suites. */
async function unpackWithUpdates(
  updates: readonly (readonly [name: string, fields: string, file: Buffer])[],
  { signer = trusted, validUntil = 'Fri, 01 Jan 2100 00:00:00 UTC' } = {}
): Promise<string> {
  publish(trusted)
  const stanzas = updates.map(([name, fields, file]) => {
    files.set(`/security/${name}`, file)
    return `Package: ${name}\n${fields}\nFilename: ${name}\nSHA256: ${sha256(file)}\n`
  })
  const packed = execFileSync('xz', ['-0'], { input: stanzas.join('\n') })
  const text = `Codename: updates\nValid-Until: ${validUntil}\nSHA256:\n ${sha256(packed)} 1 main/binary-amd64/Packages.xz\n`
  files.set('/security/dists/updates/InRelease', gpg(['--local-user', signer, '--clearsign'], text))
  files.set(`/security/dists/updates/main/binary-amd64/by-hash/SHA256/${sha256(packed)}`, packed)
  const suites = [suiteAt(`${origin}/new`), { ...suiteAt(`${origin}/security`), codename: 'updates' }]
  const root = join(mkdtempSync(join(folder, 'image-')), 'root')
  await unpackPackages(suites, ['tool'], root, () => undefined)
  return root
}

function suiteAt(...mirrors: readonly string[]): Suite {
  return { mirrors, codename: 'stable', signers: [trusted] }
}

function fetchTool(
  suite = suiteAt(`${origin}/old`, `${origin}/new`),
  work = mkdtempSync(join(folder, 'work-'))
): ReturnType<typeof fetchPackages> {
  return fetchPackages(suite, 'amd64', ['tool'], work)
}

/** Returns a new checkout that has the guest system, and a function that reads a file of it. */
async function setUp(): Promise<[Places, (path: string) => string]> {
  const home = mkdtempSync(join(folder, 'home-'))
  const places = {
    suite: () => suiteAt(`${origin}/new`),
    cache: join(home, 'cache'),
    root: join(home, 'root')
  }
  publish(trusted)
  await installPart('x64', places)
  return [places, (path) => readFileSync(join(places.root, 'x64', path), 'utf8')]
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
  await assert.rejects(fetchTool(undefined, work), /is not signed by Debian/)
  assert.deepEqual(globSync('**/tool', { cwd: work }), [])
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

test('rejects a package that is cut off or damaged, and unpacks the next one', async () => {
  const damaged = Buffer.from(packages.tool).fill(1, packages.tool.length - 100)
  for (const tool of [packages.tool.subarray(0, -100), damaged]) {
    publish(trusted, 'stable', { tool })
    await assert.rejects(fetchTool(), /tool cannot be unpacked/)
  }
  publish(trusted)
  await fetchTool()
})

test('repeats a download that the server or the network fails, as often as apt does', async () => {
  const suite = suiteAt(`${origin}/new`)
  publish(trusted)
  faults = [503, 'cut']
  await fetchTool(suite)
  configureApt('Acquire::Retries "1";')
  faults = [503, 503]
  await assert.rejects(fetchTool(suite), /InRelease cannot be downloaded: status 503/)
  faults = [403]
  await assert.rejects(fetchTool(suite), /status 403/)
})

test("takes the next mirror after another vendor's archive with the same suite", async () => {
  const { release } = publish(stranger)
  const foreign = [...files].map(([path, file]) => [path.replace('/new/', '/old/'), file] as const)
  publish(trusted)
  for (const [path, file] of foreign) files.set(path, file)
  await fetchTool()
  assert.ok(requests.includes(release))
})

test("prefers apt's mirrors of Debian, and takes no mirror of Ubuntu or of security updates", () => {
  writeFileSync(join(folder, 'mirrors'), '# cloud\nhttps://listed.invalid/debian\tpriority:1\n')
  configureApt(
    '',
    `deb http://ubuntu.invalid/ubuntu noble main
    deb http://near.invalid/debian-security bookworm-security main
    deb http://me:secret@near.invalid:81/debian bookworm main contrib
    deb http://me:secret@near.invalid:81/debian bookworm-updates main
    deb file:/media/debian trixie main
    deb mirror+file://${folder}/mirrors trixie main\n`
  )
  const own = ['http://near.invalid:81/debian', 'https://listed.invalid/debian']
  assert.deepEqual(aptMirrors(), own)
  assert.deepEqual(withChosenMirror(suiteAt('usual')).mirrors, [...own, 'usual'])
  process.env['VIOLIN_DEBIAN_MIRROR'] = 'chosen/'
  assert.deepEqual(withChosenMirror(suiteAt('usual')).mirrors, ['chosen'])
})

test("downloads through apt's proxy", async () => {
  publish(trusted)
  configureApt(`Acquire::http::Proxy "${origin}";`)
  await fetchTool(suiteAt('http://mirror.invalid/new'))
  assert.ok(requests.includes('http://mirror.invalid/new/pool/tool'))
})

test("chooses a proxy in apt's order: for the host, detected, for all, of the environment", () => {
  const proxyOf = (settings: string, scheme = 'http'): string | undefined => {
    configureApt(settings)
    return aptAccess(`${scheme}://mirror.invalid`).env[`${scheme}_proxy`]
  }
  process.env['http_proxy'] = 'environment'
  writeFileSync(join(folder, 'detect'), '#!/bin/sh\necho detected\n', { mode: 0o755 })
  const all = 'Acquire::http::Proxy "all";'
  const detect = `${all} Acquire::http::Proxy-Auto-Detect "${folder}/detect";`
  const forHost = (proxy: string): string => `${detect} Acquire::http::Proxy::mirror.invalid "${proxy}";`
  assert.deepEqual(
    ['', all, detect, forHost('own'), forHost('DIRECT')].map((settings) => proxyOf(settings)),
    ['environment', 'all', 'detected', 'own', undefined]
  )
  assert.equal(proxyOf(all, 'https'), 'all')
})

test('fetches the kernel for QEMU only on request, and doctor shows the versions of both parts', async () => {
  const [places, read] = await setUp()
  const shown = (): string =>
    checkGuestSystem(join(places.root, 'x64'))
      .map(({ detail }) => detail)
      .join('\n')
  await updatePart('qemu', places)
  assert.ok(!requests.includes('/new/pool/linux-image-amd64'))
  assert.match(shown(), /^busybox-static 2\+b1, user-mode-linux 2\+b1, libc6 2\+b1; fetched 20[\d-]+$/m)
  await installPart('qemu', places)
  assert.equal(read('pc/vmlinuz'), 'for PCs')
  if (process.arch === 'x64') assert.match(shown(), /^linux-image-amd64 2\+b1; fetched /m)
  await updatePart('x64', places)
  assert.ok(existsSync(join(places.root, 'x64/pc/vmlinuz')))
})

test('only an update brings a correction, also to the next checkout of the user', async () => {
  const [places, read] = await setUp()
  publish(trusted, 'stable', { 'user-mode-linux': makeKernel('6.12.2') })
  await installPart('x64', places)
  assert.equal(read('linux.uml'), '6.12.1')
  await updatePart('x64', places)
  assert.equal(read('linux.uml'), '6.12.2')
  files.clear()
  rmSync(places.root, { recursive: true })
  await installPart('x64', places)
  assert.equal(read('linux.uml'), '6.12.2')
})

test('an update keeps the kernel if the new one is of another series or lacks the firewall', async () => {
  const [places, read] = await setUp()
  const faulty = [
    [makeKernel('7.2.1'), /7\.2\.1 is not of the series 6\.12/],
    [makeKernel('6.12.3', firewall.slice(1)), /6\.12\.3 lacks the firewall \(IP_NF_FILTER\)/]
  ] as const
  for (const [kernel, error] of faulty) {
    publish(trusted, 'stable', { 'user-mode-linux': kernel })
    await assert.rejects(updatePart('x64', places), error)
    assert.equal(read('linux.uml'), '6.12.1')
  }
  rmSync(places.root, { recursive: true })
  await installPart('x64', places)
  assert.equal(read('linux.uml'), '6.12.1')
})

test('an image gets the security update of a package and its dependencies, in each compression', async () => {
  const root = await unpackWithUpdates([
    ['tool', 'Version: 3\nDepends: library', makePackage('tool', { 'bin/tool': 'corrected' }, {}, 'gzip')],
    ['library', 'Version: 1\nDepends: busybox-static', makePackage('library', { 'lib/a': 'a' }, {}, 'none')]
  ])
  const contents = ['bin/tool', 'lib/a', 'bin/busybox'].map((path) =>
    readFileSync(join(root, 'usr', path), 'utf8')
  )
  assert.deepEqual(contents, ['corrected', 'a', ''])
  assert.deepEqual(globSync('*', { cwd: dirname(root) }), ['root'])
})

test('builds no image if the security updates have expired or have the signature of another key', async () => {
  await assert.rejects(unpackWithUpdates([], { signer: stranger }), /updates at \S+ is not signed by Debian/)
  await assert.rejects(
    unpackWithUpdates([], { validUntil: 'Wed, 01 Jan 2020 00:00:00 UTC' }),
    /expired on Wed/
  )
})

test('uses an expired index if apt is configured to', async () => {
  configureApt('Acquire::Check-Valid-Until "false";')
  const update = ['tool', 'Version: 3', makePackage('tool', { 'bin/tool': 'archived' })] as const
  const root = await unpackWithUpdates([update], { validUntil: 'Wed, 01 Jan 2020 00:00:00 UTC' })
  assert.equal(readFileSync(join(root, 'usr/bin/tool'), 'utf8'), 'archived')
})

test('follows an absolute link of a package inside the image', async () => {
  const outside = mkdtempSync(join(folder, 'outside-'))
  const root = await unpackWithUpdates([
    [
      'tool',
      'Version: 3\nDepends: data',
      makePackage('tool', { [`${outside}/first`]: '' }, { run: outside })
    ],
    ['data', 'Version: 1', makePackage('data', { 'run/second': '' })]
  ])
  assert.ok(statSync(join(root, outside, 'second')).isFile())
  assert.deepEqual(globSync('*', { cwd: outside }), [])
})
