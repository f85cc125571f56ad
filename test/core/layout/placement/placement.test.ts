import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { ViolinError } from '#core/base/errors.ts'
import { placedAfter } from '#core/layout/placement/coordinate.ts'
import { findHost } from '#core/layout/placement/find-host.ts'
import { placeEntities } from '#core/layout/placement/placement.ts'
import { containerRemedy, realKernelRemedy } from '#core/base/host-remedies.ts'
import {
  entity as namespace,
  host,
  id,
  lan,
  meshes,
  rank,
  router,
  settle,
  topologies,
  topology
} from '../../topologies.ts'
import type { HostId } from '#core/base/ids.ts'
import type { PlacementHost } from '#core/layout/placement/placement.ts'
import type { Spec, Topology } from '#core/spec/spec.ts'

/** Virtual machines use all the memory that they are given. */
const entity: typeof namespace = (name, lans, more) => namespace(name, lans, { driver: 'uml', ...more })

const lans = [lan('a', '10.0.0.0/24')]
const refusal = (code: string, message: RegExp) => (error: unknown) =>
  error instanceof ViolinError && error.code === code && message.test(error.message) && error.remedy !== ''

const hostsOf = (
  wanted: Topology,
  hosts: readonly PlacementHost[],
  previous: Spec | null = null
): Record<string, HostId | undefined> =>
  Object.fromEntries(
    [...placeEntities(wanted, hosts, previous, rank).entities].map(
      ([
        name,
        {
          hosts: [first]
        }
      ]) => [name, first]
    )
  )
const placesOf = (spec: Spec): Record<string, HostId | undefined> =>
  Object.fromEntries(spec.entities.map(({ name, hosts: [first] }) => [name, first]))

test('places entities on the host with the fewest, then on that with the most free memory', () => {
  const four = topology(
    lans,
    ['w', 'x', 'y', 'z'].map((name) => entity(name, ['a']))
  )
  const spread = Object.values(hostsOf(four, [host('A'), host('B')]))
  assert.equal(spread.filter((each) => each === id('A')).length, 2)
  assert.deepEqual(
    new Set(Object.values(hostsOf(four, [host('A', { load: 4 }), host('B')]))),
    new Set([id('B')])
  )
  const one = topology(lans, [entity('x', ['a'])])
  assert.deepEqual(hostsOf(one, [host('A'), host('B', { freeMemoryMiB: 8192 })]), { x: id('B') })
})

test('chooses among equal hosts by rank, so that VIOLINs spread', () => {
  const hosts = [host('A'), host('B'), host('C'), host('D')]
  const first = Array.from({ length: 40 }, (_, i) => {
    const name = `x${i}`
    return hostsOf(topology(lans, [entity(name, ['a'])]), hosts)[name]
  })
  assert.equal(new Set(first).size, 4)
})

test('placement does not depend on the order of the hosts', async () => {
  await fc.assert(
    fc.property(topologies, meshes, fc.iterator(fc.nat(), { minLength: Infinity }), (wanted, hosts, keys) => {
      const shuffled = hosts
        .map((each) => [keys.next().value as number, each] as const)
        .toSorted(([a], [b]) => a - b)
        .map(([, each]) => each)
      assert.deepEqual(placeEntities(wanted, shuffled, null, rank), placeEntities(wanted, hosts, null, rank))
    })
  )
})

test('places entities on available hosts with their driver and enough memory', async () => {
  const small = fc.array(
    fc.record({
      freeMemoryMiB: fc.nat({ max: 400 }),
      available: fc.boolean(),
      drivers: fc.constantFrom(['uml'] as const, ['netns'] as const, ['uml', 'netns'] as const)
    }),
    { maxLength: 5 }
  )
  let placed = 0
  await fc.assert(
    fc.property(topologies, small, (wanted, each) => {
      const hosts = each.map((more, i) => host(`h${i}`, { ...more, unavailableWhy: 'is away' }))
      try {
        const where = hostsOf(wanted, hosts)
        for (const candidate of hosts) {
          const here = wanted.entities.filter(({ name }) => where[name] === candidate.id)
          assert.ok(candidate.available || here.length === 0)
          assert.ok(here.every(({ driver }) => candidate.drivers.includes(driver)))
          const usedMiB = here.reduce(
            (sum, { driver, memoryMiB }) => sum + (driver === 'uml' ? memoryMiB : 0),
            0
          )
          assert.ok(usedMiB <= candidate.freeMemoryMiB)
        }
        placed += 1
      } catch (error: unknown) {
        assert.ok(error instanceof ViolinError, String(error))
        assert.equal(error.code, 'no-placement')
      }
    })
  )
  assert.ok(placed > 0)
})

test('a new host or a new entity moves no other', async () => {
  await fc.assert(
    fc.property(topologies, meshes, fc.nat(), (wanted, hosts, at) => {
      const before = settle(wanted, hosts)
      const used = (each: PlacementHost): number =>
        before.entities
          .filter(({ hosts: [first], driver }) => first === each.id && driver === 'uml')
          .reduce((sum, { memoryMiB }) => sum + memoryMiB, 0)
      // Hosts report less free memory and more entities for what already runs.
      const running = hosts.map((each) => ({
        ...each,
        freeMemoryMiB: each.freeMemoryMiB - used(each),
        load: each.load + before.entities.filter(({ hosts: [first] }) => first === each.id).length
      }))
      const more = [host('new'), ...running]
      const after = settle(wanted, more, before)
      assert.deepEqual(placesOf(after), placesOf(before))
      // A full list stays unchanged, and a short one grows at its end.
      for (const [index, { hosts: list }] of before.entities.entries())
        assert.deepEqual(after.entities[index]?.hosts.slice(0, list.length), list)
      const entities = wanted.entities.toSpliced(
        at % (wanted.entities.length + 1),
        0,
        entity('new', ['lan0'])
      )
      const { new: _, ...others } = placesOf(settle({ ...wanted, entities }, more, before))
      assert.deepEqual(others, placesOf(before))
    })
  )
})

test('a new entity takes no memory from an existing one', () => {
  const hosts = [host('A', { freeMemoryMiB: 64 }), host('B', { freeMemoryMiB: 64, load: 9 })]
  const before = settle(topology(lans, [entity('old', ['a'])]), hosts)
  assert.deepEqual(placesOf(before), { old: id('A') })
  const running = [host('A', { freeMemoryMiB: 0, load: 1 }), hosts[1] as PlacementHost]
  const wanted = topology(lans, [entity('new', ['a']), entity('old', ['a'])])
  assert.deepEqual(hostsOf(wanted, running, before), { new: id('B'), old: id('A') })
})

test('an entity moves if its host is unavailable or lacks memory for its new size', () => {
  const before = settle(topology(lans, [entity('x', ['a'])]), [host('A')])
  const wanted = topology(lans, [entity('x', ['a'], { memoryMiB: 512 })])
  const hosts = [host('A', { freeMemoryMiB: 100, load: 1 }), host('B')]
  assert.deepEqual(hostsOf(wanted, hosts, before), { x: id('B') })
  // With its own 64 MiB, 400 free MiB are too few and 448 are enough.
  assert.deepEqual(hostsOf(wanted, [host('A', { freeMemoryMiB: 400 }), host('B')], before), { x: id('B') })
  assert.deepEqual(hostsOf(wanted, [host('A', { freeMemoryMiB: 448 }), host('B')], before), { x: id('A') })
  const away = host('A', { available: false, unavailableWhy: 'is draining' })
  assert.deepEqual(hostsOf(wanted, [away, host('B')], before), { x: id('B') })
})

test('an entity that has failed over takes memory only on the host that runs it', () => {
  const wanted = topology(lans, [entity('x', ['a'])])
  const before = settle(wanted, [host('A'), host('B')])
  const full = [host('A', { freeMemoryMiB: 0 }), host('B', { freeMemoryMiB: 0 })]
  const more = topology(lans, [entity('x', ['a']), entity('y', ['a'])])
  for (const runner of [id('A'), id('B')]) {
    const place = (file: Topology) =>
      placeEntities(file, full, before, rank, new Map(), new Map(), () => runner)
    assert.deepEqual(place(wanted).entities.get('x')?.hosts, before.entities[0]?.hosts)
    assert.throws(() => place(more), refusal('no-placement', /A is full.*B is full/))
  }
})

test('a pinned entity stays on its unavailable host without delaying others', () => {
  const away = host('A', { available: false, unavailableWhy: 'does not answer', freeMemoryMiB: 0 })
  const pinned = entity('x', ['a'], { on: 'A' })
  const before = settle(topology(lans, [pinned]), [host('A'), host('B')])
  const wanted = topology(lans, [pinned, entity('y', ['a'])])
  assert.deepEqual(hostsOf(wanted, [away, host('B')], before), { x: id('A'), y: id('B') })
  const kept = placeEntities(wanted, [away, host('B')], before, rank).entities.get('x')
  assert.deepEqual([kept?.away, kept?.why], [true, 'stays on A, which does not answer'])
  const loose = settle(topology(lans, [entity('x', ['a'])]), [host('A')])
  const none = host('B', { drivers: [] })
  assert.deepEqual(hostsOf(topology(lans, [entity('x', ['a'])]), [away, none], loose), { x: id('A') })
  const refused = refusal('no-placement', /does not answer/)
  assert.throws(() => hostsOf(wanted, [away, host('B')]), refused)
  const moved = topology(lans, [entity('x', ['a'], { on: 'B' })])
  assert.throws(
    () => hostsOf(topology(lans, [pinned]), [away, host('B')], settle(moved, [host('B')])),
    refused
  )
  const left = { ...away, unavailableWhy: 'has left the mesh', left: true }
  assert.throws(() => hostsOf(wanted, [left, host('B')], before), refusal('no-placement', /has left/))
})

test('an unpinned entity gets three different hosts that can run it', async () => {
  await fc.assert(
    fc.property(topologies, meshes, (wanted, hosts) => {
      for (const { hosts: list } of settle(wanted, hosts).entities) {
        assert.equal(list.length, Math.min(3, hosts.length))
        assert.equal(new Set(list).size, list.length)
      }
    })
  )
  const [x] = settle(topology(lans, [entity('x', ['a'])]), [
    host('A'),
    host('B', { drivers: ['netns'] }),
    host('C', { available: false, unavailableWhy: 'is away' }),
    host('D', { load: 3 }),
    host('E', { freeMemoryMiB: 8 })
  ]).entities
  assert.deepEqual(x?.hosts, [id('A'), id('D')])
})

test('the host that took over keeps the entity, and a lost spare host is replaced', () => {
  const hosts = ['A', 'B', 'C', 'D'].map((name) => host(name))
  const wanted = topology(lans, [entity('x', ['a'])])
  const before = settle(wanted, hosts)
  const list = before.entities[0]?.hosts ?? []
  const [first, second, third] = list as [HostId, HostId, HostId]
  const without = (gone: HostId): PlacementHost[] =>
    hosts.map((one) => (one.id === gone ? { ...one, available: false, unavailableWhy: 'is away' } : one))
  const fourth = hosts.find(({ id: one }) => ![first, second, third].includes(one))?.id as HostId
  assert.deepEqual(settle(wanted, without(first), before).entities[0]?.hosts, [second, third, fourth])
  assert.deepEqual(settle(wanted, without(third), before).entities[0]?.hosts, [first, second, fourth])
})

test('pinned entities get their host before others use its memory', () => {
  const hosts = [host('A', { freeMemoryMiB: 64 }), host('B')]
  const wanted = topology(lans, [
    entity('free', ['a']),
    entity('byName', ['a'], { on: 'A' }),
    entity('byId', ['a'], { on: id('B') })
  ])
  assert.deepEqual(hostsOf(wanted, hosts), { free: id('B'), byName: id('A'), byId: id('B') })
  const placement = placeEntities(wanted, hosts, null, rank)
  assert.equal(placement.entities.get('byName')?.pinned, true)
  assert.equal(placement.entities.get('free')?.pinned, false)
  // A pin moves an entity from its former host.
  const before = settle(topology(lans, [entity('byName', ['a'])]), [host('B')])
  assert.deepEqual(hostsOf(topology(lans, [entity('byName', ['a'], { on: 'A' })]), hosts, before), {
    byName: id('A')
  })
})

test('an entity without a possible host is rejected with the reason of each host', () => {
  const hosts = [
    host('A', { drivers: ['netns'] }),
    host('B', { freeMemoryMiB: 10.5 }),
    host('C', { available: false, unavailableWhy: 'is draining' })
  ]
  const wanted = topology(lans, [entity('x', ['a'])])
  assert.throws(
    () => placeEntities(wanted, hosts, null, rank),
    refusal(
      'no-placement',
      /^no host can run x \(A has no uml driver; B has 10 MiB free, but 64 are needed; C is draining\)$/
    )
  )
  for (const [on, why] of [
    ['A', 'has no uml driver'],
    ['B', 'has 10 MiB free, but 64 are needed'],
    ['C', 'is draining']
  ] as const)
    assert.throws(
      () => placeEntities(topology(lans, [entity('x', ['a'], { on })]), hosts, null, rank),
      refusal('no-placement', new RegExp(`^x cannot run on ${on}, which ${why}$`))
    )
  // A namespace needs almost no memory.
  assert.deepEqual(
    hostsOf(topology(lans, [entity('x', ['a'], { driver: 'netns' })]), [host('B', { freeMemoryMiB: 2 })]),
    { x: id('B') }
  )
})

test('finds a host by name or id, and rejects unknown and ambiguous names', () => {
  const hosts = [host('A'), host('B'), { ...host('B'), id: id('other') }]
  assert.equal(findHost('A', hosts).id, id('A'))
  assert.equal(findHost(id('other'), hosts).id, id('other'))
  assert.throws(() => findHost('B', hosts), refusal('ambiguous-name', /^2 hosts are named B$/))
  const left = { ...host('B'), id: id('gone'), left: true }
  assert.equal(findHost('B', [left, host('B')]).id, id('B'))
  assert.equal(findHost(id('gone'), [left, host('B')]).id, id('gone'))
  assert.equal(findHost('B', [left]).id, id('gone'))
  assert.throws(() => findHost('B', [left, ...hosts]), refusal('ambiguous-name', /^2 hosts are named B$/))
  assert.throws(() => findHost('Z', hosts), refusal('unknown-host', /^no host named Z in this mesh$/))
  const wanted = topology([lan('a', '10.0.0.0/24', { vswitch: ['Z'] })], [])
  assert.throws(() => placeEntities(wanted, hosts, null, rank), refusal('unknown-host', /Z/))
})

test('hosts with ports can switch a vLAN, most ports first, unless the file names others', () => {
  const hosts = [host('A'), host('B'), host('C')]
  const on = (name: string, where: string): Topology['entities'][number] => entity(name, ['a'], { on: where })
  const wanted = topology(lans, [on('x', 'A'), on('y', 'B'), on('z', 'B')])
  assert.deepEqual(placeEntities(wanted, hosts, null, rank).lans.get('a')?.hosts, [id('B'), id('A')])
  const named = topology([lan('a', '10.0.0.0/24', { vswitch: ['C', 'A', id('A')] })], wanted.entities)
  assert.deepEqual(placeEntities(named, hosts, null, rank).lans.get('a')?.hosts, [id('C'), id('A')])
})

test('the order of vSwitch candidates is kept: lost ones are removed, new ones added last', () => {
  const hosts = [host('A'), host('B'), host('C')]
  const two = [lan('a', '10.0.0.0/24'), lan('b', '10.0.1.0/24')]
  const on = (name: string, where: string): Topology['entities'][number] => entity(name, ['a'], { on: where })
  const before = settle(topology(two, [on('v', 'A'), on('x', 'B'), on('y', 'B')]), hosts)
  assert.deepEqual(before.lans[0]?.hosts, [id('B'), id('A')])
  assert.deepEqual(before.lans[1]?.hosts, [])
  const after = settle(
    topology(two, [on('x', 'A'), on('y', 'A'), on('z', 'C'), on('w', 'C'), on('v', 'C'), router('r', ['b'])]),
    hosts,
    before
  )
  assert.deepEqual(after.lans[0]?.hosts, [id('A'), id('C')])
  // The spare hosts of the router follow its current host.
  assert.equal(after.lans[1]?.hosts[0], after.entities.find(({ name }) => name === 'r')?.hosts[0])
  assert.equal(after.lans[1]?.hosts.length, 3)
})

test('the first candidates of a large vLAN are at different sites', () => {
  const hosts = Array.from({ length: 10 }, (_, i) => {
    const coordinate = {
      position: [100 * (i % 3), 0, 0, 0],
      heightMs: 0.1,
      error: 0.1,
      measurements: placedAfter
    }
    return host(`h${i}`, { coordinate })
  })
  const candidatesOf = (count: number): readonly HostId[] => {
    const used = hosts.slice(0, count)
    const wanted = used.map(({ name }) => entity(name, ['a'], { on: name }))
    return placeEntities(topology(lans, wanted), used, null, rank).lans.get('a')?.hosts ?? []
  }
  const sitesOf = (ids: readonly HostId[]): number[] =>
    ids.slice(0, 3).map((one) => hosts.findIndex(({ id: other }) => other === one) % 3)
  // The site in the middle has the shortest delay.
  assert.deepEqual(new Set(sitesOf(candidatesOf(10))), new Set([0, 1, 2]))
  assert.equal(sitesOf(candidatesOf(10))[0], 1)
  assert.deepEqual(sitesOf(candidatesOf(8)), [1, 1, 1])
})

test('offers machines without a jail in a container, but not on an emulated kernel', () => {
  const place = (jailRemedy: string) => () => {
    const missingDrivers = new Map([['uml', 'namespaces']] as const)
    const jailless = { ...host('h1'), drivers: [], missingDrivers, jailRemedy }
    return hostsOf(topology(lans, [entity('x', ['a'])]), [jailless])
  }
  assert.throws(place(containerRemedy), { remedy: /options for a container; or .* withoutJail true$/ })
  assert.throws(place(realKernelRemedy), { remedy: /not in gVisor or an emulated container$/ })
})

test('copies of an overlay get no spare that runs the previous release', () => {
  const hosts = [host('A'), host('B', { load: 1, isPrevious: true }), host('C', { load: 2 })]
  const copied = { image: 'web', snapshotSeconds: 10 }
  const listOf = (words: Parameters<typeof namespace>[2], among = hosts): readonly HostId[] | undefined =>
    placeEntities(topology(lans, [namespace('m', ['a'], words)]), among, null, rank).entities.get('m')?.hosts
  assert.deepEqual(listOf(copied), ['A', 'C'].map(id))
  const all = ['A', 'B', 'C'].map(id)
  for (const words of [{ image: 'web' }, { snapshotSeconds: 10 }, { ...copied, driver: 'uml' as const }])
    assert.deepEqual(listOf(words), all)
  assert.deepEqual(listOf(copied, hosts.with(0, host('A', { isPrevious: true }))), all)
})

test('a host of the previous release is no spare for kept files with `snapshot:`', () => {
  const hosts = [host('A'), host('B', { load: 1, runsPreviousRelease: true }), host('C', { load: 2 })]
  const machine = namespace('m', ['a'], { keep: true, snapshotSeconds: 10 })
  const { entities } = placeEntities(topology(lans, [machine]), hosts, null, rank)
  assert.deepEqual(entities.get('m')?.hosts, ['A', 'C'].map(id))
})
