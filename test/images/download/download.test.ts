/** Downloads, with the proxies and CA certificates of the user. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { type AddressInfo, createServer as createTcpServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, test, type TestContext } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { inspect } from 'node:util'
import { connectTunnel } from '#images/download/connect.ts'
import { download, type DownloadOptions } from '#images/download/download.ts'
import { authorityOf, proxyFor } from '#images/download/proxy.ts'
import { type Certificate, makeCertificate, startProxy } from '../proxies.ts'

const folder = mkdtempSync(join(tmpdir(), 'violin-download-'))
after(() => rmSync(folder, { recursive: true }))
const trusted = makeCertificate(folder, 'files.test')
// OpenSSL then takes this folder for /etc/ssl/certs.
process.env['SSL_CERT_DIR'] = folder

async function serve(context: TestContext, answer: RequestListener, tls?: Certificate): Promise<number> {
  const server = tls === undefined ? createServer(answer) : createTlsServer(tls, answer)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  context.after(() => void server.close())
  return (server.address() as AddressInfo).port
}

/** Answers the first bytes of each connection, and closes it. */
async function serveBytes(context: TestContext, answer: string): Promise<number> {
  const server = createTcpServer((socket) =>
    socket.on('error', () => undefined).once('data', () => socket.end(answer))
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  context.after(() => void server.close())
  return (server.address() as AddressInfo).port
}

function through(t: TestContext, proxy = ''): DownloadOptions {
  return { signal: t.signal, proxy: (url) => proxyFor(url, { all_proxy: proxy }) }
}

function chosen(url: string, env: NodeJS.ProcessEnv): string | null {
  const proxy = proxyFor(new URL(url), env)
  return proxy === null ? null : `${proxy.scheme} ${authorityOf(proxy)}`
}

test('reads the proxy variables as curl does', () => {
  const cases: [NodeJS.ProcessEnv, https: string | null, http: string | null][] = [
    [{ https_proxy: '127.0.0.1:3128' }, 'http 127.0.0.1:3128', null],
    [{ https_proxy: 'a:80', HTTPS_PROXY: 'b:1', HTTP_PROXY: 'b:1' }, 'http a:80', null],
    [{ https_proxy: '', HTTPS_PROXY: 'SOCKS5H://[fd00::1]/' }, 'socks5h [fd00::1]:1080', null],
    [{ http_proxy: 'https://a', ALL_PROXY: 'socks://b:9' }, 'socks4 b:9', 'https a:443']
  ]
  for (const [env, ...expected] of cases)
    assert.deepEqual([chosen('https://x.test', env), chosen('http://x.test', env)], expected)
  for (const value of ['ftp://me:secret@a', 'a:port', 'http://'])
    assert.throws(
      () => chosen('https://x.test', { https_proxy: value }),
      /^ViolinError: https_proxy does not name a proxy$/
    )
})

test('uses no proxy for loopback and the entries of no_proxy', () => {
  const env = { all_proxy: 'p:1', NO_PROXY: 'Example.org, .lan 10.1.0.0/16,fd00::5,reg.test:5000' }
  const direct = 'localhost 127.0.0.2 [::1] example.org a.example.org. lan 10.1.2.3 [fd00::5] reg.test:5000'
  for (const host of direct.split(' ')) assert.equal(chosen(`https://${host}`, env), null, host)
  for (const host of ['badexample.org', '10.2.0.1', '[fd00::6]', 'reg.test', '127.0.0.1.example.com'])
    assert.equal(chosen(`https://${host}`, env), 'http p:1', host)
  assert.equal(chosen('https://x.test', { all_proxy: 'invalid:', no_proxy: '*' }), null)
})

test('downloads through HTTP and SOCKS proxies, and trusts the CAs of the system', async (t) => {
  using proxy = await startProxy()
  const answer: RequestListener = ({ url }, response) => void response.end(url)
  const plain = await serve(t, answer)
  const secure = await serve(t, answer, trusted)
  for (const value of [`me:a%40b@${proxy.host}`, `socks5h://${proxy.host}`, `socks5h://me:pw@${proxy.host}`])
    for (const origin of [`https://files.test:${secure}`, `http://files.test:${plain}`]) {
      const { body } = await download(`${origin}/a?b`, through(t, value))
      assert.equal(await text(body), '/a?b')
    }
  assert.deepEqual(proxy.requests, [
    'CONNECT files.test me:a@b',
    'GET files.test me:a@b',
    'SOCKS files.test',
    'SOCKS files.test',
    'SOCKS files.test me:pw',
    'SOCKS files.test me:pw'
  ])
  await assert.rejects(
    download(`https://other.test:${secure}`, through(t, proxy.host)),
    /the connection to other.test:\d+ through the proxy 127.0.0.1:\d+ failed: Hostname/
  )
  await assert.rejects(
    download('https://files.test', through(t, `socks5h://me:secret@127.0.0.1:${plain}`)),
    (error: Error) => {
      assert.match(error.message, /failed: .*invalid Socks5 initial handshake/)
      assert.doesNotMatch(inspect(error, { depth: 9 }), /secret/)
      return true
    }
  )
})

test('a tunnel keeps the bytes that arrive with the answer of its proxy', async (t) => {
  const answers = { http: 'HTTP/1.1 200 OK\r\n\r\n', socks4a: '\0Z\0\0\0\0\0\0' }
  for (const [scheme, answer] of Object.entries(answers)) {
    const port = await serveBytes(t, `${answer}greeting`)
    const proxy = through(t, `${scheme}://127.0.0.1:${port}`).proxy(new URL('https://files.test'))
    const tunnel = await connectTunnel(proxy ?? assert.fail(), 'files.test', 1, t.signal)
    const [first] = (await once(tunnel, 'data')) as [Buffer]
    assert.equal(String(first), 'greeting', scheme)
  }
})

test('reports a proxy that refuses a tunnel or closes the connection', async (t) => {
  for (const [scheme, answer, reason] of [
    ['http', 'HTTP/1.1 403 Forbidden\r\nContent-Length: 2\r\n\r\nno', /it answers with status 403$/],
    ['http', '', /closed$/],
    ['socks5h', '', /closed$/]
  ] as const) {
    const options = through(t, `${scheme}://127.0.0.1:${await serveBytes(t, answer)}`)
    await assert.rejects(download('https://files.test', options), reason)
  }
})

test('a slow reader gets the whole body from a server that then closes the connection', async (t) => {
  for (const size of [65_536, 70_000, 1_000_000])
    for (const length of ['', `Content-Length: ${size}\r\n`]) {
      const port = await serveBytes(t, `HTTP/1.0 200 OK\r\n${length}\r\n${'x'.repeat(size)}`)
      const { body } = await download(`http://127.0.0.1:${port}`, through(t))
      await pause(50)
      assert.equal((await text(body)).length, size)
    }
})

test('a login follows redirects only within its server', async (t) => {
  const other = await serve(t, ({ headers }, response) => void response.end(headers.authorization ?? 'none'))
  const targets: Record<string, string> = {
    '/here': '/end',
    '/away': `http://127.0.0.1:${other}`,
    '/loop': '/loop'
  }
  const port = await serve(t, ({ url = '', headers }, response) => {
    const location = targets[url]
    if (location !== undefined) response.writeHead(307, { location })
    response.end(headers.authorization)
  })
  const get = async (path: string): Promise<string> => {
    const options = { ...through(t), headers: { authorization: 'mine' } }
    return text((await download(`http://127.0.0.1:${port}${path}`, options)).body)
  }
  assert.deepEqual([await get('/here'), await get('/away')], ['mine', 'none'])
  await assert.rejects(get('/loop'), /redirects over 10 times/)
})

test('a slow reader gets the bytes that arrived before the connection was lost', async (t) => {
  const port = await serve(t, (_, response) => {
    response.writeHead(200, { 'content-length': 100 })
    response.write('first half', () => response.destroy())
  })
  const { body } = await download(new URL(`http://127.0.0.1:${port}/`), through(t))
  // The loss of the connection arrives meanwhile.
  await pause(200)
  const chunks: Uint8Array[] = []
  await assert.rejects(async () => {
    for await (const chunk of body) chunks.push(chunk)
  }, /the connection to \S+ failed/)
  assert.equal(Buffer.concat(chunks).toString(), 'first half')
})
