/** Downloads from mirrors and over networks with which apt works, too. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer, type Server, type ServerResponse } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { type AddressInfo, connect } from 'node:net'
import { dirname, join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { inspect } from 'node:util'
import { gzipSync } from 'node:zlib'
import { imageSuites } from '#images/debian/archive/suites.ts'
import { ProgressLine } from '#terminal/progress-line.ts'
import { fileNeeds, program } from '../../support/abilities.ts'
import { makeCertificate } from '../proxies.ts'
import {
  answer,
  configureApt,
  fetchTool,
  files,
  folder,
  gpg,
  handlers,
  makePackage,
  origin,
  publish,
  requests,
  sha256,
  suiteAt,
  trusted,
  unpackWithUpdates
} from './signed-archive.ts'

await fileNeeds(program('openssl'))

const content = randomBytes(100_000)
const tool = makePackage('tool', { 'usr/bin/tool': content })
const mirror = `${origin}/new`
const indexFolder = '/new/dists/stable/main/binary-amd64'
/** Only the expiry of this limit is tested: a server that answers gets the default. */
const shortSilence = 'Acquire::http::Timeout "0.01";'

/** Serves the large `tool`. `send` gets the start of the requested range. */
function serveTool(send: (response: ServerResponse, from: number) => void): void {
  publish(trusted, 'stable', { tool })
  handlers.length = 0
  handlers.push(({ url, headers }, response) => {
    if (url !== '/new/pool/tool') return false
    send(response, Number(/\d+/.exec(headers.range ?? '')?.[0] ?? 0))
    return true
  })
}

function writeRangeHead(response: ServerResponse, from: number): ServerResponse {
  const range = `bytes ${from}-${tool.length - 1}/${tool.length}`
  return response.writeHead(206, { 'content-length': tool.length - from, 'content-range': range })
}

function sendAndCut(response: ServerResponse, from: number, bytes: number): void {
  const head =
    from === 0 ? response.writeHead(200, { 'content-length': tool.length }) : writeRangeHead(response, from)
  head.write(tool.subarray(from, from + bytes), () => response.socket?.end())
}

async function assertDelivers(...mirrors: readonly string[]): Promise<void> {
  const [fetched] = await fetchTool(suiteAt(...mirrors))
  assert.ok(readFileSync(join(fetched?.folder ?? '', 'usr/bin/tool')).equals(content))
}

async function listen(t: TestContext, server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  return (server.address() as AddressInfo).port
}

/** Serves the archive by HTTPS as `mirror.invalid`, behind a proxy. Returns the proxy, and the setting for the CA. */
async function serveSecurely(t: TestContext): Promise<{ proxy: string; trust: string }> {
  const port = await listen(t, createTlsServer(makeCertificate(folder, 'mirror.invalid'), answer))
  const proxy = createServer().on('connect', (_request, client) => {
    const server = connect(port, '127.0.0.1')
    for (const socket of [client, server]) socket.on('error', () => undefined)
    client.write('HTTP/1.1 200 OK\r\n\r\n')
    client.pipe(server).pipe(client)
  })
  const trust = `Acquire::https::CaInfo "${folder}/mirror.invalid.crt";`
  return { proxy: `http://127.0.0.1:${await listen(t, proxy)}`, trust }
}

function requireLogin(login: string): void {
  handlers.unshift(({ headers }, response) => {
    const isKnown = headers.authorization === `Basic ${btoa(login)}`
    if (!isKnown) response.writeHead(401).end()
    return !isKnown
  })
}

test('resumes after each cut without using up an attempt, and shows the progress', async (t) => {
  const shown = t.mock.method(ProgressLine.prototype, 'show')
  configureApt('Acquire::Retries "0";')
  const starts: number[] = []
  serveTool((response, from) => {
    starts.push(from)
    sendAndCut(response, from, 20_000)
  })
  await assertDelivers(mirror)
  assert.deepEqual(starts, [0, 20_000, 40_000, 60_000, 80_000, 100_000])
  const texts = shown.mock.calls.map((call) => call.arguments[0])
  assert.ok(texts.includes('setup: downloading tool: 0.1 of 0.1 MiB'), texts.join())
})

const wrongRanges: Readonly<Record<string, (response: ServerResponse, from: number) => void>> = {
  'rejects a range': (response) => response.writeHead(416).end(),
  'ignores a range': (response) => response.end(tool),
  'begins a range too early': (response, from) =>
    writeRangeHead(response, from - 9).end(tool.subarray(from - 9)),
  'begins a range too late': (response, from) =>
    writeRangeHead(response, from + 9).end(tool.subarray(from + 9)),
  'sends the whole file as a range': (response) => response.writeHead(206).end(tool),
  'sends other bytes as a range': (response, from) =>
    writeRangeHead(response, from).end(tool.subarray(0, -from))
}
for (const [fault, sendRange] of Object.entries(wrongRanges))
  test(`completes a download from a server that ${fault}`, async () => {
    const starts: number[] = []
    serveTool((response, from) => {
      if (starts.push(from) === 1) sendAndCut(response, 0, 20_000)
      else if (from === 0) response.end(tool)
      else sendRange(response, from)
    })
    await assertDelivers(mirror)
    assert.deepEqual(starts.slice(0, 2), [0, 20_000])
  })

test("gives up after apt's limit of silence, and asks a mirror that never answered only once", async () => {
  configureApt(shortSilence)
  handlers.push(() => true)
  await assert.rejects(fetchTool(suiteAt(mirror)), /InRelease cannot be downloaded: .*no answer for 0.01 s/)
  assert.ok(requests.length <= 1)
})

test('waits as long as a mirror with status 503 asks', async () => {
  configureApt('Acquire::Retries "1";')
  let availableAt: number | undefined
  serveTool((response) => {
    availableAt ??= performance.now() + 1_900
    if (performance.now() < availableAt) response.writeHead(503, { 'retry-after': '2' }).end()
    else response.end(tool)
  })
  await assertDelivers(mirror)
})

test('finds an index by its name if by-hash is missing, forbidden or outdated', async () => {
  for (const status of [404, 403, 200]) {
    const { index } = publish(trusted, 'stable', { tool })
    files.set(`${indexFolder}/Packages.xz`, files.get(index) ?? assert.fail())
    handlers[0] = ({ url }, response) => url === index && response.writeHead(status).end('old').writableEnded
    await assertDelivers(mirror)
  }
})

test('takes an index with gzip or without compression, and a signature in Release.gpg', async () => {
  for (const name of ['Packages.gz', 'Packages']) {
    const { index, release } = publish(trusted, 'stable', { tool })
    const plain = execFileSync('xz', ['-d'], { input: files.get(index) })
    const forms = { 'Packages.xz': Buffer.from('absent'), 'Packages.gz': gzipSync(plain), Packages: plain }
    const lines = Object.entries(forms).map(
      ([one, file]) => ` ${sha256(file)} ${file.length} main/binary-amd64/${one}\n`
    )
    const text = `Codename: stable\nSHA256:\n${lines.join('')}`
    files.delete(release)
    files.set(`${indexFolder}/${name}`, name === 'Packages' ? plain : forms['Packages.gz'])
    files.set('/new/dists/stable/Release', Buffer.from(text))
    files.set(
      '/new/dists/stable/Release.gpg',
      gpg(['--local-user', trusted, '--armor', '--detach-sign'], text)
    )
    await assertDelivers(mirror)
    files.set('/new/dists/stable/Release', Buffer.from(`Label: x\n${text}`))
    await assert.rejects(fetchTool(suiteAt(mirror)), /is not signed by Debian/)
    files.delete('/new/dists/stable/Release.gpg')
    await assert.rejects(fetchTool(suiteAt(mirror)), /has no signature/)
  }
})

test('names the update of a mirror whose index is older than its release, and takes the next mirror', async () => {
  const { index } = publish(trusted, 'stable', { tool })
  for (const [path, file] of new Map(files))
    if (path !== index) files.set(path.replace('/new/', '/old/'), file)
  files.set(`${indexFolder.replace('/new/', '/old/')}/Packages.xz`, Buffer.from('older'))
  await assert.rejects(
    fetchTool(suiteAt(`${origin}/old`)),
    /Packages.xz has another hash .* update of the mirror/
  )
  await assertDelivers(`${origin}/old`, mirror)
})

test('reads a mirror in a folder', async () => {
  publish(trusted, 'stable', { tool })
  for (const [path, file] of files) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), file)
  }
  await assertDelivers(`file:${folder}/new`)
})

test('sends the password of an address to its mirror, and not to the target of a redirect', async (t) => {
  const logins: (string | undefined)[] = []
  const other = createServer(({ headers }, response) => {
    logins.push(headers.authorization)
    response.end(tool)
  })
  const location = `http://127.0.0.1:${await listen(t, other)}/tool`
  serveTool((response) => response.writeHead(302, { location }).end())
  requireLogin('me:s@e/cret')
  for (const password of ['s%40e%2Fcret', 's@e/cret'])
    await assertDelivers(mirror.replace('//', `//me:${password}@`))
  assert.deepEqual(logins, [undefined, undefined])
})

test('prints no password', async (t) => {
  const written = t.mock.method(process.stderr, 'write', () => true)
  publish(trusted)
  const withLogin = (address: string): string => address.replace('//', '//me:12/secret@')
  const assertHidden = (message: RegExp, ...mirrors: readonly string[]): Promise<void> =>
    assert.rejects(fetchTool(suiteAt(...mirrors)), (error: Error) => {
      assert.match(error.message, message)
      assert.doesNotMatch(inspect([error, written.mock.calls], { depth: 9 }), /secret/)
      return true
    })
  await assertHidden(/is not at/, withLogin(`${origin}/old`))
  await assertHidden(/does not name a mirror/, 'me:secret@mirror.invalid/debian')
  requireLogin('me:other')
  await assertHidden(/rejects the login/, withLogin(mirror), mirror)
  await assertHidden(/needs a login/, mirror)
})

test("takes a login from apt's auth.conf, for HTTP only if the entry names that scheme", async () => {
  publish(trusted, 'stable', { tool })
  requireLogin('me:secret')
  const etc = configureApt('')
  const host = origin.slice('http://'.length)
  const misfits = [
    `machine ${host} login me password secret`,
    `machine ${origin}/old login me password other`,
    `# machine ${origin} login me password other`
  ]
  writeFileSync(join(etc, 'auth.conf'), misfits.join('\n'))
  await assert.rejects(fetchTool(suiteAt(mirror)), /needs a login/)
  mkdirSync(join(etc, 'auth.conf.d'))
  writeFileSync(join(etc, 'auth.conf.d/campus.conf'), `machine ${mirror}/\n  login me\n  password secret\n`)
  await assertDelivers(mirror)
})

test('tries HTTPS while port 80 is silent', async (t) => {
  publish(trusted, 'stable', { tool })
  const { proxy, trust } = await serveSecurely(t)
  let silentRequests = 0
  const silent = await listen(
    t,
    createServer(() => silentRequests++)
  )
  configureApt(`${trust} Acquire::http::Proxy "127.0.0.1:${silent}"; Acquire::https::Proxy "${proxy}";`)
  await assertDelivers('http://mirror.invalid/new')
  assert.equal(silentRequests, 1)
})

test("follows a redirect to HTTPS through apt's proxy for HTTPS", async (t) => {
  serveTool((response) => response.writeHead(302, { location: 'https://mirror.invalid/moved' }).end())
  files.set('/moved', tool)
  const { proxy, trust } = await serveSecurely(t)
  configureApt(`${trust} Acquire::https::Proxy "${proxy}";`)
  await assertDelivers(mirror)
})

test('names a slow clock, unless apt ignores dates', async (t) => {
  publish(trusted, 'stable', { tool })
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() - 3 * 3_600_000 })
  await assert.rejects(fetchTool(suiteAt(mirror)), {
    message: /^the clock of this computer is slow/,
    remedy: /set the clock/
  })
  configureApt('Acquire::Check-Date "false";')
  await assertDelivers(mirror)
})

test("takes security updates from apt's source for them, in both formats of sources", () => {
  const etc = configureApt(
    '',
    'deb http://me:secret@near.invalid/ trixie main\ndeb http://first.invalid/sec/ trixie-security main\n'
  )
  mkdirSync(join(etc, 'sources.list.d'))
  const stanza = 'Types: deb\nURIs: https://second.invalid/sec\nSuites: stable-security\nComponents: main\n'
  writeFileSync(join(etc, 'sources.list.d/security.sources'), stanza)
  assert.deepEqual(imageSuites()[1]?.mirrors.slice(0, 4), [
    'http://first.invalid/sec',
    'https://second.invalid/sec',
    'http://me:secret@near.invalid/debian-security',
    'http://deb.debian.org/debian-security'
  ])
})

test('builds with a warning if the security updates have expired after the end of their support', async () => {
  const warnings: string[] = []
  const validUntil = 'Wed, 01 Jan 2020 00:00:00 UTC'
  const update = ['tool', 'Version: 3', makePackage('tool', { 'bin/tool': 'last' })] as const
  const root = await unpackWithUpdates([update], {
    validUntil,
    supportEnds: '2020-01-01',
    warn: (text) => warnings.push(text)
  })
  assert.equal(readFileSync(join(root, 'usr/bin/tool'), 'utf8'), 'last')
  assert.deepEqual(warnings, [`building without security updates after ${validUntil}`])
})

test('builds with a warning if no mirror has security updates, but not if their index is missing', async () => {
  const warnings: string[] = []
  let missing = /^\/security/
  handlers.push(({ url = '' }, response) => missing.test(url) && response.writeHead(404).end().writableEnded)
  await unpackWithUpdates([], { warn: (text) => warnings.push(text) })
  assert.match(warnings.join(), /^building without security updates: Debian updates is not at /)
  missing = /^\/security.*binary/
  await assert.rejects(unpackWithUpdates([]), /has no packages for amd64/)
})

test('refuses security updates that have no signature', async () => {
  handlers.push(
    ({ url = '' }, response) =>
      /^\/security.*InRelease$/.test(url) && response.end('Codename: updates\n').writableEnded
  )
  await assert.rejects(unpackWithUpdates([], { warn: () => undefined }), /updates at .* has no signature/)
})
