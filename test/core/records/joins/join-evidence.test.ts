import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { WallTime } from '#core/base/ids.ts'
import { evidenceOfNewHost, isJoinConfirmed, joinSpreadMs } from '#core/records/joins/evidence.ts'

test('a host that was connected when an invite ended knows which hosts joined in time', () => {
  const end = 1_000_000_000 as WallTime
  const after = (ms: number): WallTime => (end + ms) as WallTime
  assert.equal(evidenceOfNewHost(end, after(-1), after(joinSpreadMs)), 'timely')
  assert.equal(evidenceOfNewHost(end, after(-1), after(joinSpreadMs + 1)), 'late')
  assert.equal(evidenceOfNewHost(end, after(1), after(joinSpreadMs + 1)), 'unknown')
})

test('most informed members decide whether a host joined in time', () => {
  assert.equal(isJoinConfirmed(['timely', 'timely', 'late', 'unknown', 'silent']), true)
  assert.equal(isJoinConfirmed(['timely', 'late']), false)
  assert.equal(isJoinConfirmed(['late', 'unknown']), false)
})

test('without an informed member, the admitting member decides after all others have answered', () => {
  assert.equal(isJoinConfirmed([]), true)
  assert.equal(isJoinConfirmed(['unknown', 'unknown']), true)
  assert.equal(isJoinConfirmed(['unknown', 'silent']), false)
})
