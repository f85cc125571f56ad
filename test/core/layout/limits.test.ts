import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { HostId, PublicKey, ViolinId } from '#core/base/ids.ts'
import {
  type ResourceClaim,
  type Limits,
  displacedBy,
  freeMemoryMiB,
  jetwayPermissionOf,
  memoryOf,
  newOwnerRefusal,
  ownerRefusal,
  refusals,
  defaultLimits
} from '#core/layout/limits.ts'
import type { ImageHash } from '#core/spec/image.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { exceededSetting } from '#core/status/reasons.ts'
import { specEntity } from '../topologies.ts'

const entity = (name: string, memoryMiB: number, driver: 'uml' | 'netns' = 'uml'): SpecEntity =>
  specEntity(name, { driver, memoryMiB })

const machine = (memoryMiB: number): Limits => defaultLimits({ memoryMiB, cpus: 2 })

const claimOf = (violin: string, ownerHost: string, entities: readonly SpecEntity[]): ResourceClaim => ({
  violin: violin as ViolinId,
  owners: [`key of ${ownerHost}` as PublicKey],
  ownerHost: ownerHost as HostId,
  entities
})

test("each owner gets a quarter of the host's memory for all its VIOLINs", () => {
  const claims = [
    claimOf('a', 'x', [entity('one', 200)]),
    claimOf('b', 'x', [entity('two', 100), entity('three', 50)]),
    claimOf('c', 'y', [entity('four', 250)])
  ]
  const refused = refusals(claims, machine(1024))
  assert.deepEqual([...refused.keys()], ['b'])
  assert.deepEqual([...(refused.get('b' as ViolinId)?.keys() ?? [])], ['two'])
})

test("the host's own interface on a vLAN counts for no limit of machines", () => {
  const claims = [claimOf('a', 'x', [specEntity('self', { driver: 'tap' }), entity('one', 64)])]
  const refusedWith = (limits: Partial<Limits>) => [
    ...(refusals(claims, { ...machine(1024), ...limits })
      .get('a' as ViolinId)
      ?.keys() ?? [])
  ]
  assert.deepEqual(refusedWith({ vms: 0 }), ['one'])
  assert.deepEqual(refusedWith({ vms: 1, ownerMemoryMiB: 64 }), [])
})

test("the host's own machines get its reserve from the owner who takes most", () => {
  const claim = (violin: string, owner: string, count: number, running: boolean): ResourceClaim => ({
    ...claimOf(
      violin,
      owner,
      Array.from({ length: count }, (_, at) => entity(`${violin}${at}`, 100))
    ),
    self: 'me' as HostId,
    running
  })
  const full = [claim('a', 'x', 3, true), claim('b', 'x', 2, true), claim('c', 'y', 3, true)]
  for (const limit of [{ vms: 8 }, { memoryMiB: 800 }]) {
    const limits = { ...machine(8_000), ...limit }
    const refusedWith = (...added: ResourceClaim[]): string[] =>
      [...refusals([...full, ...added], limits).values()].flatMap((reasons) => [...reasons.keys()])
    assert.deepEqual(refusedWith(), [], 'others can use a reserve that the host does not need')
    assert.deepEqual(refusedWith(claim('d', 'z', 1, false)), ['d0'])
    assert.deepEqual(refusedWith(claim('d', 'me', 2, false)), ['b1', 'd1'])
    const displaced = (claims: ResourceClaim[], next: ResourceClaim): string[] =>
      displacedBy(claims, next, limits).map((one) => one.entity)
    assert.deepEqual(displaced(full, claim('d', 'me', 2, false)), ['b1'])
    assert.deepEqual(displaced(full, claim('d', 'z', 1, false)), [])
    const afterwards = [...full, claim('d', 'me', 1, true)]
    assert.deepEqual(displaced(afterwards, claim('d', 'me', 1, false)), [], 'it has stopped already')
    assert.ok(freeMemoryMiB(full, claim('d', 'me', 0, false), limits) >= 100)
    assert.equal(freeMemoryMiB(full, claim('d', 'z', 0, false), limits), 0)
  }
})

test('a running machine that grows displaces one of the owner who takes most', () => {
  const large = { ...claimOf('a', 'x', [entity('one', 300), entity('two', 300)]), running: true }
  const small = { ...claimOf('b', 'y', [entity('three', 100)]), running: true }
  const limits = { ...machine(8_000), memoryMiB: 800 }
  const grown = claimOf('b', 'y', [entity('three', 300)])
  assert.deepEqual(displacedBy([large, small], grown, limits), [{ violin: 'a', entity: 'two' }])
})

const owners = ['x', 'y', 'z'] as const
const anyClaims = fc
  .uniqueArray(
    fc.record({
      violin: fc.stringMatching(/^[a-f]{4}$/),
      owner: fc.constantFrom(...owners),
      sizes: fc.array(fc.integer({ min: 0, max: 400 }), { maxLength: 4 }),
      driver: fc.constantFrom('uml' as const, 'netns' as const)
    }),
    { selector: ({ violin }) => violin, maxLength: 6 }
  )
  .map((rows) =>
    rows.map(({ violin, owner, sizes, driver }) =>
      claimOf(
        violin,
        owner,
        sizes.map((size, index) => entity(`e${index}`, size, driver))
      )
    )
  )
const anyOwner = fc.constantFrom(
  ...owners,
  ...owners.map((owner) => `key of ${owner}`)
) as fc.Arbitrary<HostId>
const anyLimits: fc.Arbitrary<Limits> = fc.record({
  vms: fc.integer({ min: 0, max: 12 }),
  memoryMiB: fc.integer({ min: 0, max: 2_048 }),
  ownerMemoryMiB: fc.integer({ min: 0, max: 1_024 }),
  imagesMiB: fc.constant(0),
  publicImages: fc.constant([]),
  cpus: fc.constant(1),
  allow: fc.option(fc.array(anyOwner, { maxLength: 3 })),
  refuse: fc.array(anyOwner, { maxLength: 2 }),
  netns: fc.constant(true),
  shareUsr: fc.constant(false),
  withoutJail: fc.constant(false),
  jetways: fc.constant([])
})

test('accepted entities never exceed the limits of the operator nor belong to blocked owners', async () => {
  await fc.assert(
    fc.property(anyClaims, anyLimits, (claims, limits) => {
      const refused = refusals(claims, limits)
      assert.deepEqual(refusals(claims.toReversed(), limits), refused)
      const taken = claims.flatMap((claim) =>
        claim.entities
          .filter(({ name }) => refused.get(claim.violin)?.has(name) !== true)
          .map((one) => ({ owner: claim.ownerHost, sizeMiB: memoryOf(one) }))
      )
      const sum = (all: typeof taken): number => all.reduce((total, { sizeMiB }) => total + sizeMiB, 0)
      assert.ok(taken.length <= limits.vms)
      assert.ok(sum(taken) <= limits.memoryMiB)
      for (const owner of owners) {
        const own = taken.filter((one) => one.owner === owner)
        assert.ok(sum(own) <= limits.ownerMemoryMiB)
        const named = (list: readonly string[]): boolean =>
          list.includes(owner) || list.includes(`key of ${owner}`)
        if (named(limits.refuse) || (limits.allow !== null && !named(limits.allow)))
          assert.equal(own.length, 0)
      }
    })
  )
})

test('the free memory that a host reports is exactly what an owner can use', async () => {
  await fc.assert(
    fc.property(anyClaims, anyLimits, fc.constantFrom(...owners), (claims, limits, owner) => {
      const asking = claimOf('ffff0', owner, [])
      const free = freeMemoryMiB(claims, asking, limits)
      const fits = (size: number): boolean => {
        // Its id is the highest, so that it displaces no other entity.
        const larger = { ...asking, entities: [entity('new', size)] }
        return !refusals([...claims, larger], limits).has(larger.violin)
      }
      if (free > 0) assert.ok(fits(free))
      assert.ok(!fits(free + 1) || free === 0)
      if (free === 0) assert.ok(!fits(1))
    })
  )
})

test('a blocked owner stays blocked if it is also allowed, by host or by key', () => {
  const claim = claimOf('a', 'x', [entity('one', 1)])
  const standard = machine(1024)
  assert.equal(ownerRefusal(claim, standard), null)
  for (const name of ['x', 'key of x'] as HostId[]) {
    assert.match(ownerRefusal(claim, { ...standard, refuse: [name] }) ?? '', /blocks its owner/)
    assert.equal(ownerRefusal(claim, { ...standard, allow: [name] }), null)
    assert.match(
      ownerRefusal(claim, { ...standard, allow: [name], refuse: [name] }) ?? '',
      /blocks its owner/
    )
  }
  assert.match(ownerRefusal(claim, { ...standard, allow: [] }) ?? '', /does not allow/)
})

test('an owner is allowed if all keys of the VIOLIN are, and blocked if one of them is', () => {
  const standard = machine(1024)
  const own = 'key of x' as PublicKey
  const other = 'key of y' as PublicKey
  const claim = { ...claimOf('a', 'x', []), owners: [own, other] }
  assert.match(ownerRefusal(claim, { ...standard, allow: [other] }) ?? '', /does not allow/)
  assert.equal(ownerRefusal(claim, { ...standard, allow: [own, other] }), null)
  assert.match(ownerRefusal(claim, { ...standard, refuse: [other] }) ?? '', /blocks its owner/)
  // A host that only asks for a placement has no owner keys yet.
  assert.match(ownerRefusal({ ...claim, owners: [] }, { ...standard, allow: [own] }) ?? '', /does not allow/)
})

test('a host limits the number of namespaces', () => {
  const entities = Array.from({ length: 9 }, (_, index) => entity(`e${index}`, 9_999, 'netns'))
  const refused = refusals([claimOf('a', 'x', entities)], machine(64))
  assert.deepEqual([...(refused.get('a' as ViolinId)?.keys() ?? [])], ['e8'])
})

test('running entities keep their memory when a VIOLIN with a lower id arrives', () => {
  const a = claimOf('a', 'x', [entity('one', 200)])
  const b = claimOf('b', 'x', [entity('two', 200)])
  assert.deepEqual([...refusals([a, b], machine(1024)).keys()], ['b'])
  assert.deepEqual([...refusals([a, { ...b, running: true }], machine(1024)).keys()], ['a'])
})

test('a namespace with routing daemons counts more memory than an idle one', () => {
  const idle = entity('x', 64, 'netns')
  const image = { name: 'router', hash: 'ab'.repeat(32) as ImageHash }
  assert.ok(memoryOf({ ...idle, image }) > memoryOf(idle))
  assert.equal(memoryOf({ ...idle, image }), memoryOf({ ...idle, image: 'router' }))
  assert.equal(memoryOf({ ...idle, driver: 'uml', image }), 64)
})

test('a shared VIOLIN gets only what the operator permits to every owner', () => {
  const a = claimOf('v', 'a', [])
  const b = claimOf('v', 'b', [])
  const shared = { ...a, others: [b] }
  assert.equal(ownerRefusal(shared, { allow: ['a', 'key of b'], refuse: [] }), null)
  for (const allow of [['a'], ['b']])
    assert.match(ownerRefusal(shared, { allow, refuse: [] }) ?? '', /not allow/)
  for (const one of ['a', 'b', 'key of b'])
    assert.match(ownerRefusal(shared, { allow: null, refuse: [one] }) ?? '', /blocks one of its owners/)
  const ofA = { owner: a.ownerHost, bridges: ['br0', 'br1'], reach: ['host', '10.0.0.0/8'] }
  const ofB = { owner: b.ownerHost, bridges: ['br1', 'br2'], reach: ['10.0.0.0/8'] }
  assert.equal(jetwayPermissionOf(shared, { jetways: [ofA] }), null)
  assert.deepEqual(jetwayPermissionOf(shared, { jetways: [ofA, ofB] }), {
    bridges: ['br1'],
    reach: ofB.reach
  })
  const refusal = (mode: 'nat' | 'ports', jetways: Limits['jetways']): string =>
    newOwnerRefusal(a, [b], [{ mode, bridge: '', enabled: true }], { ...machine(1024), jetways }) ?? ''
  assert.match(refusal('ports', []), /no jetway/)
  assert.equal(refusal('ports', [ofB]), '')
  assert.match(refusal('nat', [ofA, ofB]), /fewer networks/)
})

test('a host refuses the entities whose vNICs its forwarder could not hold', () => {
  const nics = Array.from({ length: 64 }, (_, at) => ({ name: `eth${at}`, lan: 'lan', ips: [] }))
  const entities = Array.from({ length: 257 }, (_, at) => specEntity(`m${at}`, { driver: 'netns', nics }))
  const refused = refusals([claimOf('a', 'x', entities)], { ...machine(65_536), vms: 5_000 })
  assert.deepEqual(
    [...(refused.get('a' as ViolinId) ?? [])],
    [['m256', '16448 vNICs of one VIOLIN exceed the limit of 16384 on one host']]
  )
})

test('without a jail, a host runs only its own VIOLINs and those of owners that `allow` names', () => {
  const unjailed = (owner: string) => ({ ...claimOf('v', owner, []), unjailedOn: 'self' as HostId })
  const limits = { allow: null, refuse: [], withoutJail: true }
  assert.equal(ownerRefusal(unjailed('self'), limits), null)
  assert.match(ownerRefusal(unjailed('other'), limits) ?? '', /`allow` does not name its owner/)
  assert.match(
    ownerRefusal({ ...unjailed('self'), others: [unjailed('other')] }, limits) ?? '',
    /one of its owners/
  )
  for (const owner of ['self', 'other'])
    assert.equal(ownerRefusal(unjailed(owner), { ...limits, allow: ['key of other'] }), null)
  assert.match(ownerRefusal(unjailed('self'), { ...limits, withoutJail: false }) ?? '', /no machines without/)
  assert.equal(ownerRefusal(claimOf('v', 'other', []), limits), null)
})

test('without a jail, a host refuses what needs one, whatever the owner has placed there', () => {
  const plain = entity('plain', 64)
  const entities = [
    plain,
    entity('netns', 64, 'netns'),
    { ...plain, name: 'kept', keptSince: 1 },
    { ...plain, name: 'router', image: { name: 'router', hash: 'f'.repeat(64) as ImageHash } }
  ]
  const claim = { ...claimOf('v', 'self', entities), unjailedOn: 'self' as HostId }
  const refused = refusals([claim], { ...machine(4096), withoutJail: true }).get(claim.violin)
  assert.deepEqual([...(refused?.keys() ?? [])], ['netns', 'kept'])
})

test('a host refuses the routers beyond its total of computed routes', () => {
  const routers = Array.from({ length: 201 }, (_, at) =>
    specEntity(`r${at}`, { driver: 'netns', computesRoutes: true })
  )
  const claims = ['a', 'b'].map((violin) => ({ ...claimOf(violin, 'x', routers), prefixes: 20_000 }))
  const refused = refusals(claims, { ...machine(65_536), vms: 5_000 })
  assert.deepEqual([...refused.keys()], ['b'])
  assert.equal(
    refused.get('b' as ViolinId)?.get('r199'),
    '8020000 static routes exceed the limit of 8000000 on one host'
  )
})

test('the reason of a refusal leads to the setting that is too low', () => {
  const claims = [claimOf('a', 'x', [entity('one', 64)])]
  for (const setting of ['vms', 'ownerMemoryMiB', 'memoryMiB'] as const) {
    const refused = refusals(claims, { ...machine(1024), [setting]: 0 })
    assert.equal(exceededSetting(refused.get('a' as ViolinId)?.get('one') ?? ''), setting)
  }
})
