import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { type Chain, issueFoundingChain, issueRenewedChain, verifyChain } from '#core/admission/chain.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import {
  type JoinAnswer,
  verifyGrant,
  answerJoinRequest,
  decodeJoinAnswer,
  encodeJoinAnswer,
  preferredSlot,
  encodeJoinRequest,
  parseJoinRequest
} from '#core/admission/join.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { ErrorCode } from '#core/base/errors.ts'
import type { PublicKey } from '#core/base/ids.ts'
import {
  after,
  ask,
  crypto,
  dayMs,
  founder,
  hostFrom,
  hourMs,
  invite,
  join,
  signerFor,
  signerOf,
  start,
  witnessOf
} from './keys.ts'

const first = founder()

function refusal(answer: JoinAnswer): ErrorCode {
  assert.equal(answer.kind, 'refused', JSON.stringify(answer))
  return answer.kind === 'refused' ? answer.error.code : 'internal'
}

test('any member can countersign a join, not only the inviter', () => {
  const { token } = invite(first, 'token', { slots: 4 })
  const one = join(token, 'one', witnessOf(first))
  const two = join(token, 'two', witnessOf(one))
  assert.equal(two.chain.host, hostIdOf(signerFor('two').publicKey))
  assert.ok(!('reason' in verifyChain(two.chain.bytes, token.root, crypto)))
})

test('an invite expires at its exact end by the clock of the asked member', () => {
  const { token } = invite(first, 'token', { redeemBy: after(hourMs) })
  assert.equal(ask(token, 'one', witnessOf(first), 0, after(hourMs - 1)).kind, 'granted')
  assert.equal(refusal(ask(token, 'one', witnessOf(first), 0, after(hourMs))), 'token-expired')
})

test('offers a free slot in place of a taken one, and reports an invite without free slots', () => {
  const { token } = invite(first, 'token', { slots: 3 })
  const other = signerFor('other').publicKey
  const answer = ask(token, 'one', witnessOf(first, new Map([[2, other]])), 2)
  assert.ok(answer.kind === 'slot-taken' && answer.free < 2)
  const own = new Map([[1, signerFor('one').publicKey]])
  assert.deepEqual(ask(token, 'one', witnessOf(first, own), 0), { kind: 'slot-taken', free: 1 })
  assert.equal(ask(token, 'one', witnessOf(first, new Map([[2, other]])), 0).kind, 'granted')
  const full = new Map([0, 1, 2].map((slot): [number, PublicKey] => [slot, other]))
  assert.equal(refusal(ask(token, 'one', witnessOf(first, full), 1)), 'token-used-up')
})

test('a repeated join request for the same slot is granted again', () => {
  const { token } = invite(first, 'token')
  const used = new Map([[0, signerFor('one').publicKey]])
  assert.equal(ask(token, 'one', witnessOf(first, used)).kind, 'granted')
})

test('rejects cancelled, foreign, bound and expired invites with separate error codes', () => {
  const { token } = invite(first, 'token', { for: hostIdOf(signerFor('one').publicKey) })
  assert.equal(ask(token, 'one', witnessOf(first)).kind, 'granted')
  assert.equal(refusal(ask(token, 'two', witnessOf(first))), 'refused')
  assert.equal(refusal(ask(token, 'one', { ...witnessOf(first), isRevoked: () => true })), 'token-revoked')
  const isOut = (chain: Chain): boolean => chain.kind === 'host'
  assert.equal(refusal(ask(token, 'one', { ...witnessOf(first), isRevoked: isOut })), 'revoked')
  const elsewhere = issueFoundingChain(signerFor('other root'), first.signer.publicKey, after(dayMs), crypto)
  assert.equal(refusal(ask(token, 'one', { ...witnessOf(first), chain: elsewhere })), 'token-other-mesh')
  const { chain } = join(token, 'one', witnessOf(first))
  const lapsed = hostFrom(
    'one',
    issueRenewedChain(first.chain, first.signer, chain, { role: 'member', notAfter: after(1000) }, crypto)
  )
  assert.equal(refusal(ask(token, 'one', witnessOf(lapsed), 0, after(hourMs))), 'not-a-member')
})

test('rejects a join request for another key than that of the connection', () => {
  const { token } = invite(first, 'token')
  const request = encodeJoinRequest(token, signerOf(token.seed), signerFor('one').publicKey, 0, 'one')
  const from = hostIdOf(signerFor('two').publicKey)
  assert.equal(refusal(answerJoinRequest(request, from, witnessOf(first), start, crypto)), 'refused')
})

test("rejects a join request with an invalid name or without the invite's signature", () => {
  const { token } = invite(first, 'token')
  const one = signerFor('one')
  for (const request of [
    encodeJoinRequest(token, one, one.publicKey, 0, 'one'),
    encodeJoinRequest(token, signerOf(token.seed), one.publicKey, 0, 'One!')
  ]) {
    assert.equal(
      refusal(answerJoinRequest(request, hostIdOf(one.publicKey), witnessOf(first), start, crypto)),
      'token-malformed'
    )
  }
})

test('rejects a join request with any bit flipped before its name', () => {
  const { token } = invite(first, 'token')
  const request = encodeJoinRequest(token, signerOf(token.seed), signerFor('one').publicKey, 0, 'o')
  for (let at = 0; at < request.length - 2; at++) {
    const altered = Uint8Array.from(request)
    altered[at] = (altered[at] as number) ^ (1 << (at % 8))
    assert.ok(parseJoinRequest(altered, crypto) instanceof ViolinError, `byte ${at}`)
  }
})

test('a joining host rejects a chain for another key or through another invite', () => {
  const { token } = invite(first, 'token', { slots: 2 })
  const one = join(token, 'one', witnessOf(first))
  const { publicKey } = signerFor('two')
  assert.ok(verifyGrant(token, publicKey, one.chain.bytes, crypto) instanceof ViolinError)
  assert.ok(verifyGrant(token, publicKey, Uint8Array.of(1, 2, 3), crypto) instanceof ViolinError)
  const { token: another } = invite(first, 'another')
  assert.ok(verifyGrant(another, one.signer.publicKey, one.chain.bytes, crypto) instanceof ViolinError)
  assert.ok(verifyGrant(token, one.signer.publicKey, one.ownerChain.bytes, crypto) instanceof ViolinError)
})

test('decodes encoded join answers, and replaces control characters in them', () => {
  const answers: JoinAnswer[] = [
    { kind: 'slot-taken', free: 7 },
    { kind: 'refused', error: { code: 'token-expired', message: 'why', remedy: 'what' } }
  ]
  for (const answer of answers) assert.deepEqual(decodeJoinAnswer(encodeJoinAnswer(answer)), answer)
  const evil = decodeJoinAnswer(
    encodeJoinAnswer({ kind: 'refused', error: { code: 'refused', message: '\x1b[2Jx\n', remedy: 'y' } })
  )
  assert.deepEqual(evil, { kind: 'refused', error: { code: 'refused', message: ' [2Jx ', remedy: 'y' } })
})

test('rejects arbitrary bytes as a join request or answer without throwing', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200, size: 'max' }), (bytes) => {
      assert.equal(decodeJoinAnswer(bytes).kind, 'refused')
      assert.ok(parseJoinRequest(bytes, crypto) instanceof ViolinError)
    })
  )
})

test('the preferred slots of joining hosts are spread', () => {
  const { token } = invite(first, 'token', { slots: 16 })
  const slots = new Set(
    Array.from({ length: 64 }, (_, i) => preferredSlot(token, signerFor(`${i}`).publicKey, crypto))
  )
  assert.ok(slots.size > 8, `${slots.size} of 16`)
})
