/** Compares the places that are found with all possible ones. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findBestPlaces } from '#core/layout/placement/best-places.ts'
import {
  bySwitchDelay,
  loadCostMs,
  nearCostMs,
  type Places,
  type RoundTrip,
  shortenPaths
} from '#core/layout/placement/shorten-paths.ts'
import type { HostId } from '#core/base/ids.ts'
import { randomNumbers, roundTripsOf, world } from '../../cities.ts'

const hostIds = ['h0', 'h1', 'h2', 'h3'] as HostId[]

/** A small topology with fixed users and movable servers, some with relations and little memory. */
function randomPlaces(random: () => number, movable: number): { places: Places; roundTrip: RoundTrip } {
  const below = (n: number): number => Math.floor(random() * n)
  const cities = Array.from(hostIds, () => world[below(world.length)] ?? world[0]) as typeof world
  const rows = roundTripsOf(cities, random)
  const roundTrip: RoundTrip = (a, b) => rows[hostIds.indexOf(a)]?.[hostIds.indexOf(b)] ?? 0
  const users = ['u0', 'u1', 'u2'].map((name) => [name, hostIds[below(4)] as HostId] as const)
  const servers = Array.from({ length: movable }, (_, i) => [`s${i}`, hostIds[i % 4] as HostId] as const)
  const lansOf = (): string[] => (below(3) === 0 ? ['a', 'b'] : [below(2) === 0 ? 'a' : 'b'])
  const isApart = below(2) === 0
  const rooms = new Map(hostIds.map((host) => [host, { freeMiB: 64 * (1 + below(4)), load: below(3) }]))
  for (const [, host] of [...users, ...servers]) {
    const room = rooms.get(host) as { load: number }
    room.load++
  }
  const places: Places = {
    hosts: new Map([...users, ...servers]),
    lans: new Map([...users, ...servers].map(([name]) => [name, lansOf()])),
    near: below(2) === 0 ? [['s0', 'u0']] : [],
    movable: new Map(
      servers.map(([name], i) => {
        const others = isApart && i < 2 ? [`s${1 - i}`] : []
        return [name, { memoryMiB: 64, apart: others, runsOn: (host) => i > 0 || host !== 'h3' }]
      })
    ),
    rooms
  }
  return { places, roundTrip }
}

/** Returns the cost of a placement; null: it is not possible. */
function costOf(
  { places, roundTrip }: ReturnType<typeof randomPlaces>,
  hosts: ReadonlyMap<string, HostId>
): number | null {
  const rooms = new Map(Array.from(places.rooms, ([host, room]) => [host, { ...room }]))
  for (const [name, { memoryMiB, apart, runsOn }] of places.movable) {
    const from = places.hosts.get(name) as HostId
    const to = hosts.get(name) as HostId
    const before = rooms.get(from) as { freeMiB: number; load: number }
    const after = rooms.get(to) as { freeMiB: number; load: number }
    before.load--
    before.freeMiB += memoryMiB
    after.load++
    after.freeMiB -= memoryMiB
    if (!runsOn(to) || apart.some((other) => hosts.get(other) === to)) return null
  }
  let cost = 0
  for (const { freeMiB, load } of rooms.values()) {
    if (freeMiB < 0) return null
    cost += loadCostMs(load)
  }
  for (const lan of ['a', 'b']) {
    const ports = new Map<HostId, number>()
    for (const [name, host] of hosts)
      for (const one of places.lans.get(name) ?? [])
        if (one === lan) ports.set(host, (ports.get(host) ?? 0) + 1)
    cost += bySwitchDelay(ports, roundTrip)[0]?.ms ?? 0
  }
  for (const [a, b] of places.near) {
    const one = hosts.get(a) as HostId
    const other = hosts.get(b) as HostId
    if (one !== other) cost += nearCostMs(roundTrip(one, other))
  }
  return cost
}

test('finds the best of all placements', () => {
  const random = randomNumbers(3)
  let improved = 0
  for (let i = 0; i < 150; i++) {
    const made = randomPlaces(random, 4)
    const names = [...made.places.movable.keys()]
    const start = costOf(made, made.places.hosts)
    if (start === null) continue
    let best = Infinity
    for (let number = 0; number < 4 ** names.length; number++) {
      const hosts = new Map(made.places.hosts)
      for (const [j, name] of names.entries())
        hosts.set(name, hostIds[Math.floor(number / 4 ** j) % 4] as HostId)
      best = Math.min(best, costOf(made, hosts) ?? Infinity)
    }
    const before = new Map(made.places.hosts)
    const rooms = Array.from(made.places.rooms, ([host, room]) => [host, { ...room }] as const)
    const { costMs, boundMs } = findBestPlaces(made.places, made.roundTrip)
    const found = new Map(made.places.hosts)
    const original = { ...made, places: { ...made.places, hosts: before, rooms: new Map(rooms) } }
    const real = costOf(original, found)
    assert.ok(real !== null && Math.abs(real - costMs) < 1e-6, `network ${i}: ${real}, reported ${costMs}`)
    assert.ok(Math.abs(costMs - best) < 0.02 && boundMs === costMs, `network ${i}: ${costMs}, best ${best}`)
    if (best < start - 1) improved++
  }
  assert.ok(improved > 20, `${improved}`)
})

test('a search that ends early gives a bound below the best placement', () => {
  const random = randomNumbers(5)
  let open = 0
  for (let i = 0; i < 40; i++) {
    const made = randomPlaces(random, 6)
    if (costOf(made, made.places.hosts) === null) continue
    shortenPaths(made.places, made.roundTrip)
    const early = findBestPlaces(made.places, made.roundTrip, 5)
    const { costMs, boundMs } = findBestPlaces(made.places, made.roundTrip)
    assert.equal(costMs, boundMs)
    assert.ok(early.boundMs <= costMs + 0.02 && costMs <= early.costMs + 1e-6)
    if (early.boundMs < early.costMs) open++
  }
  assert.ok(open > 0)
})
