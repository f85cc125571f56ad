import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { hostIdOf } from '#core/admission/host-id.ts'
import type { PublicKey } from '#core/base/ids.ts'
import {
  decodeBatch,
  encodeBatch,
  isLivenessMessage,
  maxMessageBytes,
  openMessage,
  signRefutation,
  signAccusation
} from '#core/liveness/message.ts'
import { maxIncarnation } from '#core/liveness/settings.ts'
import { encodeCbor } from '#core/base/cbor.ts'
import { crypto, root, signerFor } from '../admission/keys.ts'

const mesh = root.publicKey
const accuser = signerFor('accuser')
const accused = signerFor('accused')
const other = signerFor('other')
const host = hostIdOf(accused.publicKey)
const refutation = signRefutation(accused, 7, mesh)
const accusation = signAccusation(accuser, host, refutation, 1, mesh)

test('signed messages open to the same content, fit the limit, and differ from records', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: maxIncarnation }), fc.boolean(), (incarnation, refuted) => {
      const first = signRefutation(accused, incarnation, mesh)
      const second = signAccusation(accuser, host, refuted ? first : null, 1, mesh)
      for (const sealed of [first, second]) {
        assert.deepEqual(openMessage(sealed.bytes, mesh, crypto), sealed)
        assert.ok(sealed.bytes.length <= maxMessageBytes)
        assert.ok(isLivenessMessage(sealed.bytes))
      }
    })
  )
  assert.ok(!isLivenessMessage(encodeCbor([1, 0, 0, 0, 0, 0, 0, 0, 0, 0])))
})

test('rejects a changed byte, another mesh, and trailing bytes', async () => {
  const all = [refutation.bytes, accusation.bytes]
  await fc.assert(
    fc.property(fc.constantFrom(...all), fc.nat(), fc.integer({ min: 1, max: 255 }), (bytes, at, flip) => {
      const changed = Uint8Array.from(bytes)
      changed[at % bytes.length] = (bytes[at % bytes.length] as number) ^ flip
      assert.equal(openMessage(changed, mesh, crypto), null)
      assert.equal(openMessage(bytes.subarray(0, at % bytes.length), mesh, crypto), null)
      assert.equal(openMessage(Uint8Array.of(...bytes, flip), mesh, crypto), null)
      assert.equal(openMessage(bytes, '7'.repeat(64) as PublicKey, crypto), null)
    })
  )
})

test('arbitrary bytes never make it throw', async () => {
  const anything = fc.oneof(
    fc.uint8Array({ maxLength: 400, size: 'max' }),
    fc.anything().map((value) => {
      try {
        return encodeCbor(value)
      } catch {
        return new Uint8Array(0)
      }
    })
  )
  await fc.assert(
    fc.property(anything, (bytes) => {
      assert.equal(openMessage(bytes, mesh, crypto), null)
      const batch = decodeBatch(bytes)
      assert.ok(batch === null || Array.isArray(batch.messages))
    })
  )
})

test('rejects an accusation with a refutation that the accused did not sign', () => {
  const forged = signRefutation(other, 9, mesh)
  assert.equal(openMessage(signAccusation(accuser, host, forged, 1, mesh).bytes, mesh, crypto), null)
  const nested = { ...refutation, bytes: accusation.bytes }
  assert.equal(openMessage(signAccusation(accuser, host, nested, 1, mesh).bytes, mesh, crypto), null)
})

test('decodes an encoded batch, and rejects one above the limit', () => {
  const batch = { published: true, messages: [accusation.bytes, refutation.bytes] }
  assert.deepEqual(decodeBatch(encodeBatch(batch)), batch)
  assert.equal(
    decodeBatch(encodeBatch({ published: true, messages: [new Uint8Array(maxMessageBytes + 1)] })),
    null
  )
})
