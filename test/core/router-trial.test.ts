import assert from 'node:assert/strict'
import { test } from 'node:test'
import { judgeTrial, roundProbes, type Series } from '#core/networks/router-trial.ts'

const series = (roundTripOf: (index: number) => number, baseMs = 10): Series => ({
  via: 'router',
  baseMs,
  peakBitsPerSecond: 0,
  departures: [],
  rounds: [0, 1, 2].map((round) =>
    Array.from({ length: roundProbes }, (_, index) => roundTripOf(round * roundProbes + index))
  )
})
const healthy = series(() => 12)
const slow = series(() => 400)
const lossy = series((index) => (index % 10 === 0 ? Infinity : 12))
const departure = { fault: 'slow', atMs: 0 } as const
const faultOf = (used: Series, spare: Series, nowMs = 0) => judgeTrial(used, [spare], 1e6, nowMs)?.fault

test('a route leaves a slow or lossy router, but only for a healthy one', () => {
  assert.equal(faultOf(slow, healthy), 'slow')
  assert.equal(faultOf(lossy, healthy), 'lossy')
  for (const used of [slow, lossy])
    for (const spare of [slow, lossy]) assert.equal(faultOf(used, spare), undefined)
})

test('a route stays on a router that is distant, stalls once, or carries a transfer', () => {
  const distant = series(() => 400, 390)
  const stalled = series((index) => (index < 80 ? Infinity : 12))
  assert.equal(faultOf(distant, healthy), undefined)
  assert.equal(faultOf(stalled, healthy), undefined)
  assert.deepEqual(
    [4e6, 5e6].map((bitsPerSecond) => judgeTrial(slow, [healthy], bitsPerSecond, 0)?.fault),
    ['slow', undefined]
  )
})

test('a load that overwhelms each router does not move its route back and forth', () => {
  const former = { ...healthy, departures: [departure] }
  assert.equal(faultOf(slow, former, 599_000), undefined)
  assert.equal(faultOf(slow, former, 600_000), 'slow')
  assert.equal(faultOf(lossy, former), 'lossy')
})

test('a route returns at once if its router has carried over twice the present rate', () => {
  const former = { ...healthy, departures: [departure] }
  assert.equal(faultOf({ ...slow, peakBitsPerSecond: 2.1e6 }, former), 'slow')
  assert.equal(faultOf({ ...slow, peakBitsPerSecond: 1.9e6 }, former), undefined)
})

test('a route returns early to each router only once', () => {
  const leftTwice = { ...healthy, departures: [departure, { ...departure, atMs: 10_000 }] }
  const used = { ...slow, peakBitsPerSecond: 8e6 }
  assert.equal(faultOf(used, leftTwice, 599_000), undefined)
  assert.equal(faultOf(used, leftTwice, 600_000), 'slow')
})
