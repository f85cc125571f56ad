import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import {
  type Coordinate,
  distanceMs,
  maxError,
  moveTowards,
  origin
} from '#core/layout/placement/coordinate.ts'

/** Returns numbers from 0 to 1 that are the same for the same seed. */
function randomNumbers(seed: number) {
  let state = seed
  return () => {
    state = (state * 1_103_515_245 + 12_345) % 2_147_483_648
    return state / 2_147_483_648
  }
}

/** Lets hosts measure each other in random pairs, and returns their coordinates. */
function settle(roundTrips: readonly number[][], rounds: number, random: () => number) {
  const coordinates = roundTrips.map(() => origin)
  for (let round = 0; round < rounds; round++)
    for (const [i, row] of roundTrips.entries()) {
      const j = (i + 1 + Math.floor(random() * (row.length - 1))) % row.length
      coordinates[i] = moveTowards(
        coordinates[i] as Coordinate,
        coordinates[j] as Coordinate,
        row[j] as number,
        random
      )
    }
  return coordinates
}

test('coordinates estimate the round trips of hosts in four cities and at home', () => {
  const random = randomNumbers(7)
  const sites = [0, 0, 0, 20, 20, 95, 95, 160].map((x, i) => ({ x, access: i === 2 ? 12 : 0.2 }))
  const roundTrips = sites.map((a) => sites.map((b) => Math.abs(a.x - b.x) + a.access + b.access))
  const coordinates = settle(roundTrips, 300, random)
  const errors = roundTrips.flatMap((row, i) =>
    row.flatMap((ms, j) =>
      i < j ? [Math.abs(distanceMs(coordinates[i] as Coordinate, coordinates[j] as Coordinate) - ms)] : []
    )
  )
  assert.ok(Math.max(...errors) < 5, `largest error ${Math.max(...errors)} ms`)
})

test('a coordinate stays finite for any measurement', async () => {
  const measured = fc.array(fc.double({ min: -1e9, max: 1e9, noNaN: true }), { minLength: 1, maxLength: 50 })
  await fc.assert(
    fc.property(measured, fc.nat(), (roundTrips, seed) => {
      const random = randomNumbers(seed)
      let own = origin
      let other = origin
      for (const ms of roundTrips) [own, other] = [moveTowards(own, other, ms, random), own]
      assert.ok([...own.position, own.heightMs].every(Number.isFinite))
      assert.ok(own.heightMs > 0 && own.error >= 0 && own.error <= maxError)
    })
  )
})
