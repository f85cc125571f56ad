import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import {
  type Chain,
  issueFoundingChain,
  issueOwnerChain,
  issueRenewedChain,
  issueTokenChain,
  slotOf,
  verifyChain
} from '#core/admission/chain.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import { encodeJoinRequest, type JoinAnswer } from '#core/admission/join.ts'
import {
  type RecordKeeper,
  type Renewer,
  verifyRenewal,
  grantRenewal,
  isRenewRequest,
  renewalGraceMs,
  dueExpiryWarning,
  encodeRenewRequest,
  checkRenewRequest,
  rankRenewers,
  renewedViolinEnd,
  renewalState,
  trunkLeaseMs
} from '#core/records/renewal.ts'
import { inviteGraceMs } from '#core/admission/token.ts'
import type { TokenLink } from '#core/admission/link.ts'
import { never } from '#core/admission/never.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, PublicKey, WallTime } from '#core/base/ids.ts'
import { freshFounding, hostRecord, setOf, specOn, violinRecord } from './records.ts'
import {
  type TestHost,
  after,
  crypto,
  dayMs,
  hostFrom,
  hourMs,
  invite,
  join,
  root,
  signerFor,
  signerOf,
  witnessOf,
  yearMs
} from '../admission/keys.ts'

/** A founding host of an earlier release, whose link states ten years. */
const first = hostFrom(
  'founder',
  issueFoundingChain(root, signerFor('founder').publicKey, after(10 * yearMs), crypto)
)
const witness = (host: TestHost): ReturnType<typeof witnessOf> => ({
  ...witnessOf(host),
  chainOf: (key) => [first, admin, member].find((one) => one?.signer.publicKey === key)?.chain ?? null
})
let admin: TestHost | undefined
let member: TestHost | undefined
const tokenOfAdmin = invite(first, 'admin token', { role: 'admin' }).token
admin = renewedBy(first, 'admin', join(tokenOfAdmin, 'admin', witness(first)))
const tokenOfMember = invite(admin, 'member token', { slots: 5 }).token
const joined = join(tokenOfMember, 'member', witness(admin))
member = renewedBy(admin, 'member', joined)
const one = admin
const plain = member

/** A host that an earlier release renewed for a year, right after it joined. */
function renewedBy(by: TestHost, label: string, { chain }: TestHost): TestHost {
  const options = { role: chain.role, notAfter: after(yearMs) }
  return hostFrom(label, issueRenewedChain(by.chain, by.signer, chain, options, crypto))
}

function renewer(host: TestHost, change: Partial<Renewer> = {}): Renewer {
  return {
    chain: host.chain,
    signer: host.signer,
    isRevoked: () => false,
    slotHolder: () => null,
    isCancelled: () => false,
    isLate: () => false,
    isMember: () => false,
    ...change
  }
}

function answerTo(request: Uint8Array, from: HostId, by: Renewer, now: WallTime): JoinAnswer {
  const member = checkRenewRequest(request, from, by, now, crypto)
  return 'path' in member ? grantRenewal(member, by, now, crypto) : member
}

function ask(host: TestHost, by: Renewer, now: WallTime): JoinAnswer {
  return answerTo(encodeRenewRequest(host.chain), host.chain.host as HostId, by, now)
}

function granted(answer: JoinAnswer): Chain {
  assert.equal(answer.kind, 'granted', JSON.stringify(answer))
  const chain = verifyChain(
    answer.kind === 'granted' ? answer.chain : new Uint8Array(),
    root.publicKey,
    crypto
  )
  assert.ok(!('reason' in chain))
  return chain
}

function refusal(answer: JoinAnswer): string {
  assert.equal(answer.kind, 'refused')
  return answer.kind === 'refused' ? answer.error.message : ''
}

test('a membership is due after half its term, lapsed after its end, and over 90 days later', () => {
  const end = plain.chain.endsAt
  const standing = (ms: number): string => renewalState(plain.chain, (end + ms) as WallTime)
  assert.deepEqual([-yearMs, -yearMs / 2 - 1, -yearMs / 2, -1].map(standing), [
    'current',
    'current',
    'due',
    'due'
  ])
  assert.deepEqual([0, renewalGraceMs - 1, renewalGraceMs].map(standing), ['grace', 'grace', 'ended'])
})

test('an admin renews a new membership at once; otherwise it ends soon after the invite', () => {
  const { chain } = joined
  assert.equal(chain.endsAt, after(dayMs + inviteGraceMs))
  assert.equal(renewalState(chain, after(0)), 'due')
  assert.deepEqual(
    rankRenewers(chain, [first.chain, one.chain]).map(({ subject }) => subject),
    [one, first].map(({ signer }) => signer.publicKey)
  )
  assert.equal(granted(ask(joined, renewer(first), after(0))).endsAt, never)
  assert.equal(renewalState(chain, chain.endsAt), 'ended')
  assert.match(refusal(ask(joined, renewer(first), chain.endsAt)), /ended soon after its invite/)
})

test('renews after a cancelled invite only hosts that had joined before', () => {
  const isCancelled = (): boolean => true
  assert.match(refusal(ask(joined, renewer(first, { isCancelled }), after(0))), /was cancelled/)
  granted(ask(plain, renewer(first, { isCancelled }), after(yearMs * 0.6)))
})

test('memberships by invites of earlier releases keep their year and their late renewal', () => {
  const link = {
    kind: 'token',
    issuer: first.signer.publicKey,
    subject: signerFor('old token').publicKey,
    role: 'member',
    notAfter: after(yearMs + 30 * dayMs),
    redeemBy: after(dayMs),
    slots: 5,
    for: null
  } as const
  const chain = issueTokenChain(first.chain, first.signer, link, crypto)
  const invite = chain.path.at(-1) as TokenLink
  const token = {
    root: root.publicKey,
    invite,
    seed: signerFor('old token').seed,
    addresses: [],
    network: null
  }
  const old = join(token, 'old member', witness(first))
  assert.equal(old.chain.endsAt, after(yearMs))
  granted(ask(old, renewer(first), after(2 * dayMs)))
  const isCancelled = (): boolean => true
  granted(ask(old, renewer(first, { isCancelled }), after(yearMs + renewalGraceMs - 1)))
})

test('a permanent admin makes a membership permanent, with a shorter chain and the same slot', () => {
  const now = after(dayMs)
  const chain = granted(ask(plain, renewer(first), now))
  assert.equal(chain.endsAt, never)
  assert.match(refusal(ask(hostFrom('member', chain), renewer(first), now)), /permanent already/)
  assert.ok(chain.path.length < plain.chain.path.length)
  assert.deepEqual(slotOf(chain), slotOf(plain.chain))
  assert.equal(chain.role, 'member')
  const accepted = verifyRenewal(plain.chain, chain.bytes, crypto)
  assert.ok(!(accepted instanceof ViolinError))
})

test('an expired membership can be renewed for exactly 90 days', () => {
  const end = plain.chain.endsAt
  granted(ask(plain, renewer(first), (end + renewalGraceMs - 1) as WallTime))
  assert.match(refusal(ask(plain, renewer(first), (end + renewalGraceMs) as WallTime)), /90 days/)
})

test('an admin cannot renew a membership beyond the end of its own', () => {
  assert.match(refusal(ask(plain, renewer(one), after(yearMs * 0.6))), /does not expire later/)
  const long = issueRenewedChain(
    first.chain,
    first.signer,
    one.chain,
    { role: 'admin', notAfter: after(1.2 * yearMs) },
    crypto
  )
  const chain = granted(ask(plain, renewer({ ...one, chain: long }), after(yearMs * 0.6)))
  assert.equal(chain.endsAt, after(1.2 * yearMs))
})

test('rejects renewals of revoked, displaced and other hosts, and those asked of a plain member', () => {
  const now = after(yearMs * 0.6)
  assert.match(refusal(ask(plain, renewer(first, { isRevoked: () => true }), now)), /revoked/)
  const slotHolder = (): PublicKey => one.signer.publicKey
  assert.match(refusal(ask(plain, renewer(first, { slotHolder }), now)), /slot/)
  assert.match(refusal(ask(one, renewer(plain), now)), /is not an admin/)
  const isOut = (chain: Chain): boolean => chain.subject === one.signer.publicKey
  assert.match(refusal(ask(plain, renewer(one, { isRevoked: isOut }), now)), /contacted host was revoked/)
  const request = encodeRenewRequest(plain.chain)
  assert.match(
    refusal(answerTo(request, one.chain.host as HostId, renewer(first), now)),
    /does not match the key/
  )
  assert.match(
    refusal(answerTo(encodeRenewRequest(plain.ownerChain), plain.chain.host as HostId, renewer(first), now)),
    /does not match the key/
  )
})

test('a member can forward the renewal request of another host under the same checks', () => {
  const now = after(yearMs * 0.6)
  const carrier = one.chain.host as HostId
  const by = (change: Partial<Renewer> = {}): Renewer =>
    renewer(first, { isMember: (peer) => peer === carrier, ...change })
  const request = encodeRenewRequest(plain.chain)
  assert.equal(granted(answerTo(request, carrier, by(), now)).subject, plain.signer.publicKey)
  assert.match(refusal(answerTo(request, carrier, by({ isRevoked: () => true }), now)), /revoked/)
  assert.match(
    refusal(answerTo(encodeRenewRequest(plain.ownerChain), carrier, by(), now)),
    /does not match the key/
  )
})

test('an admin cannot renew a host above itself', () => {
  const now = after(9.9 * yearMs)
  const late = issueRenewedChain(
    first.chain,
    first.signer,
    one.chain,
    { role: 'admin', notAfter: after(10 * yearMs) },
    crypto
  )
  assert.equal(ask(first, renewer({ ...one, chain: late }), now).kind, 'refused')
  assert.deepEqual(rankRenewers(first.chain, [late, plain.chain]), [])
})

test('asks admins with a later end only: first those above the host, then the nearest to the root', () => {
  const far = join(invite(first, 'far token', { role: 'admin' }).token, 'far', witness(first))
  const long = (host: TestHost): Chain =>
    issueRenewedChain(
      first.chain,
      first.signer,
      host.chain,
      { role: 'admin', notAfter: after(2 * yearMs) },
      crypto
    )
  const answerTo = rankRenewers(plain.chain, [far.chain, long(far), plain.chain, first.chain, long(one)])
  assert.deepEqual(
    answerTo.map(({ subject }) => subject),
    [first, one, far].map(({ signer }) => signer.publicKey)
  )
})

test('a host rejects a renewal for another host, with an earlier end, or with another role or slot', () => {
  const options = { role: 'member', notAfter: after(1.5 * yearMs) } as const
  const good = issueRenewedChain(first.chain, first.signer, plain.chain, options, crypto)
  const bad = [
    issueRenewedChain(first.chain, first.signer, one.chain, options, crypto),
    issueRenewedChain(first.chain, first.signer, plain.chain, { ...options, notAfter: after(dayMs) }, crypto),
    issueRenewedChain(first.chain, first.signer, plain.chain, { ...options, role: 'admin' }, crypto),
    issueFoundingChain(root, plain.signer.publicKey, after(2 * yearMs), crypto)
  ]
  assert.ok(!(verifyRenewal(plain.chain, good.bytes, crypto) instanceof ViolinError))
  for (const { bytes } of bad) assert.ok(verifyRenewal(plain.chain, bytes, crypto) instanceof ViolinError)
})

test('distinguishes renewal requests from join requests, and rejects arbitrary bytes without throwing', async () => {
  const join = encodeJoinRequest(
    tokenOfMember,
    signerOf(tokenOfMember.seed),
    plain.signer.publicKey,
    0,
    'name'
  )
  assert.ok(!isRenewRequest(join))
  assert.ok(isRenewRequest(encodeRenewRequest(plain.chain)))
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 300, size: 'max' }), (bytes) => {
      isRenewRequest(bytes)
      const from = hostIdOf(plain.signer.publicKey)
      assert.equal(
        (checkRenewRequest(bytes, from, renewer(first), after(0), crypto) as JoinAnswer).kind,
        'refused'
      )
    })
  )
})

test('records signed under the former chain stay valid after a renewal', () => {
  const chain = granted(ask(plain, renewer(first), after(yearMs * 0.6)))
  const renewed = hostFrom('member', chain)
  const violin = violinRecord(
    plain,
    freshFounding(plain.owner.publicKey),
    specOn([plain.chain.host as HostId])
  )
  const now = after(yearMs * 0.6)
  const host = hostRecord(
    renewed,
    {},
    { issuedAt: now, expiresAt: (now + 30 * dayMs) as WallTime, version: 2 }
  )
  const set = setOf([violin, host], now)
  assert.equal(set.size, 2)
  assert.ok([...set.all()].every((record) => record.endsAt > now))
})

function keeper(change: Partial<RecordKeeper> & Pick<RecordKeeper, 'owner'>): RecordKeeper {
  return { slots: new Map(), clockIsRight: true, mayBeOutdated: false, ...change }
}

test('signs a VIOLIN once more under a permanent membership, and then never again', () => {
  const { chain, signer, owner: key } = hostFrom('member', granted(ask(plain, renewer(first), after(0))))
  const owner = issueOwnerChain(chain, signer, key.publicKey, never, crypto)
  const sign = (by: TestHost) =>
    violinRecord(by, freshFounding(key.publicKey), specOn([chain.host as HostId]))
  assert.equal(renewedViolinEnd(sign(plain), keeper({ owner }), after(0)), after(400 * dayMs))
  assert.equal(renewedViolinEnd(sign(plain), keeper({ owner, mayBeOutdated: true }), after(0)), null)
  const lasting = sign({ chain, signer, owner: key, ownerChain: owner })
  assert.equal(lasting.endsAt, never)
  assert.equal(renewedViolinEnd(lasting, keeper({ owner }), after(9 * yearMs)), null)
})

test('signs a VIOLIN again in the last half-year if that extends it, or after its slot was lost', () => {
  const record = violinRecord(
    plain,
    freshFounding(plain.owner.publicKey),
    specOn([plain.chain.host as HostId])
  )
  const longer = hostFrom('member', granted(ask(plain, renewer(first), after(yearMs * 0.6)))).ownerChain
  assert.equal(renewedViolinEnd(record, keeper({ owner: plain.ownerChain }), after(hourMs)), null)
  assert.equal(
    renewedViolinEnd(record, keeper({ owner: plain.ownerChain }), after(0.7 * yearMs)),
    after(yearMs)
  )
  assert.equal(renewedViolinEnd(record, keeper({ owner: longer }), after(dayMs)), null)
  const claim = slotOf(plain.chain)
  const slots = new Map([[`${claim?.token} ${claim?.slot}`, one.signer.publicKey]])
  assert.notEqual(renewedViolinEnd(record, keeper({ owner: longer, slots }), after(dayMs)), null)
  const ended = violinRecord(plain, freshFounding(plain.owner.publicKey), null)
  assert.equal(renewedViolinEnd(ended, keeper({ owner: longer, slots }), after(0.7 * yearMs)), null)
})

test('signs a VIOLIN or its end again if a fast clock had dated it in the future', () => {
  const founding = freshFounding(plain.owner.publicKey)
  for (const spec of [specOn([plain.chain.host as HostId]), null]) {
    const record = violinRecord(plain, founding, spec)
    const until = plain.ownerChain.endsAt
    assert.equal(renewedViolinEnd(record, keeper({ owner: plain.ownerChain }), after(-hourMs)), until)
    assert.equal(
      renewedViolinEnd(record, keeper({ owner: plain.ownerChain, clockIsRight: false }), after(-hourMs)),
      null
    )
    assert.equal(renewedViolinEnd(record, keeper({ owner: plain.ownerChain }), after(0)), null)
  }
})

test('a trunk lease lasts a day at most, and ends with the first membership of its two hosts', () => {
  assert.equal(trunkLeaseMs([after(yearMs), after(2 * dayMs)], dayMs, after(0)), dayMs)
  assert.equal(trunkLeaseMs([after(yearMs), after(hourMs)], dayMs, after(0)), hourMs)
  assert.equal(trunkLeaseMs([after(yearMs), after(0)], dayMs, after(hourMs)), 0)
})

test('warns of an expiry a month, a week, a day and an hour ahead, and at the end', () => {
  const notices = [40 * dayMs, 30 * dayMs, 8 * dayMs, 7 * dayMs, hourMs, 0, -1].map((before) =>
    dueExpiryWarning(after(yearMs), after(yearMs - before))
  )
  assert.deepEqual(notices, [null, 30 * dayMs, 30 * dayMs, 7 * dayMs, hourMs, 0, 0])
})
