import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { type Coordinate, origin } from '#core/layout/placement/coordinate.ts'
import { placeEntities } from '#core/layout/placement/placement.ts'
import { bySwitchDelay } from '#core/layout/placement/shorten-paths.ts'
import type { HostId } from '#core/base/ids.ts'
import type { Topology } from '#core/spec/spec.ts'
import { entity, host, id, lan, rank, topology } from '../../topologies.ts'

/** Returns the coordinate of a host on a line. */
const at = (x: number): Coordinate => ({ ...origin, position: [x, 0, 0, 0], measurements: 10 })

const lans = [lan('a', '10.0.0.0/24'), lan('b', '10.0.1.0/24')]

test('a router runs beside the hosts that it connects, although another site is idle', () => {
  const pinned = ['w', 'x', 'y', 'z'].map((name, i) => entity(name, [i < 2 ? 'a' : 'b'], { on: 'A' }))
  const wanted = topology(lans, [...pinned, entity('r', ['a', 'b'])])
  const near = placeEntities(
    wanted,
    [host('A', { coordinate: at(0) }), host('B', { coordinate: at(18) })],
    null,
    rank
  )
  assert.equal(near.entities.get('r')?.hosts[0], id('A'))
  assert.equal(near.entities.get('r')?.why, 'shortest delay in a, b')
  const oneSite = placeEntities(
    wanted,
    [host('A', { coordinate: at(0) }), host('B', { coordinate: at(1) })],
    null,
    rank
  )
  assert.equal(oneSite.entities.get('r')?.hosts[0], id('B'))
})

test('the vSwitch runs at the site with the shortest delay to all ports', () => {
  const positions = { A: 0, B: 40, C: 50 }
  const hosts = Object.entries(positions).map(([name, x]) => host(name, { coordinate: at(x) }))
  const wanted = topology(
    [lan('a', '10.0.0.0/24')],
    Object.keys(positions).map((name) => entity(name, ['a'], { on: name }))
  )
  assert.deepEqual(placeEntities(wanted, hosts, null, rank).lans.get('a')?.hosts, [id('B'), id('C'), id('A')])
})

test('no host gets more entities than it accepts, however far the others are', () => {
  const many = Array.from({ length: 400 }, (_, i) => entity(`h${i}`, ['a']))
  const hosts = [host('A', { coordinate: at(0) }), host('B', { coordinate: at(500) })]
  const placed = placeEntities(topology([lan('a', '10.0.0.0/16')], many), hosts, null, rank).entities
  const onA = [...placed.values()].filter((one) => one.hosts[0] === id('A'))
  assert.equal(onA.length, 200)
})

test('`near` puts a machine beside another one, and `apart` on another host', () => {
  const wanted = topology(lans, [
    entity('db', ['a'], { on: 'A' }),
    entity('log', ['a'], { on: 'A' }),
    entity('web', ['b'], { near: ['db'] }),
    entity('replica', ['a'], { apart: ['db'] }),
    entity('third', ['a'], { apart: ['replica', 'db'] })
  ])
  const hosts = [host('A', { load: 5 }), host('B', { load: 3 }), host('C', { load: 4 })]
  const placed = placeEntities(wanted, hosts, null, rank).entities
  const hostOf = (name: string): HostId | undefined => placed.get(name)?.hosts[0]
  assert.equal(hostOf('web'), id('A'))
  assert.deepEqual(new Set([hostOf('replica'), hostOf('third')]), new Set([id('B'), id('C')]))
  assert.equal(placed.get('web')?.why, 'near db')
  assert.throws(
    () => placeEntities(wanted, hosts.slice(0, 2), null, rank),
    /no host can run third \(A runs db, and the two must be apart; B runs replica, and the two must be apart\)/
  )
})

/** Returns delay and cost of load, as the placement weighs them. */
function costOf(
  wanted: Topology,
  places: ReadonlyMap<string, HostId>,
  positions: ReadonlyMap<HostId, number>
): number {
  let cost = 0
  for (const { name } of wanted.lans) {
    const ports = new Map<HostId, number>()
    for (const { name: member, nics } of wanted.entities) {
      const place = places.get(member) as HostId
      const count = nics.filter((nic) => nic.lan === name).length
      if (count > 0) ports.set(place, (ports.get(place) ?? 0) + count)
    }
    const between = (a: HostId, b: HostId): number =>
      Math.abs((positions.get(a) ?? 0) - (positions.get(b) ?? 0))
    cost += bySwitchDelay(ports, between)[0]?.ms ?? 0
  }
  for (const load of Map.groupBy(places.values(), (place) => place).values())
    cost += (load.length * (load.length - 1)) / 2
  return cost
}

test('small networks are placed as well as by trying everything, or nearly so', async () => {
  const names = ['p', 'q', 'r', 's', 't']
  let trials = 0
  let best = 0
  const world = fc.record({
    positions: fc.tuple(
      fc.integer({ min: 0, max: 9 }),
      fc.integer({ min: 0, max: 9 }),
      fc.integer({ min: 0, max: 9 })
    ),
    members: fc.array(fc.constantFrom(['a'], ['b'], ['a', 'b']), { minLength: 5, maxLength: 5 }),
    pins: fc.array(fc.option(fc.constantFrom('A', 'B', 'C')), { minLength: 5, maxLength: 5 })
  })
  const check = fc.property(world, ({ positions, members, pins }) => {
    const hosts = ['A', 'B', 'C'].map((name, i) =>
      host(name, { coordinate: at(10 * (positions[i] as number)) })
    )
    const located = new Map(hosts.map(({ id }, i) => [id, 10 * (positions[i] as number)]))
    const wanted = topology(
      lans,
      names.map((name, i) => entity(name, members[i] ?? [], pins[i] == null ? {} : { on: pins[i] }))
    )
    const placed = placeEntities(wanted, hosts, null, rank).entities
    const found = costOf(
      wanted,
      new Map(names.map((name) => [name, placed.get(name)?.hosts[0] as HostId])),
      located
    )
    let least = Infinity
    for (let code = 0; code < 3 ** names.length; code++) {
      const places = names.map((_, i) => {
        const pin = pins[i]
        return pin == null ? (hosts[Math.floor(code / 3 ** i) % 3]?.id as HostId) : id(pin)
      })
      least = Math.min(
        least,
        costOf(wanted, new Map(names.map((name, i) => [name, places[i] as HostId])), located)
      )
    }
    trials++
    if (found <= least + 0.1) best++
    assert.ok(found <= least * 1.25 + 1, `${found} ms instead of ${least} ms`)
  })
  await fc.assert(check, { numRuns: 200 })
  assert.ok(best >= 0.95 * trials, `${best} of ${trials} are optimal`)
})
