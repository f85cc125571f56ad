import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { issueOwnerChain, issueRenewedChain } from '#core/admission/chain.ts'
import { never } from '#core/admission/never.ts'
import type { HostId } from '#core/base/ids.ts'
import type { SignedRecord } from '#core/records/record.ts'
import { maxViolinsPerOwner } from '#core/records/quota.ts'
import { clockToleranceMs } from '#core/records/set.ts'
import { viewRecords } from '#core/records/view.ts'
import {
  after,
  crypto,
  dayMs,
  founder,
  hostFrom,
  hourMs,
  invite,
  join,
  start,
  witnessOf,
  yearMs
} from '../admission/keys.ts'
import {
  contents,
  emptySet,
  foundingOf,
  freshFounding,
  hostRecord,
  revocation,
  runsRecord,
  comparableView,
  setOf,
  specOn,
  violinId,
  violinRecord
} from './records.ts'

const first = founder()
const { token: adminToken, chain: adminTokenChain } = invite(first, 'admin token', { role: 'admin' })
const admin = join(adminToken, 'admin', witnessOf(first))
const { token: memberToken, chain: memberTokenChain } = invite(admin, 'member token')
const member = join(memberToken, 'member', witnessOf(admin))
const rival = join(memberToken, 'rival', witnessOf(first))
const hosts = [first, admin, member].map((host) => host.chain.host as HostId)
const founding = foundingOf(first.owner.publicKey, member.owner.publicKey)
const id = violinId(founding)

/** Records of every kind in several versions, some of which contradict or revoke others. */
const pools: Readonly<Record<string, readonly SignedRecord[]>> = {
  host: [first, admin, member, rival].flatMap((host) => [
    hostRecord(host, { name: 'a' }),
    hostRecord(host, { name: 'b' }),
    hostRecord(host, { name: 'c' }, { version: 2 }),
    hostRecord(host, { left: true }, { version: 3 })
  ]),
  violin: [first, member].flatMap((host) => [
    violinRecord(host, founding, specOn(hosts.slice(0, 1))),
    violinRecord(host, founding, specOn(hosts.slice(0, 2))),
    violinRecord(host, founding, specOn(hosts), { version: 2 }),
    violinRecord(host, founding, null),
    violinRecord(host, founding, null, { version: 2 })
  ]),
  runs: [admin, member].flatMap((host) => [
    runsRecord(host, id),
    runsRecord(host, id, { switches: [] }),
    runsRecord(host, id, { entities: [] }, { version: 2 })
  ]),
  revocation: [
    revocation(member.chain, admin),
    revocation(member.chain, admin, true),
    revocation(member.chain, admin, false, { version: 2 }),
    revocation(member.chain, first),
    revocation(memberTokenChain, admin),
    revocation(memberTokenChain, admin, true, { version: 2, expiresAt: after(399 * dayMs) }),
    revocation(admin.chain, first, true),
    revocation(first.chain, null),
    revocation(member.signer.publicKey, admin),
    revocation(member.signer.publicKey, admin, true, { expiresAt: after(410 * dayMs) }),
    revocation(admin.signer.publicKey, first, true),
    revocation(first.signer.publicKey, admin)
  ]
}
const everything = Object.values(pools).flat()

for (const [kind, pool] of [...Object.entries(pools), ['any', everything] as const]) {
  test(`merging ${kind} records is commutative, associative and idempotent, and so is their view`, async () => {
    const some = fc.array(fc.constantFrom(...pool), { maxLength: 12 })
    await fc.assert(
      fc.property(some, some, some, (a, b, c) => {
        const abc = setOf([...a, ...b, ...c])
        for (const order of [
          [...c, ...b, ...a],
          [...b, ...c, ...a, ...b],
          [...[...a, ...b, ...c].toReversed(), ...a]
        ]) {
          const other = setOf(order)
          assert.deepEqual(contents(other), contents(abc))
          assert.deepEqual(comparableView(other), comparableView(abc))
        }
        const joined = setOf(a)
        for (const record of setOf([...b, ...c]).all()) joined.merge(record.bytes, start)
        assert.deepEqual(contents(joined), contents(abc))
      }),
      { numRuns: 20 }
    )
  })
}

test('accepts newer records, ignores known and older ones, and rejects forged ones', () => {
  const set = emptySet()
  const [old, , newer] = pools['host'] as [SignedRecord, SignedRecord, SignedRecord]
  assert.equal(set.merge(old.bytes, start).verdict, 'accepted')
  assert.equal(set.merge(old.bytes, start).reason, 'known')
  const merged = set.merge(newer.bytes, start)
  assert.deepEqual(merged.verdict === 'accepted' && merged.removed.map((one) => one.hash), [old.hash])
  assert.equal(set.merge(old.bytes, start).reason, 'not-newer')
  const forged = Uint8Array.from(newer.bytes)
  forged[40] = (forged[40] as number) ^ 1
  assert.equal(set.merge(forged, start).verdict, 'rejected')
  assert.equal(set.size, 1)
  assert.equal(set.get('host', first.signer.publicKey, '')?.hash, newer.hash)
  assert.equal(set.get('runs', first.signer.publicKey, id), null)
})

test('tolerates clock differences of up to ten minutes', () => {
  const record = hostRecord(member, {}, { issuedAt: after(hourMs), expiresAt: after(2 * hourMs) })
  const at = (ms: number): string => emptySet().merge(record.bytes, after(ms)).reason
  assert.equal(at(hourMs - clockToleranceMs - 1), 'too-new')
  assert.equal(at(hourMs - clockToleranceMs), '')
  assert.equal(at(2 * hourMs + clockToleranceMs - 1), '')
  assert.equal(at(2 * hourMs + clockToleranceMs), 'expired')
  const set = setOf([record], after(hourMs))
  assert.deepEqual(set.removeExpired(after(2 * hourMs + clockToleranceMs - 1)), [])
  assert.equal(set.removeExpired(after(2 * hourMs + clockToleranceMs)).length, 1)
  assert.equal(set.size, 0)
  assert.deepEqual(set.violins(), [])
})

test('the end of a VIOLIN supersedes all its versions in either order', () => {
  const version = violinRecord(first, founding, specOn(hosts), { version: 9 })
  const end = violinRecord(first, founding, null)
  assert.deepEqual(contents(setOf([version, end])), contents(setOf([end])))
  assert.equal(setOf([end]).merge(version.bytes, start).reason, 'not-newer')
})

test('a revocation removes all records of the host and its owner key, and no others', () => {
  const set = setOf([
    hostRecord(admin),
    hostRecord(member),
    violinRecord(member, founding, specOn(hosts)),
    runsRecord(member, id)
  ])
  const merged = set.merge(revocation(member.chain, admin).bytes, start)
  assert.deepEqual(merged.verdict === 'accepted' && merged.removed.map((one) => one.kind).toSorted(), [
    'host',
    'runs',
    'violin'
  ])
  assert.equal(set.merge(hostRecord(member, {}, { version: 2 }).bytes, start).reason, 'revoked')
  assert.ok(set.isRevoked(member.ownerChain))
  assert.ok(!set.isRevoked(admin.chain))
  assert.deepEqual([...viewRecords(set, start).members.keys()], [admin.chain.host])
})

test('revoking an admin cancels its invites, and its members only if requested', () => {
  const alone = setOf([hostRecord(member), revocation(admin.chain, first)])
  assert.ok(!alone.isRevoked(member.chain))
  assert.ok(alone.isRevoked(memberTokenChain))
  assert.equal(viewRecords(alone, start).members.size, 1)
  const below = setOf([hostRecord(member), revocation(admin.chain, first, true)])
  assert.ok(below.isRevoked(member.chain))
  assert.equal(viewRecords(below, start).members.size, 0)
})

test('a cancelled invite admits no hosts, and keeps earlier ones unless their removal is requested', () => {
  const set = setOf([revocation(adminTokenChain, first)])
  assert.ok(set.isRevoked(adminTokenChain))
  assert.ok(!set.isRevoked(admin.chain))
  assert.ok(!set.isRevoked(memberTokenChain))
  assert.ok(!set.isRevoked(member.chain))
  const below = setOf([revocation(adminTokenChain, first, true)])
  for (const chain of [admin.chain, memberTokenChain, member.chain]) assert.ok(below.isRevoked(chain))
})

test('a revocation by id applies only to chains in which its author is an ancestor', () => {
  const set = setOf([
    hostRecord(first),
    revocation(member.signer.publicKey, admin),
    revocation(first.signer.publicKey, admin, true)
  ])
  assert.equal(set.merge(hostRecord(member).bytes, start).reason, 'revoked')
  assert.ok(set.isRevoked(member.ownerChain))
  assert.ok(!set.isRevoked(first.chain) && !set.isRevoked(admin.chain))
  // The view must not treat the key as revoked in every chain.
  assert.deepEqual([...viewRecords(set, start).revoked], [])
  const options = { role: 'member', notAfter: after(yearMs) } as const
  const renewed = hostFrom(
    'member',
    issueRenewedChain(first.chain, first.signer, member.chain, options, crypto)
  )
  assert.ok(!set.isRevoked(renewed.chain))
  assert.ok(setOf([revocation(member.signer.publicKey, null)]).isRevoked(renewed.chain))
})

test('a revocation by id includes hosts that the revoked one countersigned, and its descendants if requested', () => {
  const below = setOf([hostRecord(member), revocation(admin.signer.publicKey, first, true)])
  assert.equal(below.size, 1)
  assert.ok(below.isRevoked(member.chain))
  const { token } = invite(first, 'shared token', { slots: 2 })
  const smuggled = join(token, 'smuggled', witnessOf(admin))
  assert.ok(setOf([revocation(admin.signer.publicKey, first)]).isRevoked(smuggled.chain))
})

test("a revocation with the host's chain supersedes one by id, unless that revokes more", () => {
  const bare = revocation(member.signer.publicKey, admin, false, { expiresAt: after(410 * dayMs) })
  const shown = revocation(member.chain, admin)
  assert.deepEqual(contents(setOf([bare, shown])), contents(setOf([shown])))
  const wider = revocation(member.signer.publicKey, admin, true)
  assert.deepEqual(contents(setOf([shown, wider])), contents(setOf([wider])))
})

test('the revocation of an admin spares hosts renewed by another', () => {
  const options = { role: 'member', notAfter: after(yearMs) } as const
  const renewed = hostFrom(
    'member',
    issueRenewedChain(first.chain, first.signer, member.chain, options, crypto)
  )
  const set = setOf([
    revocation(admin.chain, first, true),
    hostRecord(member),
    hostRecord(renewed, {}, { version: 2 })
  ])
  assert.deepEqual([...viewRecords(set, start).members.keys()], [member.chain.host])
})

test('an old deletion leaves the quota of its owner, and still keeps older versions out', () => {
  const founding = freshFounding(first.owner.publicKey)
  const ownerChain = issueOwnerChain(first.chain, first.signer, first.owner.publicKey, never, crypto)
  const version = violinRecord({ ...first, ownerChain }, founding, specOn(hosts))
  const set = setOf([violinRecord(first, founding, null)])
  set.removeExpired(after(299 * dayMs))
  assert.equal(set.size, 1)
  set.removeExpired(after(5 * yearMs))
  assert.deepEqual([set.size, set.dropped.length], [0, 1])
  assert.equal(set.merge(version.bytes, after(5 * yearMs)).reason, 'not-newer')
  assert.equal(emptySet().merge(version.bytes, after(5 * yearMs)).verdict, 'accepted')
})

test('an owner with the maximum number of VIOLINs can still change and delete them', () => {
  const foundings = Array.from({ length: maxViolinsPerOwner }, () => freshFounding(first.owner.publicKey))
  const set = setOf(foundings.map((one) => violinRecord(first, one, specOn(hosts))))
  assert.equal(set.size, maxViolinsPerOwner)
  assert.equal(
    set.merge(violinRecord(first, freshFounding(first.owner.publicKey), specOn(hosts)).bytes, start).reason,
    'quota'
  )
  assert.equal(
    set.merge(violinRecord(first, foundings[0] as typeof founding, null).bytes, start).verdict,
    'accepted'
  )
  assert.equal(set.merge(violinRecord(member, founding, specOn(hosts)).bytes, start).verdict, 'accepted')
})

test('a deleted VIOLIN makes room for another', () => {
  const foundings = Array.from({ length: maxViolinsPerOwner }, () => freshFounding(first.owner.publicKey))
  const set = setOf(foundings.map((one) => violinRecord(first, one, specOn(hosts))))
  set.merge(violinRecord(first, foundings[0] as typeof founding, null).bytes, start)
  const next = violinRecord(first, freshFounding(first.owner.publicKey), specOn(hosts))
  assert.equal(set.merge(next.bytes, start).verdict, 'accepted')
})

test('a revoked host cannot readmit itself with another invite, and hosts that it invited stay', () => {
  const { token } = invite(first, 'class token', { slots: 3 })
  const goes = join(token, 'goes', witnessOf(first), 0)
  const again = join(token, 'goes again', witnessOf(goes), 1)
  const set = setOf([hostRecord(goes), hostRecord(again)])
  set.merge(revocation(goes.chain, first).bytes, start)
  assert.equal(set.merge(hostRecord(again, {}, { version: 9 }).bytes, start).reason, 'revoked')
  assert.deepEqual([...viewRecords(set, start).members.keys()], [])
  const alone = setOf([hostRecord(member), revocation(admin.chain, first)])
  assert.deepEqual([...viewRecords(alone, start).members.keys()], [member.chain.host])
})

test("limits the total size of one author's records", () => {
  const entity = specOn(hosts).entities[0]
  assert.ok(entity !== undefined)
  const files = [{ path: '/big', mode: 0o600, data: new Uint8Array(62_000) }]
  const spec = { ...specOn(hosts), entities: [{ ...entity, files }] }
  const set = emptySet()
  for (let i = 0; i < 64; i++) {
    const { reason } = set.merge(violinRecord(first, freshFounding(first.owner.publicKey), spec).bytes, start)
    assert.equal(reason, '')
  }
  // 64 records are just below 4 MiB, so their number is the first limit; run records have no such limit.
  const set2 = emptySet()
  const many = Array.from(
    { length: 700 },
    (_, i) => ({ name: `e${i}`, claim: 1, state: 'failed', reason: 'x'.repeat(40) }) as const
  )
  let reason = ''
  let taken = 0
  for (; reason === '' && taken < 200; taken++) {
    const other = violinId(freshFounding(first.owner.publicKey))
    reason = set2.merge(runsRecord(member, other, { entities: many }).bytes, start).reason
  }
  assert.equal(reason, 'quota')
  assert.ok(taken > 60, `${taken}`)
})

test('dropping a VIOLIN removes all its records', () => {
  const set = setOf([hostRecord(first), violinRecord(first, founding, specOn(hosts)), runsRecord(admin, id)])
  assert.deepEqual(set.violins(), [id])
  assert.equal(set.entries(id).length, 2)
  assert.equal(set.dropViolin(id).length, 2)
  assert.deepEqual(set.violins(), [])
  assert.equal(set.entries('mesh').length, 1)
})

test('a dropped VIOLIN is accepted again in a newer version only', () => {
  const older = violinRecord(first, founding, specOn(hosts))
  const dropping = violinRecord(first, founding, specOn(hosts.slice(0, 1)), { version: 2 })
  const newer = violinRecord(first, founding, specOn(hosts), { version: 3 })
  const set = setOf([hostRecord(first), dropping])
  set.dropViolin(id)
  assert.equal(set.merge(older.bytes, start).reason, 'not-newer')
  assert.equal(set.merge(dropping.bytes, start).reason, 'known')
  assert.deepEqual(set.violins(), [])
  assert.equal(set.fork().merge(older.bytes, start).reason, 'not-newer')
  assert.equal(set.merge(newer.bytes, start).verdict, 'accepted')
  assert.deepEqual(set.dropped, [])
})

test('a dropped record is remembered until it expires', () => {
  const dropping = violinRecord(first, founding, specOn(hosts.slice(0, 1)))
  const set = setOf([dropping])
  set.dropViolin(id)
  assert.deepEqual(set.removeExpired(start), [])
  assert.deepEqual(set.removeExpired(after(dropping.endsAt - start + clockToleranceMs)), [dropping])
  assert.deepEqual(set.dropped, [])
})

/** The chains of `rival` and `member` use the same slot. */
test('host records and revocations both show which host used a slot', () => {
  const used = (records: readonly SignedRecord[]): unknown => [
    ...setOf(records).usedSlots(memberToken.invite.subject)
  ]
  assert.deepEqual(used([hostRecord(member)]), [[0, member.signer.publicKey]])
  assert.deepEqual(used([revocation(rival.chain, admin)]), [[0, rival.signer.publicKey]])
  assert.deepEqual(used([]), [])
})
