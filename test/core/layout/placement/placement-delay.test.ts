/** New machines run near the others of their vLANs, in a simulated network over 16 cities. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Coordinate, moveTowards, origin, placedAfter } from '#core/layout/placement/coordinate.ts'
import { placeEntities, type PlacementHost } from '#core/layout/placement/placement.ts'
import { bySwitchDelay, type RoundTrip } from '#core/layout/placement/shorten-paths.ts'
import type { HostId } from '#core/base/ids.ts'
import { randomNumbers, roundTripsOf, world } from '../../cities.ts'
import { entity, host, lan, rank, topology } from '../../topologies.ts'

const networks = 40

/**
 * Places networks of four users in two cities and three servers. Returns their delay, relative to networks without
 * servers. `start`: the coordinate of all hosts before `rounds` measurements.
 */
function relativeDelay(start: Coordinate, rounds: number): number {
  const random = randomNumbers(11)
  const rows = roundTripsOf(world, random)
  const coordinates = world.map(() => start)
  for (let round = 0; round < rounds; round++)
    for (const [i, own] of coordinates.entries()) {
      const j = (i + 1 + Math.floor(random() * (world.length - 1))) % world.length
      coordinates[i] = moveTowards(own, coordinates[j] ?? origin, rows[i]?.[j] ?? 0, random)
    }
  const hosts: PlacementHost[] = world.map(([name], i) => host(name, { coordinate: coordinates[i] ?? null }))
  const indexes = new Map(hosts.map(({ id }, i) => [id, i]))
  const roundTrip: RoundTrip = (a, b) => rows[indexes.get(a) ?? 0]?.[indexes.get(b) ?? 0] ?? 0
  let sum = 0
  let least = 0
  for (let i = 0; i < networks; i++) {
    const homes = [0, 1].map(() => world[Math.floor(random() * world.length)]?.[0] ?? '')
    const users = [0, 1, 2, 3].map((n) => entity(`user${n}`, ['a'], { on: homes[n % 2] as string }))
    const servers = [0, 1, 2].map((n) => entity(`server${n}`, ['a']))
    const placed = placeEntities(
      topology([lan('a', '10.0.0.0/24')], [...users, ...servers]),
      hosts,
      null,
      rank
    )
    const delayOf = (names: readonly { readonly name: string }[]): number => {
      const ports = new Map<HostId, number>()
      for (const { name } of names) {
        const place = placed.entities.get(name)?.hosts[0] as HostId
        ports.set(place, (ports.get(place) ?? 0) + 1)
      }
      return bySwitchDelay(ports, roundTrip)[0]?.ms ?? 0
    }
    sum += delayOf([...users, ...servers])
    least += delayOf(users)
  }
  return sum / least
}

test('new machines add little delay to their vLANs', () => {
  const ratio = relativeDelay(origin, 100)
  assert.ok(ratio < 1.15, `${ratio}`)
})

test('they also add little while no distance is known', () => {
  const ratio = relativeDelay(origin, 0)
  assert.ok(ratio < 1.15, `${ratio}`)
})

test('they would add much if all hosts counted as one site', () => {
  const ratio = relativeDelay({ ...origin, measurements: placedAfter }, 0)
  assert.ok(ratio > 2, `${ratio}`)
})
