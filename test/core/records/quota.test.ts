import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  Quota,
  maxBytesPerAuthor,
  maxBytesPerBranch,
  maxLargeBytesPerAuthor,
  maxUnknownBytesPerAuthor,
  maxUnknownBytesPerBranch,
  maxViolinsPerBranch,
  maxViolinsPerOwner
} from '#core/records/quota.ts'
import type { HostId } from '#core/base/ids.ts'
import type { SignedRecord } from '#core/records/record.ts'
import { type TestHost, founder, invite, join, witnessOf } from '../admission/keys.ts'
import { foundingOf, hostRecord, specOn, unknownRecord, violinRecord } from './records.ts'

const first = founder()
const admin = join(
  invite(first, 'quota admin token', { role: 'admin' }).token,
  'quota admin',
  witnessOf(first)
)
const { token } = invite(admin, 'quota members token', { slots: 200 })
const minted = Array.from({ length: 200 }, (_, i) => join(token, `minted ${i}`, witnessOf(admin), i))
const [one, two] = minted as [TestHost, TestHost]
const other = join(invite(first, 'quota other token').token, 'quota other', witnessOf(first))

/** Returns a VIOLIN record of a host's owner with a given size; the quota reads no other fields. */
function violin(by: TestHost, bytes = 100): SignedRecord {
  const record = violinRecord(by, foundingOf(by.owner.publicKey), specOn([by.chain.host as HostId]))
  return { ...record, bytes: new Uint8Array(bytes) }
}

function hostOf(by: TestHost, bytes: number): SignedRecord {
  return { ...hostRecord(by), bytes: new Uint8Array(bytes) }
}

/** Counts the records that the quota admits, up to `each` for every author. */
function filled(quota: Quota, records: readonly SignedRecord[], each: number): number {
  let count = 0
  for (const record of records)
    for (let i = 0; i < each && quota.admits(record, null); i++, count++) quota.count(record, 1)
  return count
}

test('limits the number of VIOLINs of each owner separately', () => {
  const quota = new Quota()
  assert.equal(filled(quota, [violin(one)], 200), maxViolinsPerOwner)
  assert.equal(filled(quota, [violin(two)], 1), 1)
})

test('limits the number of VIOLINs of all owners under one invite together', () => {
  const quota = new Quota()
  const all = minted.map((host) => violin(host))
  assert.equal(filled(quota, all, maxViolinsPerOwner), maxViolinsPerBranch)
  assert.equal(quota.admits(violin(admin), null), false, 'the VIOLINs of the admin count, too')
  assert.equal(filled(quota, [violin(other), violin(first)], 200), 2 * maxViolinsPerOwner)
})

test('records of unknown kinds have limits of their own', () => {
  const quota = new Quota()
  const bytes = 64 * 1024
  const unknown = minted.map((host) => ({ ...unknownRecord(host), bytes: new Uint8Array(bytes) }))
  assert.equal(filled(quota, unknown.slice(0, 1), 100), maxUnknownBytesPerAuthor / bytes)
  assert.equal(
    filled(quota, unknown.slice(1), 100),
    (maxUnknownBytesPerBranch - maxUnknownBytesPerAuthor) / bytes
  )
  assert.ok(quota.admits(violin(one), null))
})

test('limits the bytes of each author, and of all authors under one invite', () => {
  const bytes = 64 * 1024
  const quota = new Quota()
  assert.equal(filled(quota, [violin(one, bytes)], 200), maxBytesPerAuthor / bytes)
  const hosts = minted.map((host) => hostOf(host, bytes))
  assert.equal(filled(quota, hosts, 200), (maxBytesPerBranch - maxBytesPerAuthor) / bytes)
  assert.equal(quota.admits(hostOf(two, 1), null), false)
  assert.equal(quota.admits(hostOf(other, bytes), null), true)
})

test('a full quota accepts changes that add nothing, and new records after a removal', () => {
  const quota = new Quota()
  const record = violin(one)
  filled(quota, [record], maxViolinsPerOwner)
  assert.equal(quota.admits(record, record), true)
  const ended = { ...violinRecord(one, foundingOf(one.owner.publicKey), null), bytes: record.bytes }
  assert.equal(quota.admits(ended, record), true)
  assert.equal(quota.admits(record, ended), false)
  quota.count(record, -1)
  assert.equal(quota.admits(record, null), true)
})

test('an exceeded quota still accepts a smaller record in place of a larger one', () => {
  const quota = new Quota()
  const large = violin(one, maxLargeBytesPerAuthor)
  quota.count(large, 1)
  quota.count(large, 1)
  assert.equal(quota.admits(violin(one, maxLargeBytesPerAuthor - 1), large), true)
  assert.equal(quota.admits(violin(one, maxLargeBytesPerAuthor + 1), large), false)
})

test('a copy of a quota counts separately', () => {
  const quota = new Quota()
  const copy = new Quota(quota)
  filled(quota, [violin(one)], 200)
  assert.equal(filled(copy, [violin(one)], 200), maxViolinsPerOwner)
})
