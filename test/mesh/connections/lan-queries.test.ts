import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test, type TestContext } from 'node:test'
import { queryOften } from '#mesh/connections/lan-discovery.ts'

type Socket = Parameters<typeof queryOften>[0]

/** Returns the queries that hosts of these meshes send on one LAN in ten minutes. */
function countQueries(t: TestContext, meshIds: readonly string[], isQuiet = false): number {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] })
  let count = 0
  const lan = new EventEmitter().setMaxListeners(0).on('query', () => count++)
  const mdns = { on: lan.on.bind(lan), query: (query: unknown) => lan.emit('query', query) }
  for (const meshId of meshIds) queryOften(mdns as unknown as Socket, meshId, () => isQuiet, t.signal)
  // Each host asks once at its start.
  count -= meshIds.length
  for (let ms = 0; ms < 600_000; ms += 100) t.mock.timers.tick(100)
  return count
}

test('the members on a LAN together send one query in at most ten seconds', (t) => {
  const count = countQueries(t, Array(20).fill('one'))
  assert.ok(count >= 60 && count <= 86, `${count} queries`)
})

test('the queries of another mesh replace none', (t) => {
  assert.ok(countQueries(t, ['one', 'other']) >= 120)
})

test('quiet members send no further queries', (t) => {
  assert.equal(countQueries(t, ['one', 'one'], true), 0)
})
