import assert from 'node:assert/strict'
import { test } from 'node:test'
import { datagramOverheadBytes, maxDatagramBytes, relayKeyBytes } from '#frame/trunk/datagram.ts'
import {
  baseDatagramBytes,
  narrowDatagramBytes,
  PathMtu,
  relayedDatagramBytes,
  sizeReprobeMs,
  sizeConfirmMs,
  sizeMaxMissed,
  sizeTimeoutMs
} from '#frame/paths/path-mtu.ts'
import { Random } from '../../../sim/random.ts'
import { randomNonce } from '#slice/forwarder/crypto/nonce.ts'

function started(): PathMtu {
  const size = new PathMtu(randomNonce)
  size.reset(0, 'direct', false)
  return size
}

interface Line {
  readonly fromMs?: number
  readonly forMs: number
  readonly maxBytes?: number
  readonly rttMs?: number
  readonly isLost?: () => boolean
}

/** Sends datagrams all the time, and returns the sizes in the order of their use. */
function sizesOn(
  size: PathMtu,
  { fromMs = 0, forMs, maxBytes = Infinity, rttMs = 10, isLost }: Line
): number[] {
  const sizes = [size.bytes]
  const answers = new Map<number, Uint8Array>()
  for (let now = fromMs; now < fromMs + forMs; now += 10) {
    const answer = answers.get(now)
    if (answer !== undefined) size.handleAnswer(answer, now)
    size.noteSent(size.bytes)
    const probe = size.nextProbe(now, rttMs)
    if (probe !== null && size.probeBytes <= maxBytes && isLost?.() !== true) answers.set(now + rttMs, probe)
    if (size.bytes !== sizes.at(-1)) sizes.push(size.bytes)
  }
  return sizes
}

test('a path that drops the base size gets narrow datagrams until it is wider', () => {
  for (const path of ['direct', 'relayed'] as const) {
    const size = new PathMtu(randomNonce)
    size.reset(0, path, false)
    const base = size.bytes
    assert.deepEqual(sizesOn(size, { forMs: 3_000, maxBytes: 1_096 }), [base, narrowDatagramBytes])
    assert.deepEqual(sizesOn(size, { fromMs: 3_000, forMs: 60_000, maxBytes: 1_096 }), [narrowDatagramBytes])
    assert.deepEqual(sizesOn(size, { fromMs: 63_000, forMs: 20_000, maxBytes: 1_252 }), [
      narrowDatagramBytes,
      base
    ])
  }
})

test('a path that becomes narrow in use is noticed', () => {
  const size = started()
  sizesOn(size, { forMs: 1_000 })
  const sizes = sizesOn(size, { fromMs: 1_000, forMs: 11_000, maxBytes: 1_096 })
  assert.deepEqual(sizes, [maxDatagramBytes, baseDatagramBytes, narrowDatagramBytes])
})

test('an overloaded path that drops half of the probes never counts as narrow', () => {
  const random = new Random(1)
  const size = started()
  sizesOn(size, { forMs: 1_000 })
  const sizes = sizesOn(size, { fromMs: 1_000, forMs: 3_600_000, isLost: () => random.chance(0.5) })
  assert.deepEqual(new Set(sizes), new Set([maxDatagramBytes, baseDatagramBytes]))
})

test('a round trip of 1.5 s keeps the full size', () => {
  assert.deepEqual(sizesOn(started(), { forMs: 60_000, rttMs: 1_500 }), [baseDatagramBytes, maxDatagramBytes])
})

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
  const probe = size.nextProbe(now) as Uint8Array
  assert.deepEqual([size.bytes, size.probeBytes], [baseDatagramBytes, baseDatagramBytes])
  size.handleAnswer(probe, now)
  assert.equal(size.deadlineMs, now + sizeReprobeMs)
  assert.notEqual(size.nextProbe(now + sizeReprobeMs), null)
  assert.equal(size.probeBytes, maxDatagramBytes)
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
  assert.deepEqual(sizesOn(size, { fromMs: 5, forMs: 60_000 }), [relayedDatagramBytes])
})

test('the full size over IPv6 leaves room for the longer header', () => {
  const size = new PathMtu(randomNonce)
  size.reset(0, 'direct', true)
  const probe = size.nextProbe(0)
  assert.equal(size.probeBytes, 1_452)
  assert.ok(probe !== null && size.handleAnswer(probe, 10))
  assert.equal(size.bytes, 1_452)
})

test('a resting path is probed only after a long datagram, and then finds a smaller size', () => {
  const size = started()
  sizesOn(size, { forMs: 1_000 })
  size.handleAnswer(size.nextProbe(20_000) as Uint8Array, 20_000)
  size.isResting = true
  size.noteSent(200)
  assert.deepEqual([size.deadlineMs, size.nextProbe(60_000)], [Infinity, null])
  assert.equal(size.noteSent(maxDatagramBytes), true)
  for (let now = 60_000; now < 62_000; now += 10) {
    const probe = size.nextProbe(now)
    if (probe !== null && size.probeBytes <= 1_300) size.handleAnswer(probe, now)
  }
  assert.deepEqual([size.bytes, size.deadlineMs], [baseDatagramBytes, Infinity])
})
