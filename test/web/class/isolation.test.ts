/** A student's link reaches nothing of another student, of the mesh, or of the teacher's host. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readdir } from 'node:fs/promises'
import { after, before, beforeEach, describe, it } from 'node:test'
import { WebSocket } from 'ws'
import type { SocketRequest } from '#api/pages/dashboard.ts'
import { type Method, methodPath, methods } from '#api/methods.ts'
import { routes } from '#web/class/routes.ts'
import { classFiles } from '#web/class/server.ts'
import { fileNeeds } from '../../support/abilities.ts'
import { captureOf, consoleOf, openRoom, resultsOf, type Room, secretTrace } from './classroom.ts'

await fileNeeds('bubblewrap')

/** A route that is added later gets no answer for a student until it is listed here. */
const studentRoutes = 'visit copy check handIn work task losses restart resetLosses resetMachine trace'
  .split(' ')
  .map((name) => `/class/${name}`)
/** With these, every route has a valid request. */
const fields = { student: 'alice', entity: 'pc1', to: 'web', number: 2 }
const ownPaths = Object.keys(routes).map((name) => `/class/${name}`)
const otherPaths = [
  ...(Object.keys(methods) as Method[]).flatMap((method) => [
    methodPath(method),
    `/api/${method}`,
    `/class/${method}`
  ]),
  ...['start', 'read', 'plan', 'draw', 'save', 'apply'].map((action) => `/topology/${action}`),
  '/',
  '/key',
  '/session',
  '/class/constructor',
  '/class/__proto__',
  '/class/progress?',
  '/class/copy/../progress'
].filter((path) => !ownPaths.includes(path))
const foreignNames = ['bob', 'Bob', 'bob@example.edu', 'ospf-bob', 'id-ospf-bob', 'alice/../bob', 'nobody']
const forbidden = /bob|secret|id-ospf|violin-classroom/i

/** The compiler demands an entry for each kind of socket. */
const sockets: Record<SocketRequest['kind'], (key: string, violin: string) => object> = {
  console: (key, violin) => consoleOf(key, violin),
  capture: (key, violin) => captureOf(key, violin),
  log: (key, violin) => ({ kind: 'log', key, violin, entity: 'pc1', follow: true })
}

describe('the link of a student', () => {
  const stack = new AsyncDisposableStack()
  let room: Room
  let alice: string
  before(async () => {
    room = await openRoom(stack, ['Alice', 'Bob'])
    alice = await room.tokenOf('alice')
    // Bob has a state, results and a console that could leak.
    const bob = await room.tokenOf('bob')
    await room.send('/class/handIn', bob, { student: 'bob' })
    await (await room.open(consoleOf(bob, 'bob'))).until(/pc1:~#/)
  })
  beforeEach(() => void (room.calls.length = 0))
  after(() => stack.disposeAsync())
  const foreignCalls = (): string[] =>
    room.calls.filter(
      (call) =>
        !/^(show|stats|session|captureHosts|trace|check|hand-in|losses|restart|reset) id-ospf-alice$/.test(
          call
        )
    )

  it('gets an answer only from the listed routes, and only about the own copy', async () => {
    const answered: string[] = []
    for (const path of [...ownPaths, ...otherPaths]) {
      const { status, text } = await room.send(path, alice, {
        ...fields,
        violin: 'id-ospf-bob',
        name: 'id-ospf-bob'
      })
      if (status === 200) answered.push(path)
      assert.doesNotMatch(text, forbidden, path)
    }
    assert.deepEqual(answered, studentRoutes)
    const { text } = await room.send('/class/copy', alice, { student: 'alice' })
    assert.match(text, /10\.0\.4\.2.*Raise the cost/)
    assert.doesNotMatch(text, forbidden)
    assert.deepEqual(foreignCalls(), [])
  })

  it('gets the same answer from each route for another student as for nobody', async () => {
    for (const path of ownPaths) {
      const unknown = await room.send(path, alice, { ...fields, student: 'nobody' })
      assert.ok(path === '/class/visit' || unknown.status >= 400, path)
      for (const student of [...foreignNames, ['bob'], null, { id: 'bob' }])
        assert.deepEqual(await room.send(path, alice, { ...fields, student }), unknown, path)
    }
    assert.deepEqual(room.calls, [])
  })

  it('is needed for each route, which only the own page can call', async () => {
    const teacher = await room.tokenOf(null)
    const body = { student: 'alice' }
    for (const path of ownPaths) {
      for (const token of ['x', alice.slice(1), '../class'])
        assert.equal((await room.send(path, token, body)).status, 401, path)
      assert.equal((await room.send(path, teacher, body, { origin: 'https://example.org' })).status, 403)
      for (const method of ['GET', 'PUT', 'DELETE', 'OPTIONS'])
        assert.ok((await room.send(path, teacher, body, { method })).status >= 400, method)
    }
    assert.deepEqual(room.calls, [])
  })

  it('downloads only the files of the page', async () => {
    const bundled = await readdir(new URL('../../../dist/dashboard', import.meta.url))
    const served: string[] = []
    for (const name of [
      ...bundled,
      '../violin.js',
      '%2e%2e/violin.js',
      `${room.dir}/classes/ospf/class.json`
    ])
      if ((await room.send(`/${name}`, alice, null, { method: 'GET' })).status === 200) served.push(name)
    assert.deepEqual(served.toSorted(), classFiles.toSorted())
  })

  it('opens no socket of any kind into another copy', async () => {
    for (const request of Object.values(sockets)) {
      const attempts = [...foreignNames.map((name) => request(alice, name)), request('x', 'alice')]
      for (const attempt of attempts) assert.doesNotMatch(await (await room.open(attempt)).closed, forbidden)
    }
    assert.deepEqual(room.calls, [])
  })

  it('opens no console of an attached host, of another owner’s machine, or with a command', async () => {
    const entities = ['secret-laptop', 'secret-guest', '../ospf-bob/pc1']
    for (const request of [
      ...entities.map((name) => consoleOf(alice, 'alice', name)),
      { ...consoleOf(alice, 'alice'), argv: ['id'] }
    ])
      assert.doesNotMatch(await (await room.open(request)).closed, forbidden)
    assert.deepEqual(
      room.calls.filter((call) => call.startsWith('session')),
      []
    )
  })

  it('opens no socket at another path or from another site', async () => {
    const attempts = [...ownPaths, '/session']
      .map((path) => [path, room.origin])
      .concat([['/', 'https://example.org']])
    for (const [path, origin = ''] of attempts) {
      const socket = new WebSocket(`${room.origin}${path}`, { origin, rejectUnauthorized: false })
      assert.match(String(await once(socket, 'error')), /403/)
    }
  })

  it('opens a machine that waits for its work only for the teacher', async (t) => {
    room.updating = 'r1'
    t.after(() => delete room.updating)
    assert.match(await (await room.open(consoleOf(alice, 'alice', 'r1'))).closed, /yet to return your work/)
    const { until } = await room.open(consoleOf(await room.tokenOf(null), 'alice', 'r1'))
    await until(/r1:~# /)
  })

  it('opens a console of the own copy', async () => {
    const { until, type } = await room.open(consoleOf(alice, 'alice'))
    type('hello')
    assert.match(await until(/hello/), /pc1:~# .*hello/s)
    assert.ok(room.calls.includes('session id-ospf-alice'))
    assert.deepEqual(foreignCalls(), [])
  })

  it('reaches no foreign machine and no whole vLAN by a restart, a trace or a capture', async () => {
    for (const name of ['secret-laptop', 'secret-guest', '../ospf-bob/pc1', 'right', '']) {
      for (const [route, field] of [
        ['losses', 'entity'],
        ['restart', 'entity'],
        ['resetLosses', 'entity'],
        ['resetMachine', 'entity'],
        ['trace', 'entity'],
        ['trace', 'to']
      ] as const)
        assert.match(
          (await room.send(`/class/${route}`, alice, { ...fields, [field]: name })).text,
          /no such machine/
        )
      for (const part of [name, `${name}:eth0`, `pc1:${name}`])
        assert.doesNotMatch(await (await room.open(captureOf(alice, 'alice', part))).closed, forbidden)
    }
    assert.doesNotMatch(room.calls.join(), /losses|restart|reset|trace|capture|session/)
  })

  it('captures a vNIC of the own copy until the page ends the capture', async () => {
    const { until, socket, closed } = await room.open(captureOf(alice, 'alice'))
    assert.match(await until(/pc1:eth0/), /pc1:eth0/)
    socket.send('end')
    assert.equal((await once(socket, 'close'))[0], 1_000)
    assert.doesNotMatch(await closed, forbidden)
    assert.match(await (await room.open(captureOf(alice, 'alice', 'r3:eth0'))).closed, /not available now/)
    assert.deepEqual(foreignCalls(), [])
  })

  it('reads only the own hand-ins, to which the teacher cannot add', async () => {
    assert.match((await room.send('/class/work', alice, fields)).text, /<b>alice/)
    // The first result of Bob is a hand-in, and that of Alice is not.
    for (const number of [1, 99, -1, 1.5, '../bob/1'])
      assert.match((await room.send('/class/work', alice, { ...fields, number })).text, /no such hand-in/)
    assert.match((await room.send('/class/handIn', await room.tokenOf(null), fields)).text, /cannot hand in/)
  })

  it('gets the drop of a trace without hosts and commands', async () => {
    const unwatched = [{ host: 'secret-relay', reason: 'secret' }]
    const place = { direction: 'request', entity: 'secret-laptop', nic: null, lan: 'right' } as const
    for (const [reason, text, expected] of [
      ['lost', 'secret-relay lost it', /last seen on right/],
      ['no-route', 'secret-laptop has no route', /"… has no route","remedy":"add a route"/]
    ] as const) {
      const drop = {
        ...place,
        reason,
        text,
        remedy: 'add a route: violin console secret/pc1',
        advice: 'add a route'
      }
      room.trace = async () => ({ ...secretTrace, drop, unwatched })
      const answer = await room.send('/class/trace', alice, fields)
      assert.match(answer.text, expected)
      assert.doesNotMatch(answer.text, forbidden)
    }
    room.trace = () => Promise.reject(new Error('secret'))
    assert.match((await room.send('/class/trace', alice, fields)).text, /not available now/)
  })

  it('gets results of checks without the names of hosts', async () => {
    const detail = 'not proven: the host secret-former did not answer secret-host'
    room.check = async () => resultsOf(0).map((result) => ({ ...result, detail }))
    await room.send('/class/check', await room.tokenOf(null), { student: 'alice' })
    assert.match(
      (await room.send('/class/copy', alice, { student: 'alice' })).text,
      /the host … did not answer …/
    )
  })

  it('gets no error of the daemon, which the teacher gets', async () => {
    const teacher = await room.tokenOf(null)
    const failure = async (key: string): Promise<string> =>
      (await room.open(consoleOf(key, 'alice', 'r3'))).until(/remedy/)
    assert.match(await failure(alice), /not available now/)
    assert.doesNotMatch(await failure(alice), forbidden)
    assert.match(await failure(teacher), /secret-host does not answer/)
    room.check = () => Promise.reject(new Error('/secret/ospf.yaml cannot be read'))
    await room.send('/class/check', teacher, { student: 'alice' })
    assert.match((await room.send('/class/copy', teacher, { student: 'alice' })).text, /secret\/ospf\.yaml/)
    assert.doesNotMatch((await room.send('/class/copy', alice, { student: 'alice' })).text, forbidden)
  })
})
