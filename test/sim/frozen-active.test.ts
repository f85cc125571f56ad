import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runSeeds, valuesOf } from '../../sim/program/sections/runs.ts'

test('hosts that were frozen earlier do not count as far in the next failover', () => {
  const gapsMs = valuesOf(runSeeds('freeze-active', 8, 1), 'longest gap between two others')
  assert.equal(gapsMs.length, 20)
  assert.ok(Math.max(...gapsMs) < 550, `gaps of ${gapsMs.join(', ')} ms`)
})
