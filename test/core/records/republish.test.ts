import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { issueFoundingChain } from '#core/admission/chain.ts'
import type { WallTime } from '#core/base/ids.ts'
import { maxLifetimeMs } from '#core/records/record.ts'
import { isUpToDate } from '#core/records/republish.ts'
import {
  after,
  crypto,
  dayMs,
  founder,
  hostFrom,
  hourMs,
  invite,
  join,
  root,
  start,
  witnessOf
} from '../admission/keys.ts'
import { foundingOf, hostBody, hostRecord, runsRecord, violinId } from './records.ts'

const first = founder()
const id = violinId(foundingOf(first.owner.publicKey))
const body = runsRecord(first, id).body
const minuteMs = 60_000
const renewed = hostFrom(
  'founder',
  issueFoundingChain(root, first.signer.publicKey, after(300 * dayMs), crypto)
)

test('signs a record again before half of its lifetime is over', async () => {
  const pauses = fc.array(fc.oneof(fc.constant(minuteMs), fc.integer({ min: 1, max: 3 * dayMs })), {
    minLength: 1,
    maxLength: 30,
    size: 'max'
  })
  await fc.assert(
    fc.property(pauses, (list) => {
      let now = start
      let own = runsRecord(first, id)
      let signed = 0
      for (const pause of list) {
        now = (now + pause) as WallTime
        const stood = isUpToDate(own, 'runs', body, first.chain, now)
        assert.equal(stood, own.expiresAt - now >= maxLifetimeMs.runs / 2)
        if (stood) continue
        own = runsRecord(first, id, {}, { version: own.version + 1, issuedAt: now })
        signed++
        assert.ok(isUpToDate(own, 'runs', body, first.chain, now))
      }
      assert.ok(signed <= list.length)
    }),
    { numRuns: 20 }
  )
})

test('a record checked every minute is signed twice per lifetime and never expires', () => {
  let own = hostRecord(first)
  let signed = 0
  for (let hour = 0; hour < 60 * 24; hour++) {
    const now = after(hour * hourMs)
    assert.ok(own.expiresAt > now)
    if (isUpToDate(own, 'host', hostBody(first), first.chain, now)) continue
    own = hostRecord(first, {}, { version: own.version + 1, issuedAt: now })
    signed++
  }
  assert.equal(signed, 3)
})

test('signs a record again after a change of its content, chain, or future date', () => {
  const own = hostRecord(first)
  assert.ok(isUpToDate(own, 'host', hostBody(first), first.chain, start))
  assert.ok(!isUpToDate(null, 'host', hostBody(first), first.chain, start))
  assert.ok(!isUpToDate(own, 'host', hostBody(first, { draining: true }), first.chain, start))
  assert.ok(!isUpToDate(own, 'host', hostBody(first), renewed.chain, start))
  const ahead = hostRecord(first, {}, { issuedAt: after(hourMs) })
  assert.ok(!isUpToDate(ahead, 'host', hostBody(first), first.chain, start))
})

test('a record that ends early with the membership is not signed repeatedly', () => {
  const short = join(invite(first, 'short token').token, 'short', witnessOf(first))
  const own = hostRecord(short, {}, { expiresAt: short.chain.endsAt })
  assert.ok(isUpToDate(own, 'host', hostBody(short), short.chain, after(dayMs)))
})
