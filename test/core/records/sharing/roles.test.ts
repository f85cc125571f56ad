/** Answers to roles, and the grants of revoked keys. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { type ShareRole, shareRoles } from '#core/records/format/sharing-body.ts'
import { grantedRole, needsCopy } from '#core/records/sharing/access.ts'
import {
  agreedRole,
  consentTo,
  followGrant,
  grantTo,
  hasAccepted,
  noConsent,
  roleState
} from '#core/records/sharing/consent.ts'
import { endedOwners, leftoversOf } from '#core/records/sharing/leftovers.ts'
import { roleOf } from '#core/records/sharing/rights.ts'
import { viewRecords } from '#core/records/view.ts'
import { founder, invite, join, start, witnessOf } from '../../admission/keys.ts'
import { foundingOf, revocation, specOn } from '../records.ts'
import { permanentAdmin, Replica } from '../shared.ts'

const first = founder()
const keys = ['a', 'b', 'c', 'd'].map((name) =>
  join(invite(first, `for ${name}`).token, name, witnessOf(first))
)

type Four = [Replica, Replica, Replica, Replica]

/** The first host has created a VIOLIN, and has made the second an owner. */
function sharedByTwo(): Four {
  const hosts = keys.map((one) => new Replica(one)) as Four
  const [a, b] = hosts
  a.sign({ founding: foundingOf(a.keys.owner.publicKey), spec: specOn([a.id]), ended: null })
  a.share(b, 'owner')
  for (const host of hosts) host.pull(a)
  return hosts
}

test('an acceptance stays visible after changes of others, and covers one grant', () => {
  const [a, b, c] = sharedByTwo()
  assert.equal(hasAccepted(a.view, b.id), false)
  b.answer(true)
  a.pull(b).share(c, 'viewer')
  assert.equal(hasAccepted(c.pull(a).view, b.id), true)
  a.share(b, null)
  a.share(b, 'owner')
  assert.equal(hasAccepted(a.view, b.id), false)
})

test('a decline ends a role with the roles that came from it, until the next grant', () => {
  const [a, b, c] = sharedByTwo()
  b.share(c, 'operator')
  b.answer(false)
  a.pull(b).copy()
  assert.deepEqual([grantedRole(a.view, b.id), grantedRole(a.view, c.id)], [null, null])
  a.share(b, 'viewer')
  assert.equal(grantedRole(b.pull(a).view, b.id), 'viewer')
})

test('only the consent that a host has stored makes its role accepted', () => {
  const [, b] = sharedByTwo()
  b.answer(true)
  const consents = [
    {},
    { accepted: { role: 'operator', serial: 1 } },
    { accepted: { role: 'owner', serial: 1 } },
    { declined: 1 }
  ] as const
  assert.deepEqual(
    consents.map((one) => roleState(b.view, b.id, { ...noConsent, ...one })),
    ['pending', 'pending', 'accepted', 'declined']
  )
})

test('only a lesser role inherits a consent, and a higher one keeps the accepted rights', () => {
  const agreedAfter = (isOn: boolean, ...roles: (ShareRole | null)[]): ShareRole | null => {
    const [a, b] = sharedByTwo()
    let consent = consentTo(grantTo(a.view, b.id))
    for (const role of roles) {
      a.share(b, role)
      if (isOn) consent = followGrant(a.view, b.id, consent)
    }
    return agreedRole(a.view, b.id, consent)
  }
  assert.equal(agreedAfter(true, 'viewer', 'owner'), 'viewer')
  assert.equal(agreedAfter(true, 'operator', 'owner'), 'operator')
  assert.equal(agreedAfter(true, null, 'viewer'), null)
  assert.equal(agreedAfter(false, null, 'owner'), null)
  assert.equal(agreedAfter(false, 'viewer', 'owner'), null)
})

test('a VIOLIN does not continue with a pending owner that has signed only with the ending key', () => {
  const [a, b] = sharedByTwo()
  const leaving = { hosts: [a.id], keys: [a.keys.owner.publicKey] }
  const { sharing, ...view } = a.view
  assert.ok(sharing !== null)
  // After a restore of the creator's recovery file, the record has its key and the chain of another host.
  const records = sharing.records.map((one) => ({ ...one, chain: b.keys.ownerChain }))
  const restored = { ...view, sharing: { ...sharing, records } }
  assert.deepEqual(leftoversOf(restored, viewRecords(a.set, start), leaving), [])
  b.answer(true)
  assert.deepEqual(leftoversOf(b.view, viewRecords(b.set, start), leaving)[0]?.hosts, [b.id])
})

test('the right of an owner ends with the owner that gave it, but not with the creator', () => {
  const [a, b, c, d] = sharedByTwo()
  b.share(c, 'owner')
  c.pull(b).share(d, 'owner')
  const endedWith = ({ id, keys: own }: Replica): string[] =>
    endedOwners(c.view, viewRecords(c.set, start), {
      hosts: [id],
      keys: [own.signer.publicKey, own.owner.publicKey]
    })
  assert.deepEqual(new Set(endedWith(b)), new Set([b.id, c.id, d.id]))
  assert.deepEqual(endedWith(d), [d.id])
  assert.deepEqual(endedWith(a), [a.id])
})

test('a host whose only grant has stopped counting signs no further copy', () => {
  const [a, b, c] = sharedByTwo()
  const admin = permanentAdmin()
  admin.handOver(a, [b.keys.signer.publicKey])
  b.share(c, 'owner')
  c.pull(b).copy()
  a.share(b, 'viewer')
  assert.equal(needsCopy(c.pull(a, admin).view, c.id, c.keys.owner.publicKey, false), false)
})

test('only a permanent admin can hand roles over', () => {
  const [a, b] = sharedByTwo()
  assert.throws(() => b.handOver(b, [a.keys.owner.publicKey]), /only a permanent admin/)
})

test('nothing that a revoked creator or owner signs afterwards changes a role, whoever carries it', async () => {
  const step = fc.tuple(fc.constantFrom(1, 2, 3), fc.constantFrom(...shareRoles, null))
  await fc.assert(
    fc.property(fc.boolean(), fc.array(step, { minLength: 1, maxLength: 4 }), (isCreator, steps) => {
      const hosts = sharedByTwo()
      const [a, b, c, accomplice] = hosts
      b.answer(true)
      b.share(c, 'operator')
      a.pull(b).copy()
      const [thief, honest] = isCreator ? [a, b.pull(a)] : [b.pull(a), a]
      const stolen = [thief.keys.owner.publicKey, thief.keys.signer.publicKey]
      const admin = permanentAdmin()
      admin.handOver(honest, stolen)
      admin.set.merge(revocation(thief.keys.chain, null).bytes, start)
      for (const [to, role] of [...steps, [3, 'owner'] as const]) {
        const host = hosts[to] as Replica
        if (thief.grantsWith(host, role) !== null && host !== thief) thief.share(host, role)
      }
      accomplice.pull(thief).copy()
      const { view } = honest.pull(admin, accomplice)
      const mesh = viewRecords(honest.set, start)
      assert.deepEqual(
        [honest, c, accomplice].map(({ id: host, keys: own }) =>
          roleOf(view, mesh, { host, keys: [own.owner.publicKey] })
        ),
        ['owner', 'operator', null]
      )
      assert.equal(roleOf(view, mesh, { host: accomplice.id, keys: stolen }), null)
    }),
    { numRuns: 40 }
  )
})
