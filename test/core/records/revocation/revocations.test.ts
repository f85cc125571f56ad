import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { type Chain, issueFoundingChain, issueOwnerChain, issueRenewedChain } from '#core/admission/chain.ts'
import type { Role } from '#core/admission/link.ts'
import { never } from '#core/admission/never.ts'
import type { HostId, PublicKey } from '#core/base/ids.ts'
import { maxHandoverHosts } from '#core/records/format/handover-body.ts'
import { type SignedRecord, signRecord } from '#core/records/record.ts'
import { decodeAppeal, encodeAppeal, isAppealValid } from '#core/records/revocation/appeal.ts'
import { draftHostRevocation } from '#core/records/revocation/drafts.ts'
import { bySeniority } from '#core/records/revocation/revocations.ts'
import type { RecordSet } from '#core/records/set.ts'
import { applySync, answerSync, syncRequest } from '#core/records/sync.ts'
import {
  after,
  crypto,
  founder,
  hostFrom,
  invite,
  join,
  root,
  signerFor,
  start,
  type TestHost,
  witnessOf,
  yearMs
} from '../../admission/keys.ts'
import { contents, emptySet, hostRecord, revocation, setOf } from '../records.ts'

/** Returns a permanent member that an admin admits. */
function admitted(by: TestHost, label: string, role: Role = 'member'): TestHost {
  const unconfirmed = issueFoundingChain(root, signerFor(label).publicKey, never, crypto)
  return hostFrom(
    label,
    issueRenewedChain(by.chain, by.signer, unconfirmed, { role, notAfter: never }, crypto)
  )
}

const first = founder()
const [senior, junior] = [admitted(first, 'a', 'admin'), admitted(first, 'b', 'admin')].toSorted((a, b) =>
  bySeniority(a.chain, b.chain)
) as [TestHost, TestHost]
const member = admitted(first, 'member')
const ofJunior = admitted(junior, 'of junior')
const all = [first, senior, junior, member, ofJunior]
const access = { allows: () => true, wants: () => true, provesHolder: () => false }

/** Returns the records with which a host, or the root key on that host, revokes another one. */
function revoke(
  set: RecordSet,
  by: TestHost,
  target: TestHost,
  { withRoot = false, andBelow = false } = {}
): SignedRecord[] {
  const signer = withRoot ? root : by.signer
  const revoker = { set, signer, chain: withRoot ? null : by.chain, self: by.signer.publicKey, now: start }
  const known = { chains: all.map(({ chain }) => chain), keys: [] }
  const drafts = draftHostRevocation(
    { key: target.signer.publicKey, chain: target.chain, andBelow },
    revoker,
    known
  )
  return drafts.map((draft) => signRecord(draft, root.publicKey, signer, crypto))
}

function revokedIn(set: RecordSet, hosts: readonly TestHost[] = all): TestHost[] {
  return hosts.filter(({ chain }) => set.isRevoked(chain))
}

test('a revocation never expires, and applies whatever its date', () => {
  const set = setOf([revocation(member.chain, first, false, { issuedAt: after(50 * yearMs) })])
  assert.deepEqual(set.removeExpired(after(70 * yearMs)), [])
  assert.deepEqual(revokedIn(set), [member])
})

test('any admin revokes any host, also the founder, whose other members and admins stay', () => {
  assert.deepEqual(revokedIn(setOf(revoke(emptySet(), junior, member))), [member])
  const set = setOf(revoke(emptySet(), junior, first))
  assert.deepEqual(revokedIn(set), [first])
  assert.ok(!set.isRevoked(invite(junior, 'later invite').chain))
  assert.ok(!set.isRevoked(admitted(junior, 'later host').chain))
  assert.ok(set.isRevoked(invite(first, 'invite of the thief').chain))
})

test('a host that another admin revoked keeps its slot used', () => {
  const { token } = invite(first, 'one use')
  const joined = join(token, 'joined', witnessOf(first))
  assert.equal(setOf(revoke(emptySet(), junior, joined)).usedSlots(token.invite.subject).size, 1)
})

test('a plain member revokes nobody, even if it calls their key its owner key', () => {
  const forged = issueOwnerChain(member.chain, member.signer, senior.signer.publicKey, never, crypto)
  const set = setOf([revocation(forged, member)])
  assert.deepEqual([set.size, revokedIn(set), set.revocations.keys.size], [1, [], 0])
})

test('an admin that only an invite admitted revokes no host outside its branch by key', () => {
  const invited = join(invite(first, 'admin invite', { role: 'admin' }).token, 'invited', witnessOf(first))
  assert.deepEqual(revokedIn(setOf([revocation(first.signer.publicKey, invited)])), [])
})

test('the key of a revoked admin admits no further host, and promotes none', () => {
  const set = setOf(revoke(emptySet(), senior, junior))
  const invented = admitted(junior, 'invented', 'admin')
  const forged = [invented, admitted(invented, 'below'), admitted(junior, 'of junior', 'admin')]
  assert.deepEqual(revokedIn(set, [ofJunior, ...forged]), forged)
})

test('an admin that shows its former chain as a member gets a handover, too', () => {
  const hidden = admitted(first, 'member', 'admin')
  const invented = admitted(hidden, 'invented', 'admin')
  assert.deepEqual(revokedIn(setOf(revoke(emptySet(), first, member)), [hidden, invented]), [
    hidden,
    invented
  ])
})

test('an admin that an earlier release revoked reaches no host outside its branch', () => {
  const set = setOf([revocation(junior.chain, first), ...revoke(emptySet(), junior, member)])
  assert.deepEqual(revokedIn(set), [junior])
})

test('a revocation removes nothing if it arrives together with the records that overrule it', () => {
  const theirs = setOf([...revoke(emptySet(), junior, member), ...revoke(emptySet(), senior, junior)])
  const own = setOf([hostRecord(member)])
  const answer = answerSync(theirs, syncRequest(own, ['mesh'], start), start, access).answer
  assert.deepEqual([applySync(own, answer, start, access).removed, own.size], [[], theirs.size + 1])
})

test('the revocations of a revoked admin stay if they were known, and later ones do not count', () => {
  const earlier = revoke(emptySet(), junior, member)
  const ousting = revoke(setOf(earlier), senior, junior)
  const later = [...revoke(emptySet(), junior, ofJunior), ...revoke(emptySet(), junior, first)]
  assert.deepEqual(revokedIn(setOf([...earlier, ...ousting, ...later])), [junior, member])
})

test('the handover of a revoked admin stays in force', () => {
  const retired = revoke(emptySet(), junior, first)
  const set = setOf([...retired, ...revoke(setOf(retired), senior, junior)])
  const invented = admitted(first, 'invented')
  assert.deepEqual(revokedIn(set, [...all, invented]), [first, junior, invented])
})

test('an overruled revocation takes no slot from a member', () => {
  const { token } = invite(first, 'slot')
  const holder = join(token, 'holder', witnessOf(first))
  const rival = join(token, 'rival', witnessOf(first))
  const claim = issueRenewedChain(
    junior.chain,
    junior.signer,
    rival.chain,
    { role: 'member', notAfter: never },
    crypto
  )
  const records = [hostRecord(holder), revocation(claim, junior)]
  assert.deepEqual(setOf(records).slotClaims.losers(), [holder.signer.publicKey])
  const listing = {
    set: emptySet(),
    signer: senior.signer,
    chain: senior.chain,
    self: senior.signer.publicKey,
    now: start
  }
  const ousting = draftHostRevocation(
    { key: junior.signer.publicKey, chain: junior.chain, andBelow: false },
    listing,
    { chains: [], keys: [] }
  )
  const set = setOf([
    ...records,
    ...ousting.map((draft) => signRecord(draft, root.publicKey, senior.signer, crypto))
  ])
  assert.deepEqual(set.slotClaims.losers(), [])
})

test('of two admins that revoke each other the senior stays, even before its handover arrives', () => {
  for (const [winner, loser] of [
    [senior, junior],
    [first, senior]
  ] as const) {
    const records = [...revoke(emptySet(), loser, winner), ...revoke(emptySet(), winner, loser)]
    assert.deepEqual(revokedIn(setOf(records)), [loser])
    assert.deepEqual(revokedIn(setOf(records.filter(({ kind }) => kind === 'revocation'))), [loser])
  }
})

test('the root key overrules the senior admin, and its host proves that to a member', () => {
  const dispute = [...revoke(emptySet(), junior, first), ...revoke(emptySet(), first, junior)]
  const own = setOf([...dispute, ...revoke(setOf(dispute), junior, first, { withRoot: true })])
  assert.deepEqual(revokedIn(own), [first])
  const other = setOf(dispute)
  const refusal = other.revocationOf(junior.chain)
  assert.ok(refusal !== null)
  const isValid = (by: Chain, proof: readonly SignedRecord[], from = by.host as HostId): boolean => {
    const appeal = decodeAppeal(encodeAppeal(by, proof))
    return appeal !== null && isAppealValid(appeal, from, other, start)
  }
  const proof = own.revocations.proofAgainst(refusal)
  assert.ok(isValid(junior.chain, proof))
  assert.ok(!isValid(junior.chain, proof, member.chain.host as HostId))
  assert.ok(!isValid(junior.chain, revoke(emptySet(), junior, member)))
  assert.ok(!isValid(member.chain, proof))
})

test('a handover lists up to its limit, and beyond that only the hosts below the admin', () => {
  const revoker = {
    set: emptySet(),
    signer: senior.signer,
    chain: senior.chain,
    self: senior.signer.publicKey,
    now: start
  }
  const target = { key: junior.signer.publicKey, chain: junior.chain, andBelow: false }
  const listed = (count: number): number => {
    const keys = Array.from(
      { length: count },
      (_, index) => index.toString(16).padStart(8, '0').padEnd(64, '0') as PublicKey
    )
    const draft = draftHostRevocation(target, revoker, { chains: [ofJunior.chain], keys }).at(-1)
    assert.equal(draft?.kind, 'handover')
    const { body } = signRecord(draft, root.publicKey, senior.signer, crypto) as typeof draft & SignedRecord
    return body.members.size + body.admins.size
  }
  assert.deepEqual([listed(maxHandoverHosts - 3), listed(maxHandoverHosts)], [maxHandoverHosts, 1])
})

test('synchronisation brings handovers', () => {
  const theirs = setOf(revoke(emptySet(), senior, junior))
  const own = emptySet()
  let request: Uint8Array | null = syncRequest(own, ['mesh'], start)
  while (request !== null)
    request = applySync(own, answerSync(theirs, request, start, access).answer, start, access).next
  assert.deepEqual(contents(own), contents(theirs))
})

test('hosts agree on who is revoked in any order of the records, and a decision of the root key holds', async () => {
  const admins = [first, senior, junior]
  const act = fc.record({
    by: fc.constantFrom(...admins),
    target: fc.constantFrom(...all),
    withRoot: fc.constantFrom(false, false, false, true),
    isPartitioned: fc.boolean()
  })
  await fc.assert(
    fc.property(
      fc.array(act, { maxLength: 5 }),
      fc.iterator(fc.nat(), { minLength: Infinity }),
      (acts, ranks) => {
        const records: SignedRecord[] = []
        const done = acts.filter(({ by, target }) => by !== target)
        for (const { by, target, withRoot, isPartitioned } of done)
          records.push(...revoke(setOf(isPartitioned ? [] : records), by, target, { withRoot }))
        const shuffled = records
          .map((record) => ({ record, rank: ranks.next().value ?? 0 }))
          .toSorted((a, b) => a.rank - b.rank)
        const revoked = revokedIn(setOf(records))
        assert.deepEqual(revokedIn(setOf(shuffled.map(({ record }) => record))), revoked)
        for (const { by, target, withRoot } of done)
          if (withRoot || !revoked.includes(by)) assert.ok(revoked.includes(target))
      }
    ),
    { numRuns: 150 }
  )
})
