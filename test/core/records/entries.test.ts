import { ascii } from '#core/base/derive.ts'
import { hostIdOf, keyFromBytes } from '#core/admission/host-id.ts'
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { issueFoundingChain, issueOwnerChain } from '#core/admission/chain.ts'
import { never } from '#core/admission/never.ts'
import type { HostId, Signer, WallTime } from '#core/base/ids.ts'
import { attachedEntity } from '#core/layout/attached-entity.ts'
import { withEntity } from '#core/layout/doors.ts'
import { withIpv6 } from '#core/networks/network-ipv6.ts'
import { networkTopology, offeredRoutes, withOfferedRoutes } from '#core/layout/networks.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import {
  addressesOf,
  chooseEntry,
  entryState,
  isEntryFree,
  maxStatedMembers,
  type StatedEntry,
  withStatedEntries
} from '#core/networks/stated-entries.ts'
import { confirmEntry, type NetworkView } from '#core/records/entries.ts'
import type { EntryBody } from '#core/records/format/entry-body.ts'
import { holdersOf } from '#core/records/holders.ts'
import { packedIfLarge, type SignedRecord, signRecord } from '#core/records/record.ts'
import { viewRecords } from '#core/records/view.ts'
import type { Spec } from '#core/spec/spec.ts'
import {
  after,
  crypto,
  founder,
  invite,
  join,
  root,
  signerFor,
  start,
  type TestHost,
  witnessOf,
  yearMs
} from '../admission/keys.ts'
import { entryRecord, foundingOf, revocation, setOf, violinId, violinRecord } from './records.ts'

const owner = founder()
const { token } = invite(owner, 'entries', { slots: 8 })
const [listed, ann, bob] = ['listed', 'ann', 'bob'].map((label, slot) =>
  join(token, label, witnessOf(owner), slot)
) as [TestHost, TestHost, TestHost]
const founding = foundingOf(owner.owner.publicKey)
const violin = violinId(founding)
const idOf = ({ chain }: TestHost): HostId => chain.host as HostId
const prefix = 'fd12:3456:789a::/64'
const site = '192.168.7.0/24'

function signedSpec(admit: 'members' | 'approved' = 'members'): Spec {
  const placement = { entities: new Map(), lans: new Map() }
  const empty = resolveTopology(networkTopology('home', '10.84.3.0/24', admit), placement, null, new Map())
  const add = (spec: Spec, name: string, host: TestHost, routes: readonly string[]): Spec =>
    withEntity(spec, withOfferedRoutes(attachedEntity(spec, { name, lan: 'lan', host: idOf(host) }), routes))
  return add(add(empty, 'owner', owner, []), 'listed', listed, [site])
}
const version = violinRecord(owner, founding, signedSpec())

const entry = (name: string, last: number | string, routes: readonly string[] = []): StatedEntry => ({
  name,
  addresses: [`10.84.3.${last}`],
  routes
})
const stated = (by: TestHost, what: EntryBody['entry']): SignedRecord =>
  entryRecord(by, { violin, entry: what, confirmation: null })
const confirmed = (
  by: TestHost,
  what: StatedEntry,
  afterMs: number,
  witness: Signer = owner.signer
): SignedRecord =>
  entryRecord(by, {
    violin,
    entry: what,
    confirmation: confirmEntry(violin, idOf(by), what, (start + afterMs) as WallTime, witness)
  })

const networkOf = (...records: readonly SignedRecord[]): NetworkView =>
  viewRecords(setOf(records), start).violins.get(violin)?.network ?? assert.fail('no private network')

/** Returns the members besides the owner, after checking that the order of the records does not matter. */
function members(...records: readonly SignedRecord[]): string[] {
  const { effective } = networkOf(...records)
  assert.deepEqual(networkOf(...records.toReversed()).effective, effective)
  return effective.entities
    .slice(1)
    .map((one) => [one.name, ...addressesOf(one), ...offeredRoutes(one)].join(' '))
}
const asSigned = `listed 10.84.3.2 ${site}`

test('a host joins by its own entry, and then holds the records', () => {
  const joined = stated(ann, entry('ann', 3))
  assert.deepEqual(members(version, joined), [asSigned, 'ann 10.84.3.3'])
  assert.ok(holdersOf(setOf([version, joined]), violin, start).has(idOf(ann)))
  assert.ok(!holdersOf(setOf([version, stated(ann, 'withdrawn')]), violin, start).has(idOf(ann)))
})

test('the entry of a permanent member lasts while it and the owner are off for years', () => {
  const chain = issueFoundingChain(root, ann.signer.publicKey, never, crypto)
  const permanent = {
    ...ann,
    chain,
    ownerChain: issueOwnerChain(chain, ann.signer, owner.owner.publicKey, never, crypto)
  }
  const lasting = violinRecord({ ...permanent, owner: owner.owner }, founding, signedSpec())
  const set = setOf([lasting, stated(permanent, entry('ann', 3))])
  const later = after(20 * yearMs)
  set.removeExpired(later)
  assert.equal(viewRecords(set, later).violins.get(violin)?.spec?.entities.at(-1)?.name, 'ann')
})

test('an entry does not open a network that admits only approved hosts', () => {
  const closed = violinRecord(owner, founding, signedSpec('approved'))
  const joined = confirmed(ann, entry('ann', 3), 1)
  assert.deepEqual(members(closed, joined), [asSigned])
  assert.ok(!holdersOf(setOf([closed, joined]), violin, start).has(idOf(ann)))
  assert.deepEqual(members(closed, stated(listed, entry('cafe', 2))), ['cafe 10.84.3.2'])
})

test('an entry takes nothing that the owner has signed, and nothing outside the subnet', () => {
  for (const wanted of [
    entry('listed', 3),
    entry('lan', 3),
    entry('ann', 2),
    entry('ann', '02'),
    entry('ann', '3/24'),
    entry('ann', 255),
    { ...entry('ann', 3), addresses: ['10.84.4.3'] },
    { ...entry('ann', 3), addresses: ['dhcp'] },
    { ...entry('ann', 3), addresses: [] }
  ])
    assert.deepEqual(members(version, confirmed(ann, wanted, 1)), [asSigned], JSON.stringify(wanted))
  assert.deepEqual(members(version, stated(ann, entry('ann', 3, [site]))), [asSigned, 'ann 10.84.3.3'])
  assert.deepEqual(members(version, stated(listed, entry('owner', 1, [site, '10.9.0.0/16']))), [asSigned])
})

test('the name and address of a host that left stay reserved, and those of a revoked host are free', () => {
  const successor = stated(ann, entry('listed', 2))
  assert.deepEqual(members(version, stated(listed, 'left'), successor), [])
  assert.deepEqual(members(version, revocation(listed.chain, owner), successor), ['listed 10.84.3.2'])
})

test('an entry displaces a confirmed one only with a later confirmation by another member', () => {
  for (const [first, second] of [
    [ann, bob],
    [bob, ann]
  ] as const) {
    const held = confirmed(first, entry('first', 3), 10)
    const wanted = entry('second', 3)
    const forged = confirmEntry(
      violin,
      idOf(second),
      entry('second', 4),
      (start + 20) as WallTime,
      owner.signer
    )
    for (const rival of [
      stated(second, wanted),
      stated(second, entry('first', 4)),
      confirmed(second, wanted, 5),
      confirmed(second, wanted, 20, second.signer),
      confirmed(second, wanted, 20, signerFor('no member')),
      entryRecord(second, { violin, entry: wanted, confirmation: forged })
    ])
      assert.deepEqual(members(version, held, rival), [asSigned, 'first 10.84.3.3'])
    assert.deepEqual(members(version, held, confirmed(second, wanted, 20)), [asSigned, 'second 10.84.3.3'])
  }
})

test('the loser of a conflict keeps what is still free', () => {
  const network = networkOf(version, confirmed(ann, entry('ann', 3), 1), stated(bob, entry('bob', 3)))
  assert.equal(entryState(network, idOf(bob), entry('bob', 3)), 'displaced')
  assert.ok(!isEntryFree(network, idOf(bob), entry('bob', 3)))
  assert.ok(isEntryFree(network, idOf(ann), entry('ann', 3)))
  assert.deepEqual(chooseEntry(network, idOf(bob), entry('bob', 3)), entry('bob', 4))
  assert.deepEqual(chooseEntry(network, idOf(bob), entry('ann', 9)), entry('ann-2', 9))
})

test('entries are obsolete once the owner has signed the effective spec', () => {
  const statements = [
    [ann, entry('ann', 3)],
    [listed, 'left']
  ] as const
  const records = statements.map(([host, what]) => stated(host, what))
  const before = networkOf(version, ...records)
  const adopted = violinRecord(owner, founding, before.effective, { version: 2 })
  const now = networkOf(adopted, ...records)
  assert.deepEqual(now.signed, before.effective)
  assert.equal(now.effective, now.signed)
  for (const [host, what] of statements)
    assert.deepEqual(
      [before, now].map((one) => entryState(one, idOf(host), what)),
      ['effective', 'obsolete']
    )
})

test('a host that joined without the owner keeps its IPv4 address when the network gets IPv6', () => {
  const signed = withIpv6(signedSpec(), prefix)
  assert.deepEqual(signed.entities.map(addressesOf), [
    ['10.84.3.1', 'fd12:3456:789a::1'],
    ['10.84.3.2', 'fd12:3456:789a::2']
  ])
  const specs = { signed, effective: signed }
  assert.equal(entryState(specs, idOf(ann), entry('ann', 9)), 'displaced')
  const chosen = chooseEntry(specs, idOf(ann), entry('ann', 9))
  assert.deepEqual(chosen.addresses, ['10.84.3.9', 'fd12:3456:789a::3'])
  assert.ok(isEntryFree(specs, idOf(ann), chosen))
})

test('the owner can sign the largest network that entries can make', () => {
  const hosts = Array.from({ length: maxStatedMembers }, (_, n) =>
    hostIdOf(keyFromBytes(crypto.sha256(ascii(`host ${n}`))))
  )
  const statements = hosts.map((host, n) => ({
    host,
    entry: {
      name: `${n}`.padStart(40, 'h'),
      addresses: [`10.64.${1 + (n >> 8)}.${n & 255}`, `fd12:3456:789a::${(n + 1).toString(16)}`],
      routes: []
    },
    confirmedAt: 0
  }))
  const effective = withStatedEntries(
    {
      ...signedSpec(),
      lans: [{ name: 'lan', subnet: '10.64.0.0/16', ipv6: prefix, hosts: [] }],
      entities: []
    },
    statements
  )
  assert.equal(effective.entities.length, maxStatedMembers)
  const body = { founding, spec: effective, ended: null }
  const times = { version: 2, issuedAt: start, expiresAt: version.expiresAt }
  const draft = packedIfLarge(
    { kind: 'violin', body, chain: owner.ownerChain, ...times },
    owner.owner.publicKey,
    crypto
  )
  assert.doesNotThrow(() => signRecord(draft, root.publicKey, owner.owner, crypto))
})
