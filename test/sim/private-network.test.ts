import assert from 'node:assert/strict'
import { test } from 'node:test'
import { playPrivateNetwork } from '../../sim/private-network.ts'

test('all members of a private network agree on distinct names and addresses, and a change sends a small part of the record', () => {
  const { violation, costs, recordBytes } = playPrivateNetwork(60, 1)
  assert.equal(violation, null)
  const [, join, link] = costs
  // Each host gossips to up to six others.
  for (const cost of [join, link])
    assert.ok((cost?.bytesPerHost ?? Infinity) < recordBytes / 2, JSON.stringify(cost))
})
