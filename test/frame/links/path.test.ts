/** The real path between two hosts counts towards the delay of a link. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TestLink } from './link.ts'

test('a link delays frames only by what its path lacks', () => {
  const link = new TestLink({ delayMs: 50 })
  link.direction.pathMs = 20
  link.send(0)
  link.direction.pathMs = 70
  link.send(100)
  assert.deepEqual(
    link.run().map(({ atMs }) => atMs),
    [30, 100]
  )
})

test('frames keep their order when the path becomes longer', () => {
  const link = new TestLink({ delayMs: 50 })
  for (let nowMs = 0; nowMs < 100; nowMs++) {
    link.direction.pathMs = nowMs < 20 ? 0 : 50
    link.send(nowMs)
  }
  const ids = link.run().map(({ id }) => id)
  assert.deepEqual(ids, [...Array(100).keys()])
})
