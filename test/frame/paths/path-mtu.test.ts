import assert from 'node:assert/strict'
import { test } from 'node:test'
import { datagramOverheadBytes, maxDatagramBytes, relayKeyBytes } from '#frame/trunk/datagram.ts'
import {
  baseDatagramBytes,
  PathMtu,
  relayedDatagramBytes,
  sizeReprobeMs,
  sizeConfirmMs,
  sizeMaxMissed,
  sizeTimeoutMs
} from '#frame/paths/path-mtu.ts'
import { randomNonce } from '#slice/forwarder/crypto/nonce.ts'

function started(): PathMtu {
  const size = new PathMtu(randomNonce)
  size.reset(0, 'direct', false)
  return size
}

test('a path has the base size until a padded probe is answered', () => {
  const size = started()
  const probe = size.nextProbe(0) as Uint8Array
  assert.equal(size.bytes, baseDatagramBytes)
  assert.equal(size.handleAnswer(new Uint8Array(8), 1), false)
  assert.ok(size.handleAnswer(probe, 1))
  assert.equal(size.bytes, maxDatagramBytes)
  assert.equal(size.nextProbe(sizeReprobeMs), null)
})

test('falls back to the base size after missed probes, and probes again later', () => {
  const size = started()
  size.handleAnswer(size.nextProbe(0) as Uint8Array, 0)
  let now = sizeReprobeMs
  for (let i = 0; i < sizeMaxMissed; i++) {
    assert.equal(size.bytes, maxDatagramBytes)
    assert.notEqual(size.nextProbe(now), null)
    now += sizeTimeoutMs
  }
  assert.equal(size.nextProbe(now), null)
  assert.equal(size.bytes, baseDatagramBytes)
  assert.equal(size.deadlineMs, now + sizeReprobeMs)
  assert.notEqual(size.nextProbe(now + sizeReprobeMs), null)
})

test('detects a smaller path MTU within two seconds while full-size datagrams are sent', () => {
  for (let shrinksMs = 1; shrinksMs < 1_000; shrinksMs += 50) {
    const size = started()
    size.handleAnswer(size.nextProbe(0) as Uint8Array, 0)
    let now = 0
    for (; size.bytes === maxDatagramBytes; now++) {
      size.noteSent(size.bytes)
      const probe = size.nextProbe(now)
      if (probe !== null && now < shrinksMs) size.handleAnswer(probe, now)
      assert.ok(now < shrinksMs + 1_500, `it shrank after ${shrinksMs} ms`)
    }
    // Sending datagrams that were packed earlier does not change the size.
    assert.equal(size.noteSent(maxDatagramBytes), false)
    assert.equal(size.nextProbe(now), null)
  }
})

test('short datagrams cause no early probes', () => {
  const size = started()
  size.handleAnswer(size.nextProbe(0) as Uint8Array, 0)
  assert.equal(size.noteSent(baseDatagramBytes), false)
  assert.equal(size.deadlineMs, sizeReprobeMs)
  assert.equal(size.noteSent(baseDatagramBytes + 1), true)
  assert.equal(size.deadlineMs, sizeConfirmMs)
})

test('starts again for another path, and does not probe without one', () => {
  const size = started()
  size.handleAnswer(size.nextProbe(0) as Uint8Array, 0)
  size.reset(5, 'none', false)
  assert.equal(size.bytes, baseDatagramBytes)
  assert.equal(size.deadlineMs, Infinity)
  assert.equal(size.nextProbe(1e9), null)
})

test('a relayed datagram fits the base size', () => {
  const size = started()
  size.handleAnswer(size.nextProbe(0) as Uint8Array, 0)
  size.reset(5, 'relayed', false)
  assert.equal(size.bytes, relayedDatagramBytes)
  assert.equal(size.bytes + datagramOverheadBytes + relayKeyBytes, baseDatagramBytes)
  assert.equal(size.nextProbe(1e9), null)
})

test('the full size over IPv6 leaves room for the longer header', () => {
  const size = new PathMtu(randomNonce)
  size.reset(0, 'direct', true)
  const probe = size.nextProbe(0)
  assert.equal(size.probeBytes, 1_452)
  assert.ok(probe !== null && size.handleAnswer(probe, 10))
  assert.equal(size.bytes, 1_452)
})
