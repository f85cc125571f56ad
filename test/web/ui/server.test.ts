/** Who can use the server of the dashboard. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { request as httpRequest, type IncomingMessage } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { text } from 'node:stream/consumers'
import { WebSocket } from 'ws'
import { connectApi } from '#api/client.ts'
import type { ListRow } from '#api/results.ts'
import { serveApi } from '#api/server.ts'
import { type Dashboard, serveDashboard } from '#web/ui/server.ts'
import { parseTopology } from '#topology/parse.ts'
import { createMemoryService } from '../../api/memory-service.ts'
import { idOf, type ScriptedMesh, scriptMesh } from '../../slow/dashboard/members.ts'

interface Answer {
  readonly status: number
  readonly body: {
    readonly ok?: unknown
    readonly key?: string
    readonly error?: { readonly message: string }
  }
}

const net = parseTopology(
  '{ name: net, lans: { lan1: { subnet: 10.0.0.0/24 } }, hosts: { a: { lan: lan1, ip: 10.0.0.9 } } }',
  {
    file: 'net',
    readFile: () => assert.fail()
  }
)

describe('the server of the dashboard', () => {
  const stack = new AsyncDisposableStack()
  const addresses: string[] = []
  let dashboard: Dashboard
  let origin: string
  let mesh: ScriptedMesh
  before(async () => {
    const folder = await mkdtemp(join(tmpdir(), 'violin-dashboard-'))
    stack.defer(() => rm(folder, { recursive: true, force: true }))
    const api = join(folder, 'api.sock')
    const daemon = createMemoryService()
    mesh = scriptMesh(daemon, 6)
    for await (const _ of daemon.apply({ topology: net, wait: true, timeoutMs: 1 }));
    const server = await serveApi(api, daemon)
    stack.defer(() => server.close())
    const opened = (address: string): void => void addresses.push(address)
    dashboard = stack.use(await serveDashboard({ service: connectApi(api), api, port: 0, opened }))
    origin = new URL(dashboard.address).origin
  })
  after(() => stack.disposeAsync())

  const send = async (path: string, body: string, headers: Record<string, string> = {}): Promise<Answer> => {
    const asked = httpRequest(origin + path, { method: 'POST', headers: { origin, ...headers } })
    asked.end(body)
    const [response] = (await once(asked, 'response')) as [IncomingMessage]
    return { status: response.statusCode ?? 0, body: JSON.parse(await text(response)) as Answer['body'] }
  }
  const newKey = async (): Promise<string> => {
    return (await send('/key', new URL(dashboard.address).hash.slice(1))).body.key ?? ''
  }

  it('gives a key for a code once, and answers with the key', async () => {
    const code = new URL(dashboard.address).hash.slice(1)
    const { body } = await send('/key', code)
    const authorization = `Bearer ${body.key}`
    const { ok } = (await send('/api/list', '{}', { authorization })).body
    assert.deepEqual(
      (ok as ListRow[]).map(({ name }) => name),
      ['net']
    )
    assert.equal((await send('/key', code)).status, 401)
    assert.deepEqual(addresses, [dashboard.address])
  })

  it('serves the manual without a key, and no file beside it', async () => {
    const get = async (path: string): Promise<string> => {
      const [response] = (await once(httpRequest(origin, { path }).end(), 'response')) as [IncomingMessage]
      return `${response.resume().statusCode} ${response.headers['content-type']}`
    }
    assert.equal(await get('/manual/'), '200 text/html; charset=utf-8')
    assert.equal(await get('/manual/docs/pictures/dashboard-map.png'), '200 image/png')
    assert.equal(await get('/manual/examples/web.yaml'), '200 text/plain; charset=utf-8')
    for (const path of ['../violin.js', '%2e%2e/violin.js', '..\\violin.js', '/violin.js', 'docs', 'no.html'])
      assert.equal(await get(`/manual/${path}`), '404 application/json', path)
  })

  it('refuses requests without a key, from other pages, for other names, and for other methods', async () => {
    const authorization = `Bearer ${await newKey()}`
    const status = async (path: string, headers: Record<string, string>): Promise<number> =>
      (await send(path, '{}', headers)).status
    assert.equal(await status('/api/list', {}), 401)
    assert.equal(await status('/api/list', { authorization: 'Bearer x' }), 401)
    assert.equal(await status('/api/list', { authorization, origin: 'http://example.com' }), 403)
    assert.equal(await status('/api/list', { authorization, host: 'example.com' }), 403)
    assert.equal(await status('/api/leave', { authorization }), 404)
    assert.equal(await status('/api/list', { authorization }), 200)
  })

  it('plans an edited topology, and reports errors at their line', async () => {
    const authorization = `Bearer ${await newKey()}`
    const edit = async (action: string, text: string): Promise<unknown> => {
      const request = JSON.stringify({ violin: 'net', text })
      return (await send(`/topology/${action}`, request, { authorization })).body.ok
    }
    const { text: yaml } = (await edit('read', '')) as { text: string }
    assert.match(yaml, /^ {2}a: \{ lan: lan1, ip: 10\.0\.0\.9 \}$/m)
    assert.deepEqual(await edit('plan', yaml.replace('ip:', 'ipp:')), {
      problem: { message: 'unknown key `ipp`; did you mean `ip`?', line: 7, column: 19 }
    })
    const added = JSON.stringify(await edit('plan', `${yaml}  b: { lan: lan1 }\n`))
    assert.match(added, /"kind":"add","what":"entity","name":"b"/)
    // The page must not read files of this machine.
    const file = JSON.stringify(await edit('plan', `${yaml}  b: { lan: lan1, run: /etc/passwd }\n`))
    assert.match(file, /this VIOLIN has no such file/)
    assert.equal((await send('/topology/read', '{}', { authorization })).status, 409)
    assert.equal((await send('/topology/read', '{}')).status, 401)
  })

  it('invites and revokes plain members, but changes no admin', async () => {
    const authorization = `Bearer ${await newKey()}`
    const status = async (method: string, request: object): Promise<number> =>
      (await send(`/api/${method}`, JSON.stringify(request), { authorization })).status
    const invite = { expiresMs: 60_000, uses: 1, role: 'member' }
    const host = idOf('laptop')
    assert.equal((await send('/api/invite', JSON.stringify(invite))).status, 401)
    assert.equal((await send('/api/revoke', JSON.stringify({ host }))).status, 401)
    assert.equal(await status('invite', { ...invite, role: 'admin' }), 409)
    assert.equal(await status('admins', { add: 'laptop' }), 404)
    // The admin purdue would be revoked with washington.
    for (const name of ['purdue', 'washington', 'stranger'])
      assert.equal(await status('revoke', { host: idOf(name) }), 409, name)
    assert.equal(await status('revoke', { host, undo: true }), 409)
    assert.equal(await status('revoke', { host, andBelow: true }), 409)
    assert.equal(await status('revoke', { host, dryRun: true }), 200)
    assert.deepEqual([mesh.invites.length, mesh.hosts.length], [0, 6])
    assert.equal(await status('invite', invite), 200)
    assert.equal(await status('revoke', { host }), 200)
    assert.deepEqual([mesh.invites.length, mesh.hosts.length], [1, 5])
  })

  it('refuses WebSockets from other pages and without a key', async () => {
    const url = origin.replace('http', 'ws')
    const foreign = new WebSocket(url, { origin: 'http://example.com' })
    assert.match(String((await once(foreign, 'error'))[0]), /403/)
    const own = new WebSocket(url, { origin })
    await once(own, 'open')
    own.send(JSON.stringify({ kind: 'capture', key: 'x', violin: 'net', part: 'lan1' }))
    assert.equal((await once(own, 'close'))[0], 4_401)
  })
})
