import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nextStamp, Peer } from '#core/election/peer.ts'
import type { HostKey, Instant } from '#core/base/ids.ts'

const at = (ms: number): Instant => ms as Instant

test('the latest of a refusal and a sign of life wins, even in the same instant', () => {
  const peer = new Peer('00'.repeat(8) as HostKey)
  peer.recordContact(at(10))
  peer.recordRefusal(at(10))
  assert.equal(peer.isRefused, true)
  peer.recordRefusal(at(12))
  assert.equal(peer.refusedAt, 10)
  peer.recordContact(at(12))
  assert.equal(peer.isRefused, false)
})

const hourMs = 3600_000
const probeAt = (ms: number, echo = 0) =>
  ({
    kind: 'probe',
    instanceId: 1,
    stamp: nextStamp(at(ms), 0),
    echo,
    highestCounter: 1,
    followedTerm: null
  }) as const

test('a message is stale only if a recent one has overtaken it, at any age of the election', () => {
  for (let hours = 1; hours < 200; hours++) {
    const peer = new Peer('00'.repeat(8) as HostKey)
    peer.receive(probeAt(1_000), at(1_000))
    const now = hours * hourMs
    peer.recordContact(at(now - 1))
    assert.equal(peer.receive(probeAt(now, nextStamp(at(1_000), 0)), at(now)), 'current', `${hours} h`)
    assert.equal(peer.echoedAt, -Infinity, 'an old echo proves nothing')
    assert.equal(peer.receive(probeAt(now - 5), at(now + 1)), 'stale')
  }
})

test('a message is current after the clock of a resting receiver has stood still', () => {
  const peer = new Peer('00'.repeat(8) as HostKey)
  peer.receive(probeAt(1_000), at(1_000))
  assert.equal(peer.receive(probeAt(40 * hourMs), at(1_001)), 'current')
})
