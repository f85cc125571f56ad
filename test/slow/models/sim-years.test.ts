import assert from 'node:assert/strict'
import { test } from 'node:test'
import { playYears, preparations } from '../../../sim/years/story.ts'

for (const preparation of preparations)
  test(`a mesh keeps exactly its members for five years without the founder, prepared with ${preparation}`, () => {
    const { violation, joinedLater, invented, forged } = playYears(preparation, 20, 1)
    assert.equal(violation, null)
    assert.equal(joinedLater > 0, preparation !== 'nothing')
    assert.ok(invented > 0)
    assert.equal(forged > 0, preparation !== 'nothing')
  })

test('detects memberships that expire, and a revoked admin without a handover', () => {
  assert.match(playYears('nothing', 20, 1, 'memberships-expire').violation ?? '', /^day 392: .* is no member/)
  assert.match(playYears('recovery file', 20, 1, 'no-handover').violation ?? '', /member/)
})

test('detects a revoked owner whose grants are not fixed', () => {
  assert.match(
    playYears('recovery file', 20, 1, 'no-role-handover').violation ?? '',
    /a revoked key has given/
  )
})
