import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withPower } from '#core/layout/edits.ts'
import { differsOnlyInWaiting, startGroups, withoutWaiting } from '#core/layout/start-order.ts'
import type { Spec } from '#core/spec/spec.ts'
import { entity, host, id, lan, settle, topology } from '../topologies.ts'

test('entities start in groups, each after those that it names', () => {
  const entities = [
    { name: 'web', after: ['db', 'cache'] },
    { name: 'cache', after: ['db', 'elsewhere'] },
    { name: 'db' },
    { name: 'log' }
  ]
  assert.deepEqual(startGroups(entities), [['db', 'log'], ['cache'], ['web']])
})

test('entities that wait for each other are in no group', () => {
  const entities = [{ name: 'a', after: ['b'] }, { name: 'b', after: ['a'] }, { name: 'c' }]
  assert.deepEqual(startGroups(entities), [['c']])
})

test('the version that starts a waiting entity is no other change, although it notes the host of kept files', () => {
  const machines = [entity('db', ['a'], { keep: true }), entity('web', ['a'])]
  const spec = settle(topology([lan('a', '10.0.0.0/24')], machines), [host('A')])
  const changed = (from: Spec, name: string, fields: object): Spec => ({
    ...from,
    entities: from.entities.map((one) => (one.name === name ? { ...one, ...fields } : one))
  })
  const first = changed(spec, 'web', { stopped: true, waitsFor: ['db'] })
  const second = changed(withoutWaiting(first), 'db', { keptOn: id('A') })
  assert.ok(differsOnlyInWaiting(second, first))
  assert.ok(!differsOnlyInWaiting(withPower(second, 'db', false), first))
})
