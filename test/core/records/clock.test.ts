import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { HostId, Instant, WallTime } from '#core/base/ids.ts'
import { ClockMonitor, maxClockErrorMs } from '#core/records/clock.ts'
import { start } from '../admission/keys.ts'

const minuteMs = 60_000

/** A host and its neighbours, whose clocks differ from the true time. */
class SimulatedClocks {
  readonly watch = new ClockMonitor()
  skewMs: number
  #at = 0

  constructor(skewMs: number) {
    this.skewMs = skewMs
  }

  get at(): Instant {
    return this.#at as Instant
  }

  get now(): WallTime {
    return (start + this.#at + this.skewMs) as WallTime
  }

  addSample(neighbour: number, aheadMs: number, roundTripMs = 20, awayMs = roundTripMs / 2): void {
    const sentAt = this.at
    const theirs = (start + this.#at + awayMs + aheadMs) as WallTime
    this.#at += roundTripMs
    this.watch.addSample(`host ${neighbour}` as HostId, theirs, sentAt, this.at, this.now)
  }

  advance(ms: number): void {
    this.#at += ms
  }

  get aheadMs(): number | null {
    return this.watch.aheadMs(this.at, this.now)
  }

  get isWrong(): boolean {
    return this.watch.isWrong(this.at, this.now)
  }
}

test('estimates the median clock of the neighbours within half a round trip', async () => {
  const ms = fc.integer({ min: -20 * minuteMs, max: 20 * minuteMs })
  await fc.assert(
    fc.property(
      ms,
      fc.array(fc.record({ ahead: ms, roundTrip: fc.nat(9000), away: fc.nat(100) }), {
        minLength: 1,
        maxLength: 9
      }),
      (skew, all) => {
        const bench = new SimulatedClocks(skew)
        for (const [i, { ahead, roundTrip, away }] of all.entries())
          bench.addSample(i, ahead, roundTrip, (roundTrip * away) / 100)
        const off = all.map(({ ahead }) => skew - ahead).toSorted((a, b) => a - b)
        const error = Math.max(...all.map(({ roundTrip }) => roundTrip)) / 2
        const aheadMs = bench.aheadMs as number
        assert.ok(aheadMs >= (off[(off.length - 1) >> 1] as number) - error)
        assert.ok(aheadMs <= (off[off.length >> 1] as number) + error)
      }
    )
  )
})

test('reports a wrong clock only if most of several neighbours differ by over five minutes', () => {
  const bench = new SimulatedClocks(6 * minuteMs)
  assert.equal(bench.aheadMs, null)
  assert.equal(bench.isWrong, false)
  bench.addSample(0, 0)
  assert.equal(bench.aheadMs, 6 * minuteMs)
  assert.equal(bench.isWrong, false, 'either of the two clocks may be wrong')
  bench.addSample(1, 1000)
  assert.equal(bench.isWrong, true)
  const honest = new SimulatedClocks(0)
  for (const neighbour of [0, 1, 2]) honest.addSample(neighbour, neighbour === 0 ? -3600_000 : 500)
  assert.equal(honest.isWrong, false)
  assert.ok(Math.abs(honest.aheadMs as number) < 1000)
})

test('a clock is wrong beyond five minutes in either direction', () => {
  for (const sign of [1, -1])
    for (const beyond of [-1, 1]) {
      const bench = new SimulatedClocks(sign * (maxClockErrorMs + beyond))
      for (const neighbour of [0, 1, 2]) bench.addSample(neighbour, 0, 0)
      assert.equal(bench.isWrong, beyond > 0)
    }
})

test('old clock samples do not count after the clock was set', () => {
  const bench = new SimulatedClocks(20 * minuteMs)
  for (const neighbour of [0, 1, 2]) bench.addSample(neighbour, 0)
  assert.equal(bench.isWrong, true)
  bench.skewMs = 0
  assert.equal(bench.isWrong, false)
  assert.equal(bench.aheadMs, null)
  bench.addSample(0, 0)
  bench.addSample(1, 0)
  assert.equal(bench.aheadMs, 0)
})

test('ignores clock samples that are old or took too long', () => {
  const bench = new SimulatedClocks(20 * minuteMs)
  bench.addSample(0, 0, 10_001)
  assert.equal(bench.aheadMs, null)
  bench.addSample(0, 0)
  bench.addSample(1, 0)
  assert.equal(bench.isWrong, true)
  bench.advance(5 * minuteMs)
  assert.equal(bench.isWrong, false)
})
