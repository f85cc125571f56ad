/** Changes between states of a VIOLIN: what the events say, and that a reader ends with the same state as the daemon. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { applyWatchRow, watchRow } from '#api/changes.ts'
import type { Show, ShowEntity, ShowLan } from '#api/results.ts'

const at = '2030-01-01T00:00:00.000Z'

const lan = (name: string, active: string | null, term = 1): ShowLan => ({
  name,
  subnet: null,
  ipv6: null,
  vswitch: { active, standby: null, term },
  ports: []
})

const entity = (name: string, host: string, state: ShowEntity['state'], delay = '0s'): ShowEntity => ({
  name,
  kind: 'host',
  driver: 'uml',
  image: 'tiny',
  host,
  hostId: host,
  hosts: [host],
  restart: 'failover',
  by: null,
  state,
  reason: '',
  bootMs: null,
  nics: [{ name: 'eth0', lan: 'lan1', mac: '', ips: [], up: true, link: { delay } }]
})

const show = (
  lans: readonly ShowLan[],
  entities: readonly ShowEntity[],
  stale: readonly string[] = []
): Show => ({
  name: 'net',
  id: 'x',
  owner: 'a',
  ownerKey: '',
  hosts: ['a', 'b'],
  state: stale.length > 0 ? 'degraded' : 'running',
  version: 1,
  expiresAt: at,
  lost: null,
  lans,
  entities,
  jetways: [],
  offers: [],
  stale
})

test('reports a failover with its cause first, and each event once', () => {
  const before = show([lan('lan1', 'a'), lan('lan2', 'b')], [entity('x', 'a', 'running')])
  const after = show([lan('lan1', 'b', 2), lan('lan2', 'b')], [entity('x', 'a', 'unreachable')], ['a'])
  const row = watchRow(before, after, at)
  assert.deepEqual(row?.events, [
    { kind: 'host', host: 'a', from: 'reachable', to: 'silent' },
    { kind: 'vswitch', lan: 'lan1', from: 'a', to: 'b', term: 2 },
    { kind: 'entity', entity: 'x', host: 'a', from: 'running', to: 'unreachable' },
    { kind: 'state', from: 'running', to: 'degraded' }
  ])
  assert.deepEqual(
    row?.show.lans.map(({ name }) => name),
    ['lan1']
  )
  assert.equal(watchRow(after, after, at), null)
})

test('reports moves and changed links of entities', () => {
  const before = show([], [entity('x', 'a', 'running')])
  assert.deepEqual(watchRow(before, show([], [entity('x', 'b', 'running', '50ms')]), at)?.events, [
    { kind: 'move', entity: 'x', from: 'a', to: 'b' },
    { kind: 'link', entity: 'x', nic: 'eth0', from: 'delay 0s', to: 'delay 50ms' }
  ])
})

test('a reader of all rows has the state of the daemon', async () => {
  const hosts = fc.constantFrom('a', 'b')
  const states = fc.constantFrom('pending', 'running', 'unreachable')
  const shows = fc
    .tuple(
      fc.uniqueArray(fc.tuple(fc.constantFrom('lan1', 'lan2'), hosts), { selector: ([name]) => name }),
      fc.uniqueArray(fc.tuple(fc.constantFrom('x', 'y', 'z'), hosts, states), {
        selector: ([name]) => name
      }),
      fc.subarray(['a', 'b'])
    )
    .map(([lans, entities, stale]) =>
      show(
        lans.map(([name, active]) => lan(name, active)),
        entities.map(([name, host, state]) => entity(name, host, state)),
        stale
      )
    )
  await fc.assert(
    fc.property(fc.array(shows, { minLength: 1 }), (all) => {
      let sent: Show | null = null
      let read: Show | null = null
      for (const next of all) {
        // The row crosses the socket as JSON.
        const row = watchRow(sent, next, at)
        if (row !== null) read = applyWatchRow(read, JSON.parse(JSON.stringify(row)))
        sent = next
        assert.deepEqual(read, next)
      }
    })
  )
})

test('a reader loses a field that the daemon no longer reports', () => {
  const after = { lans: [], entities: [], stale: [] } as unknown as Show
  const before = { ...after, trouble: 'lan1 has no vSwitch' }
  assert.deepEqual(applyWatchRow(before, watchRow(before, after, at) ?? assert.fail()), after)
})
