import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import * as fc from 'fast-check'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, HostKey, ViolinId } from '#core/base/ids.ts'
import { datagramHeaderBytes, datagramType, threadShift } from '#frame/trunk/datagram.ts'
import type { KeyShare } from '#slice/status.ts'
import type { TrunkSessionParams } from '#slice/forwarder/base/contract.ts'
import {
  createKeyShare,
  deriveThreadSession,
  deriveTrunkSession,
  type LocalHalf
} from '#slice/trunks/keys.ts'
import { sealing } from '#slice/forwarder/crypto/datagram-cipher.ts'
import {
  maxPhaseMs,
  minPhaseMs,
  phaseMs,
  previousPhaseMs,
  TrunkSession
} from '#slice/forwarder/crypto/trunk-session.ts'
import { generateDhKey } from '#slice/forwarder/crypto/key-schedule.ts'
import { encodeRekey } from '#frame/trunk/control.ts'
import { allocate, free } from '#syscalls/libc.ts'
import { restingKeepAliveMs } from '#frame/paths/underlay-paths.ts'
import { openDatagram } from '../open-datagram.ts'

const memory = allocate(1 << 16)
after(() => free(memory))

const violin = 'aa'.repeat(32) as ViolinId
const alice = '12D3KooWAlice' as HostId
const bob = '12D3KooWBob' as HostId
const keyOf = (host: HostId): HostKey => `key of ${host}` as HostKey

const here = [{ ip: '10.0.0.1', port: 1 }]
const there = [{ ip: '10.0.0.2', port: 2 }]

function agree(
  violins: readonly [ViolinId, ViolinId] = [violin, violin],
  halves: readonly [LocalHalf, LocalHalf] = [createKeyShare(here), createKeyShare(there)]
): readonly [TrunkSessionParams, TrunkSessionParams] {
  const side = (self: HostId, peer: HostId, own: 0 | 1): TrunkSessionParams =>
    deriveTrunkSession({
      violin: violins[own],
      self,
      peer,
      peerKey: keyOf(peer),
      own: halves[own],
      peerHalf: halves[(1 - own) as 0 | 1].half,
      authForMs: 1e6
    })
  return [side(alice, bob, 0), side(bob, alice, 1)]
}

function pair(): readonly [TrunkSession, TrunkSession] {
  const [left, right] = agree()
  return [new TrunkSession(memory, left, 0), new TrunkSession(memory, right, 0)]
}

/** Seals `text` and gives the datagram's bytes. */
function seal(session: TrunkSession, text: string): Uint8Array {
  const at = 1024
  const plain = Buffer.from(text)
  memory.bytes.set(plain, at + datagramHeaderBytes)
  const length = session.seal(datagramType.data, at, plain.length)
  sealing.run()
  return memory.bytes.slice(at, at + length)
}

/** Opens a datagram; null when it does not. */
function open(session: TrunkSession, datagram: Uint8Array, nowMs = 0): string | null {
  const at = 4096
  memory.bytes.set(datagram, at)
  const length = openDatagram(session, at, datagram.length, nowMs)
  const start = at + datagramHeaderBytes
  return length < 0 ? null : Buffer.from(memory.bytes.subarray(start, start + length)).toString()
}

test('both sides derive the same secrets, one of them the initiator', () => {
  const [left, right] = agree()
  assert.deepEqual(left.sendKey, right.receiveKey)
  assert.deepEqual(left.receiveIv, right.sendIv)
  assert.deepEqual(left.chainKey, right.chainKey)
  assert.notDeepEqual(left.sendKey, left.receiveKey)
  assert.deepEqual([left.initiator, right.initiator], [true, false])
  assert.deepEqual([left.remoteIndex, left.localIndex], [right.localIndex, right.remoteIndex])
})

test('halves that both have an ML-KEM part derive a secret that X25519 alone does not give', () => {
  const offer = createKeyShare(here, null)
  const answer = createKeyShare(there, offer.half)
  assert.ok(offer.half.kem !== undefined && answer.half.kem !== undefined)
  const [left, right] = agree(undefined, [offer, answer])
  assert.deepEqual([left.sendKey, left.chainKey], [right.receiveKey, right.chainKey])
  const bare = ({ half: { publicKey, index, candidates }, privateKey }: LocalHalf): LocalHalf => ({
    half: { publicKey, index, candidates },
    privateKey,
    kem: null
  })
  const [classical] = agree(undefined, [bare(offer), bare(answer)])
  assert.notDeepEqual(classical.sendKey, left.sendKey)
  // Another ciphertext for the same X25519 keys gives another secret.
  const other = createKeyShare(there, offer.half)
  const [changed] = agree(undefined, [
    offer,
    { ...answer, half: { ...answer.half, kem: other.half.kem ?? '' } }
  ])
  assert.notDeepEqual(changed.sendKey, left.sendKey)
})

test('a half with an ML-KEM part agrees with one of an earlier release, by X25519 alone', () => {
  const offer = createKeyShare(here, null)
  for (const answer of [createKeyShare(there), createKeyShare(there, createKeyShare(here).half)]) {
    assert.equal(answer.half.kem, undefined)
    for (const halves of [[offer, answer] as const, [answer, offer] as const]) {
      const [left, right] = agree(undefined, halves)
      assert.deepEqual([left.sendKey, left.chainKey], [right.receiveKey, right.chainKey])
    }
  }
})

test('halves of another VIOLIN derive other secrets', () => {
  const [left, right] = agree([violin, 'bb'.repeat(32) as ViolinId])
  assert.notDeepEqual(left.sendKey, right.receiveKey)
})

test('rejects an invalid half', () => {
  const own = createKeyShare([], null)
  const good = createKeyShare([]).half
  const bad: KeyShare[] = [
    { ...good, publicKey: 'zz' },
    { ...good, publicKey: '00'.repeat(32) },
    { ...good, index: 0 },
    { ...good, index: 2 ** 32 },
    { ...good, index: 1.5 },
    { ...good, kem: '00' },
    // A key where a ciphertext belongs.
    { ...good, kem: createKeyShare([], null).half.kem ?? '' }
  ]
  for (const peerHalf of bad) {
    assert.throws(
      () =>
        deriveTrunkSession({
          violin,
          self: alice,
          peer: bob,
          peerKey: keyOf(bob),
          own,
          peerHalf,
          authForMs: 1
        }),
      (error: unknown) => error instanceof ViolinError && error.code === 'refused'
    )
  }
})

test('opens a datagram once, unchanged, and only on the other side', async () => {
  const [left, right] = pair()
  const datagram = seal(left, 'hello')
  assert.equal(open(left, datagram), null)
  await fc.assert(
    fc.property(fc.nat({ max: datagram.length - 1 }), fc.integer({ min: 1, max: 255 }), (index, change) => {
      // All bytes are authenticated, including the type and the receiver's index, which are read first.
      const changed = datagram.slice()
      changed[index] = (changed[index] as number) ^ change
      assert.equal(open(right, changed), null)
    })
  )
  assert.equal(open(right, datagram), 'hello')
  assert.equal(open(right, datagram), null)
})

test('both sides change keys, and datagrams in flight still open', () => {
  const [left, right] = pair()
  const old = [seal(left, 'old 1'), seal(right, 'old 2')] as const
  assert.equal(left.rekey(phaseMs - 1), null)
  const request = left.rekey(phaseMs) as Uint8Array
  assert.equal(right.rekey(10 * phaseMs), null)
  const answer = right.handleRekey(request, phaseMs) as Uint8Array
  // A repeated request has the same answer.
  assert.deepEqual(right.handleRekey(request, phaseMs), answer)
  assert.equal(right.phase, 0)
  assert.equal(left.handleRekey(answer, phaseMs), null)
  assert.equal(left.phase, 1)
  assert.equal(open(left, seal(right, 'still phase 0'), phaseMs), 'still phase 0')
  assert.equal(open(right, seal(left, 'phase 1'), phaseMs), 'phase 1')
  assert.equal(right.phase, 1)
  assert.equal(open(left, seal(right, 'phase 1 too'), phaseMs), 'phase 1 too')
  assert.equal(open(right, old[0], phaseMs + 1), 'old 1')
  assert.equal(open(left, old[1], phaseMs + previousPhaseMs + 1), null)
})

test('each forwarding thread has keys of its own, and its number stays in the phase', () => {
  const [one, other] = agree()
  const sessions = (thread: number): readonly [TrunkSession, TrunkSession] => [
    new TrunkSession(memory, deriveThreadSession(one, thread), 0),
    new TrunkSession(memory, deriveThreadSession(other, thread), 0)
  ]
  const [left, right] = sessions(3)
  const [, stranger] = sessions(2)
  assert.equal(open(right, seal(left, 'hello')), 'hello')
  assert.equal(open(stranger, seal(left, 'hello')), null)
  const phasesPerThread = 1 << threadShift
  for (let count = 1; count <= phasesPerThread; count++) {
    const nowMs = count * phaseMs
    left.handleRekey(right.handleRekey(left.rekey(nowMs) as Uint8Array, nowMs) as Uint8Array, nowMs)
    assert.equal(open(right, seal(left, 'next'), nowMs), 'next')
    assert.equal(left.phase, 3 * phasesPerThread + (count % phasesPerThread))
  }
})

test('repeats an unanswered rekey with the same key, and ignores unexpected answers', () => {
  const [left, right] = pair()
  const first = left.rekey(phaseMs) as Uint8Array
  assert.equal(left.rekey(phaseMs + 100), null)
  assert.deepEqual(left.rekey(phaseMs + 1000), first)
  const answer = right.handleRekey(first, phaseMs) as Uint8Array
  left.handleRekey(answer, phaseMs)
  left.handleRekey(answer, phaseMs)
  assert.equal(left.phase, 1)
  assert.equal(right.handleRekey(answer, phaseMs), null)
})

const rekeyOf = (phase: number, answer: boolean): Uint8Array =>
  encodeRekey({ phase, answer, publicKey: generateDhKey().publicKey })

test('answers one key per phase, and none in a phase that has just begun', () => {
  const [left, right] = pair()
  assert.equal(right.handleRekey(rekeyOf(1, false), minPhaseMs - 1), null)
  const offer = left.rekey(phaseMs) as Uint8Array
  const answer = right.handleRekey(offer, phaseMs) as Uint8Array
  for (let i = 0; i < 10; i++) assert.equal(right.handleRekey(rekeyOf(1, false), phaseMs), null)
  assert.deepEqual(right.handleRekey(offer, phaseMs), answer)
  left.handleRekey(answer, phaseMs)
  assert.equal(open(right, seal(left, 'phase 1'), phaseMs), 'phase 1')
  assert.equal(right.handleRekey(rekeyOf(2, false), phaseMs), null)
  assert.notEqual(right.handleRekey(rekeyOf(2, false), 2 * phaseMs), null)
})

test('an invalid answer is the only one of its phase', () => {
  const [left, right] = pair()
  const answer = right.handleRekey(left.rekey(phaseMs) as Uint8Array, phaseMs) as Uint8Array
  left.handleRekey(encodeRekey({ phase: 1, answer: true, publicKey: new Uint8Array(32) }), phaseMs)
  left.handleRekey(answer, phaseMs)
  assert.equal(left.phase, 0)
})

test('the former key is deleted on time, not with the next phase', () => {
  const [left, right] = pair()
  const old = [seal(left, 'old 1'), seal(left, 'old 2')] as const
  left.handleRekey(right.handleRekey(left.rekey(phaseMs) as Uint8Array, phaseMs) as Uint8Array, phaseMs)
  assert.equal(open(right, seal(left, 'phase 1'), phaseMs), 'phase 1')
  assert.equal(open(left, seal(right, 'phase 1 too'), phaseMs), 'phase 1 too')
  const endMs = phaseMs + previousPhaseMs
  assert.deepEqual([left.deadlineMs, right.deadlineMs], [endMs, endMs])
  right.deletePreviousKey(endMs - 1)
  assert.equal(open(right, old[0], phaseMs), 'old 1')
  right.deletePreviousKey(endMs)
  // An earlier time accepts the former phase, so the key itself is gone.
  assert.equal(open(right, old[1], phaseMs), null)
  assert.equal(right.deadlineMs, Infinity)
})

test('a responder that has received nothing since a key change is still understood', () => {
  const [left, right] = pair()
  left.handleRekey(right.handleRekey(left.rekey(phaseMs) as Uint8Array, phaseMs) as Uint8Array, phaseMs)
  left.deletePreviousKey(phaseMs + restingKeepAliveMs)
  assert.equal(open(left, seal(right, 'first frame'), phaseMs + restingKeepAliveMs), 'first frame')
  assert.equal(left.deadlineMs, maxPhaseMs)
})

test('a key that is not replaced ends with its phase', () => {
  const [left, right] = pair()
  const datagrams = [seal(left, 'in time'), seal(left, 'late')] as const
  assert.deepEqual([left.endsAtMs, right.endsAtMs], [maxPhaseMs, maxPhaseMs])
  assert.equal(open(right, datagrams[0], maxPhaseMs - 1), 'in time')
  assert.equal(open(right, datagrams[1], maxPhaseMs), null)
  assert.deepEqual([left.hasEnded(maxPhaseMs - 1), left.hasEnded(maxPhaseMs)], [false, true])
})

test('phase numbers wrap after 255, with new keys each', () => {
  const [left, right] = pair()
  for (let round = 1; round <= 300; round++) {
    const now = round * phaseMs
    const answer = right.handleRekey(left.rekey(now) as Uint8Array, now) as Uint8Array
    left.handleRekey(answer, now)
    assert.equal(open(right, seal(left, `round ${round}`), now), `round ${round}`)
    assert.equal(open(left, seal(right, `back ${round}`), now), `back ${round}`)
  }
  assert.equal(left.phase, 300 & 255)
})

test('ignores random rekeys', async () => {
  const [left, right] = pair()
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 40, size: 'max' }), (body) => {
      right.handleRekey(body, 0)
      left.handleRekey(body, 0)
      assert.equal(open(right, seal(left, 'on'), 0), 'on')
      assert.equal(open(left, seal(right, 'and on'), 0), 'and on')
    })
  )
})
