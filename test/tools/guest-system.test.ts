/** Fetches the guest system and the packages of images from a small signed archive. */
import assert from 'node:assert/strict'
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { checkGuestSystem } from '#daemon/doctor/guest-system.ts'
import { aptAccess, aptMirrors } from '#images/debian/archive/apt-settings.ts'
import { withChosenMirror } from '#images/debian/archive/suites.ts'
import {
  configureApt,
  faults,
  fetchTool,
  files,
  firewall,
  folder,
  makeKernel,
  makePackage,
  origin,
  packages,
  publish,
  requests,
  stranger,
  suiteAt,
  trusted,
  unpackWithUpdates
} from '../images/debian/signed-archive.ts'
import { fileNeeds, program } from '../support/abilities.ts'
import { installPart, type Places, replace, updatePart } from '../../tools/guest-system/install.ts'

await fileNeeds(program('depmod', 'kmod'))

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
  faults.push(503, 'cut')
  await fetchTool(suite)
  configureApt('Acquire::Retries "1";')
  faults.push(503, 503)
  await assert.rejects(fetchTool(suite), /InRelease cannot be downloaded: status 503/)
  faults.push(403)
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
  const own = [
    'http://me:secret@near.invalid:81/debian',
    'file:/media/debian',
    'https://listed.invalid/debian'
  ]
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
    return aptAccess(`${scheme}://mirror.invalid`).proxy()?.host
  }
  process.env['http_proxy'] = 'environment'
  writeFileSync(join(folder, 'detect'), '#!/bin/sh\necho http://detected\n', { mode: 0o755 })
  const all = 'Acquire::http::Proxy "http://all";'
  const detect = `${all} Acquire::http::Proxy-Auto-Detect "${folder}/detect";`
  const forHost = (proxy: string): string => `${detect} Acquire::http::Proxy::mirror.invalid "${proxy}";`
  assert.deepEqual(
    ['', all, detect, forHost('http://own'), forHost('DIRECT')].map((settings) => proxyOf(settings)),
    ['environment', 'all', 'detected', 'own', undefined]
  )
  assert.equal(proxyOf(all, 'https'), 'all')
})

test('as in apt, a proxy has port 80 by default, and a value such as false means none', () => {
  process.env['http_proxy'] = 'http://environment'
  const portOf = (value: string): number | undefined => {
    configureApt(`Acquire::http::Proxy "${value}";`)
    return aptAccess('http://mirror.invalid').proxy()?.port
  }
  const values = ['', 'http://a/', 'http://a:3142', 'https://a', 'socks5h://a', 'false']
  assert.deepEqual(values.map(portOf), [80, 80, 3142, 443, 1080, undefined])
  assert.throws(() => portOf('ftp://a'), /apt's option Proxy does not name a proxy/)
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

test('uses an expired index if apt is configured to, and warns', async () => {
  const warnings: string[] = []
  configureApt('Acquire::Check-Valid-Until "false";')
  const update = ['tool', 'Version: 3', makePackage('tool', { 'bin/tool': 'archived' })] as const
  const root = await unpackWithUpdates([update], {
    validUntil: 'Wed, 01 Jan 2020 00:00:00 UTC',
    warn: (text) => warnings.push(text)
  })
  assert.match(warnings.join(), /^building without security updates after Wed/)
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

test('names the folder whose disk is full, and leaves nothing in it', async () => {
  const cache = mkdtempSync(join(folder, 'cache-'))
  const fill = async (work: string): Promise<string> => {
    writeFileSync(join(work, 'half'), 'x')
    throw Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC' })
  }
  await assert.rejects(replace(join(cache, 'part'), fill), { message: `the disk of ${cache} is full` })
  assert.deepEqual(globSync('{*,.*}', { cwd: cache }), [])
})
