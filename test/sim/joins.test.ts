import assert from 'node:assert/strict'
import { test } from 'node:test'
import { playJoins } from '../../sim/joins.ts'

test('hosts of one image that join at once share a few versions, and each has one name and one address', () => {
  const { violation, versions } = playJoins(60, 1)
  assert.equal(violation, null)
  assert.ok(versions <= 10, `${versions} versions`)
})
