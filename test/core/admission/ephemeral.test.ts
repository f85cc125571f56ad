import assert from 'node:assert/strict'
import { test } from 'node:test'
import { absenceOf, maxAbsenceMs, minAbsenceMs } from '#core/admission/ephemeral.ts'
import { parseToken } from '#core/admission/token.ts'
import { needsRenewal } from '#core/records/renewal.ts'
import { hostRecordEnd } from '#core/records/republish.ts'
import { after, crypto, founder, invite, join, signerOf, start, witnessOf, yearMs } from './keys.ts'

const admin = founder()

test('the chain of an ephemeral host states its absence, which limits its record and excludes a renewal', () => {
  const { text, token } = invite(admin, 'runners', { absenceMs: 600_000, redeemBy: after(yearMs) })
  assert.ok(!(parseToken(text, crypto, (seed) => signerOf(seed).publicKey) instanceof Error))
  const { chain } = join(token, 'runner', witnessOf(admin))
  assert.deepEqual(
    [absenceOf(chain), hostRecordEnd(chain, start), needsRenewal(chain)],
    [600_000, after(900_000), false]
  )
  assert.equal(absenceOf(join(invite(admin, 'servers').token, 'server', witnessOf(admin)).chain), null)
})

test('refuses an absence outside its limits, and an ephemeral admin', () => {
  for (const absenceMs of [minAbsenceMs - 1_000, minAbsenceMs + 1, maxAbsenceMs + 1_000])
    assert.throws(() => invite(admin, 'wrong', { absenceMs }), /the absence must be 30s to 7d/)
  assert.throws(
    () => invite(admin, 'wrong', { absenceMs: minAbsenceMs, role: 'admin' }),
    /cannot be ephemeral/
  )
})
