import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { withEntity, withoutEntity } from '#core/layout/doors.ts'
import { withLink } from '#core/layout/edits.ts'
import type { Sharing } from '#core/records/format/sharing-body.ts'
import { wantsRecord } from '#core/records/holders.ts'
import { maxVersion } from '#core/records/record.ts'
import { grantedRole, lostParts, needsCopy } from '#core/records/sharing/access.ts'
import { isConsistent } from '#core/records/sharing/consistency.ts'
import { missingRoleError, type OwnerState } from '#core/records/sharing/missing-role.ts'
import { type SharedState, resolveShared } from '#core/records/sharing/shared-state.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import { founder, invite, join, start, witnessOf } from '../../admission/keys.ts'
import { emptySet, foundingOf, freshFounding, revocation, specOn, violinId } from '../records.ts'
import { Replica } from '../shared.ts'

const admin = founder()
const keys = ['a', 'b', 'c', 'd'].map((name) =>
  join(invite(admin, `for ${name}`).token, name, witnessOf(admin))
)

function machine(name: string, number: number, lan = 'lan1'): SpecEntity {
  const nics = [{ name: 'eth0', lan, ips: [`10.0.0.${number}/24`] }]
  return { ...(specOn([admin.chain.host as never]).entities[0] as SpecEntity), name, nics, routes: [] }
}

const base: Spec = {
  name: 'lab',
  lans: ['lan1', 'lan2'].map((name) => ({ name, subnet: '10.0.0.0/24', hosts: [admin.chain.host as never] })),
  entities: ['x', 'y', 'z'].map((name, index) => machine(name, index + 1))
}

type Four = [Replica, Replica, Replica, Replica]

/** Returns four hosts with the same records. The first has created the VIOLIN, and has given roles to the next ones. */
function sharedWith(...roles: readonly Parameters<Replica['share']>[1][]): Four {
  const hosts = keys.map((one) => new Replica(one)) as Four
  const [a] = hosts
  a.sign({ founding: foundingOf(a.keys.owner.publicKey), spec: base, ended: null })
  for (const [index, role] of roles.entries()) a.share(hosts[index + 1] as Replica, role)
  for (const host of hosts) host.pull(a)
  return hosts
}

const withMemory = (spec: Spec, name: string, memoryMiB: number): Spec => ({
  ...spec,
  entities: spec.entities.map((one) => (one.name === name ? { ...one, memoryMiB } : one))
})
const withDelay = (spec: Spec, entity: string, delayUs: number): Spec =>
  withLink(spec, { entity, nic: 'eth0', set: { delayUs } })
const find = ({ entities }: Spec, name: string): SpecEntity | undefined =>
  entities.find((one) => one.name === name)
const lostBy = (host: Replica, seenBy = host): readonly string[] =>
  lostParts(seenBy.view.sharing as SharedState, host.id)

test('hosts with a role keep the records, and the creator stays the owner that settings name', () => {
  const [a, b, c, d] = sharedWith('owner', 'viewer')
  const record = b.change(withMemory(b.spec, 'x', 99))
  const { holders, owner, ownerHost, ownerHosts, version } = d.pull(b).view
  assert.deepEqual([owner, ownerHost, ownerHosts, version], [a.keys.owner.publicKey, a.id, [a.id, b.id], 4])
  assert.deepEqual([holders.has(c.id), holders.has(d.id)], [true, false])
  assert.deepEqual(
    [c, d].map(({ id }) => wantsRecord(emptySet(), id, record)),
    [true, false]
  )
})

test('a record is invalid without a grant for its host, or with a grant that is forged or of another VIOLIN', () => {
  const [a, b, c] = sharedWith('viewer')
  assert.throws(() => c.change(base), /not signed by an owner/)
  assert.throws(() => c.change(base, b.grantsWith(c, 'owner') ?? []), /not signed by an owner/)
  const sharing = a.view.record.body.sharing as Sharing
  const raised = sharing.grants.map((grant) => ({ ...grant, role: 'owner' as const }))
  assert.throws(() => b.change(base, raised), /signature of a grant/)
  const other = { founding: freshFounding(a.keys.owner.publicKey), spec: base, ended: null }
  const creator = { ...sharing.creator, host: c.id }
  assert.throws(() => b.sign({ ...other, sharing }), /does not verify/)
  assert.throws(
    () => b.sign({ ...a.view.record.body, sharing: { ...sharing, creator } }),
    /creator's signature/
  )
})

test('a viewer changes nothing, not even after it became an owner', () => {
  const [a, b] = sharedWith('viewer')
  b.change(withDelay(withMemory(base, 'x', 99), 'y', 5))
  assert.deepEqual(a.pull(b).spec, base)
  a.share(b, 'owner')
  assert.deepEqual(a.spec, base)
})

test('an operator changes only links, whatever it signs', async () => {
  const forgery = fc.record({
    count: fc.integer({ min: 3, max: 2 ** 31 }),
    asCreator: fc.boolean(),
    ends: fc.boolean()
  })
  await fc.assert(
    fc.property(forgery, ({ count, asCreator, ends }) => {
      const [a, b] = sharedWith('operator')
      const forged = withDelay(withoutEntity(withMemory({ ...base, name: 'taken' }, 'x', 99), 'z'), 'y', 5)
      const { body } = b.change(forged)
      const { stamps, seen, ...rest } = body.sharing as Sharing
      const stolen = Array.from(
        stamps,
        ([part, stamp]) => [part, asCreator ? { host: a.id, count } : stamp] as const
      )
      const sharing = { ...rest, seen: new Map(seen).set(a.id, count), stamps: new Map(stolen) }
      b.sign({ ...body, sharing }, maxVersion)
      if (ends) b.change(null, undefined, 9)
      assert.deepEqual(a.pull(b).spec, asCreator || ends ? base : withDelay(base, 'y', 5))
      // The forged counts must not outrank a later change of the owner.
      a.change(withDelay(a.spec, 'y', 7))
      assert.deepEqual(b.pull(a).spec, withDelay(base, 'y', 7))
      assert.ok(b.view.version <= 4)
    }),
    { numRuns: 20 }
  )
})

test('operators overwrite the links of each other without an owner', () => {
  const [a, b, c] = sharedWith('operator', 'operator')
  c.change(withDelay(withDelay(base, 'x', 1), 'y', 1))
  b.pull(c).change(withDelay(b.spec, 'x', 2))
  assert.deepEqual(a.pull(b).spec, withDelay(withDelay(base, 'x', 2), 'y', 1))
  assert.deepEqual(a.view.sharing?.history.lost, [])
})

test('a withdrawn owner keeps its earlier changes, and can neither return, change nor delete', () => {
  const [a, b, c] = sharedWith('owner')
  b.change(withMemory(base, 'x', 99))
  a.pull(b).share(b, null)
  const expected = withMemory(base, 'x', 99)
  b.change(withMemory(b.spec, 'y', 98))
  assert.deepEqual(lostBy(b, a.pull(b)), ['entity y'])
  b.share(c, 'owner')
  c.pull(b).change(base, [...(b.grantsWith(c, 'owner') ?? [])], maxVersion)
  b.change(null, undefined, maxVersion)
  assert.deepEqual(a.pull(b, c).spec, expected)
  assert.deepEqual([a.view.ownerHosts, a.view.holders.has(b.id)], [[a.id], false])
})

test('only a senior owner withdraws an owner; the roles that it gave end, and its withdrawals stay', () => {
  const [a, b, c, d] = sharedWith('owner', 'owner')
  assert.equal(c.grantsWith(b, null), null)
  assert.equal(c.grantsWith(c, null), null)
  const stale = c.copy()
  b.share(c, null)
  b.share(d, 'owner')
  a.pull(b).share(b, 'operator')
  a.set.merge(stale.bytes, start)
  const roles = (): unknown => [b, c, d].map(({ id }) => grantedRole(a.view, id))
  assert.deepEqual(roles(), ['operator', null, null])
  a.share(b, 'owner')
  assert.deepEqual(roles(), ['owner', null, null])
})

test('after the revocation of an owner, the copy of another owner has all changes and withdrawals', () => {
  const [a, b, c, d] = sharedWith('owner', 'owner')
  c.change(withMemory(base, 'y', 98))
  a.pull(c).share(c, null)
  a.change(withMemory(a.spec, 'x', 99))
  const { spec, version } = a.view
  const isDue = (): boolean => needsCopy(b.view, b.id, b.keys.owner.publicKey, true)
  assert.equal(b.pull(a) && isDue(), true)
  b.copy()
  assert.deepEqual([isDue(), b.view.version], [false, version])
  d.pull(b).set.merge(revocation(a.keys.chain, admin).bytes, start)
  assert.equal(d.set.get('violin', a.keys.owner.publicKey, violinId(a.view.founding)), null)
  assert.deepEqual([d.spec, d.view.version, grantedRole(d.view, c.id)], [spec, version, null])
})

test('the last record of a withdrawn owner does not return after the revocation of the creator', () => {
  const [a, b, c] = sharedWith('owner')
  b.copy()
  a.pull(b).share(b, null)
  assert.equal(needsCopy(b.pull(a).view, b.id, b.keys.owner.publicKey, false), true)
  b.copy()
  c.pull(b).set.merge(revocation(a.keys.chain, admin).bytes, start)
  assert.equal(c.view, undefined)
})

test('two new vHosts with the same address both stay, and the junior one gets a free address', () => {
  const [a, b] = sharedWith('owner')
  a.change(withEntity(base, machine('p', 4)))
  b.change(withEntity(withEntity(base, machine('q', 4)), machine('r', 5)))
  const addresses = a.pull(b).spec.entities.map(({ name, nics }) => `${name} ${nics[0]?.ips[0]}`)
  assert.deepEqual(addresses.slice(3), ['p 10.0.0.4/24', 'q 10.0.0.6/24', 'r 10.0.0.5/24'])
  assert.deepEqual(a.view.sharing?.history.lost, [])
})

test('of changes that contradict each other, one is reported until its host makes another change', () => {
  const [a, b] = sharedWith('owner')
  a.change({ ...base, lans: base.lans.slice(0, 1) })
  b.change(withEntity(withMemory(base, 'x', 99), machine('q', 1, 'lan2')))
  assert.deepEqual(b.pull(a).spec, withMemory(a.spec, 'x', 99))
  b.copy()
  assert.deepEqual(lostBy(b, a.pull(b)), ['entity q'])
  b.change(withMemory(b.spec, 'y', 98))
  assert.deepEqual(lostBy(b, a.pull(b)), [])
})

test('a member that one owner removed is no candidate for the vSwitch after the merge', () => {
  const [a, b, c, d] = sharedWith('owner')
  const member = (name: string, number: number, { id }: Replica): SpecEntity => ({
    ...machine(name, number, 'lan2'),
    hosts: [id],
    by: id
  })
  const empty = { ...base, lans: base.lans.map((lan) => (lan.name === 'lan2' ? { ...lan, hosts: [] } : lan)) }
  a.change(withEntity(withEntity(empty, member('p', 1, a)), member('q', 2, c)))
  b.pull(a).change(withEntity(b.spec, member('r', 3, d)))
  a.change(withoutEntity(a.spec, 'q'))
  assert.deepEqual(a.pull(b).spec.lans[1]?.hosts, [a.id, d.id])
})

const edit = fc.record({
  kind: fc.constantFrom('memory', 'link', 'add', 'remove'),
  name: fc.constantFrom('x', 'y', 'z', 'p', 'q')
})
type Edit = typeof edit extends fc.Arbitrary<infer T> ? T : never

/** Applies an edit with a value that no other edit has. */
function edited(spec: Spec, { kind, name }: Edit, value: number): Spec {
  if (find(spec, name) === undefined) {
    const used = spec.entities.map(({ nics }) => nics[0]?.ips[0])
    const free = [1, 2, 3, 4, 5, 6].find((number) => !used.includes(`10.0.0.${number}/24`)) as number
    return kind === 'add' ? withEntity(spec, { ...machine(name, free), memoryMiB: value }) : spec
  }
  if (kind === 'remove') return withoutEntity(spec, name)
  return kind === 'link' ? withDelay(spec, name, value) : withMemory(spec, name, value)
}

test('every concurrent change is in force or reported, and changes of different entities are all in force', async () => {
  const threeLists = fc.array(fc.array(edit, { maxLength: 3 }), { minLength: 3, maxLength: 3 })
  await fc.assert(
    fc.property(threeLists, (lists) => {
      const hosts = sharedWith('owner', 'owner')
      const sides = lists.map((edits, index) => {
        const host = hosts[index] as Replica
        for (const [step, one] of edits.entries())
          host.change(edited(host.spec, one, 100 + 10 * index + step))
        return { host, spec: host.spec, names: new Set(edits.map(({ name }) => name)) }
      })
      const all = hosts[3].pull(...hosts)
      assert.ok(isConsistent(all.spec))
      const aspects = (name: string): [string, (spec: Spec) => unknown][] => [
        [`entity ${name}`, (spec) => find(spec, name)?.memoryMiB],
        [`link ${name}:eth0`, (spec) => find(spec, name)?.nics[0]?.link?.delayUs]
      ]
      for (const { host, spec, names } of sides)
        for (const name of names)
          for (const [part, valueIn] of aspects(name)) {
            if (valueIn(spec) === valueIn(base) || valueIn(spec) === valueIn(all.spec)) continue
            assert.ok(
              sides.some((other) => other.host !== host && other.names.has(name)),
              `${part} had no rival`
            )
            assert.ok(lostBy(host, all).includes(part), `${part} was lost silently`)
          }
    }),
    { numRuns: 60 }
  )
})

test('the state depends only on the set of records, copies change nothing, and all owners stop copying', async () => {
  const index = fc.integer({ min: 0, max: 3 })
  const steps = fc.array(
    fc.record({ host: index, from: fc.option(index, { freq: 2 }), copies: fc.boolean(), edit }),
    { maxLength: 12 }
  )
  await fc.assert(
    fc.property(steps, fc.iterator(fc.nat(), { minLength: Infinity }), (all, random) => {
      const hosts = sharedWith('owner', 'owner', 'operator')
      const isDue = ({ view, id, keys: { owner } }: Replica): boolean =>
        needsCopy(view, id, owner.publicKey, id !== hosts[3].id)
      for (const [step, { host: at, from, copies, edit: one }] of all.entries()) {
        const host = hosts[at] as Replica
        if (from !== null) host.pull(hosts[from] as Replica)
        if (copies && isDue(host)) host.copy()
        else host.change(edited(host.spec, one, 100 + step))
      }
      for (const host of [...hosts, ...hosts]) host.pull(...hosts)
      const { spec, version, sharing } = hosts[0].view
      const shuffled = (sharing as SharedState).records
        .map((record) => ({ record, place: random.next().value as number }))
        .toSorted((x, y) => x.place - y.place)
      assert.deepEqual(
        resolveShared(
          shuffled.map(({ record }) => record),
          []
        )?.spec,
        spec
      )
      assert.ok(isConsistent(spec as Spec))
      for (const host of hosts) if (isDue(host)) host.copy()
      for (const host of hosts) {
        const { view } = host.pull(...hosts)
        assert.deepEqual([view.spec, view.version, isDue(host)], [spec, version, false])
        assert.deepEqual(view.sharing?.history.lost, sharing?.history.lost)
      }
    }),
    { numRuns: 20 }
  )
})

test('the error for a missing role names the role, the owners and a way to recover', () => {
  const text = (...states: OwnerState['state'][]): string => {
    const owners = states.map((state, index) => ({ name: `o${index}`, state }))
    const { message, remedy } = missingRoleError({
      violin: 'lab',
      host: 'h',
      role: 'viewer',
      needed: 'operator',
      owners
    })
    return `${message}; ${remedy}`
  }
  assert.match(
    text('unreachable', 'reachable'),
    /^h needs the role operator and is viewer: .*`violin share lab --with h --role operator` on o1$/
  )
  assert.match(
    text('revoked', 'unreachable'),
    /o0 \(revoked\) and o1 \(unreachable\); start o1 .*, or run `violin restore FILE` /
  )
  assert.match(
    text('revoked', 'left'),
    /o1, which left the mesh; run `violin restore FILE` .*violin refuse lab$/
  )
})
