import assert from 'node:assert/strict'
import { test } from 'node:test'
import { copiesAheadAgain, topologyChanges } from '#core/files/copies.ts'

test('a machine is frozen after a short round, or when rounds stop shrinking', () => {
  const rounds = [[], [9_000], [9_000, 800], [20], [9_000, 20], [9_000, 800, 700]]
  assert.deepEqual(rounds.map(copiesAheadAgain), [true, true, true, false, false, false])
})

test('a copy gets the files that the topology has changed, and those of /run', () => {
  const changes = topologyChanges(
    Object.entries({ '/same': '1', '/changed': '1', '/removed': '1', '/run/same': '1' }),
    Object.entries({ '/same': '1', '/changed': '2', '/added': '1', '/run/same': '1' })
  )
  assert.deepEqual(changes, { written: new Set(['/changed', '/added', '/run/same']), removed: ['/removed'] })
})
