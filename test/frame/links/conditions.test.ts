import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import * as fc from 'fast-check'
import type { LinkImpairment } from '#frame/links/settings.ts'
import { delayOf, mean, TestLink, timesOf } from './link.ts'

function near(value: number, wanted: number, tolerance: number): void {
  assert.ok(Math.abs(value - wanted) <= tolerance, `${value} instead of ${wanted}`)
}

/** Returns the lengths of the runs of lost frames. */
function lostRuns(settings: Partial<LinkImpairment>, count: number): number[] {
  const arrivals = new TestLink(settings).stream(count, 1, { bytes: 60 })
  return arrivals.map(({ id }, at) => id - (arrivals[at - 1]?.id ?? -1) - 1).filter((lost) => lost > 0)
}

describe('a link', () => {
  test('without impairments passes all frames at once', () => {
    const link = new TestLink({ queueFrames: 5, discipline: 'codel', seed: 1 })
    assert.ok(link.direction.isTransparent)
    assert.deepEqual(timesOf(link.stream(5, 1)), [0, 1, 2, 3, 4])
  })

  test('with a seed loses the same share and the same frames, whatever other protocols send', () => {
    const passed = (seed: number, between: readonly number[]): number[] => {
      const link = new TestLink({ loss: 0.2, seed }, between.length + 1)
      for (let ms = 0; ms < 10_000; ms++) {
        for (const protocol of between) link.send(ms, { protocol, port: 2 })
        link.set({ loss: 0.2, seed }, ms)
        link.send(ms, { protocol: 1 })
      }
      return timesOf(link.arrivals.filter(({ port }) => port === 1))
    }
    assert.deepEqual(passed(7, [6, 17]), passed(7, []))
    assert.notDeepEqual(passed(8, []), passed(7, []))
    near(passed(7, []).length, 8_000, 150)
  })

  test('delays each frame equally', () => {
    assert.deepEqual(timesOf(new TestLink({ delayMs: 20 }).stream(3, 1)), [20, 21, 22])
  })

  test('with jitter keeps the order and the limits', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 1e6 }), fc.nat(50), fc.nat(50), (seed, delayMs, jitterMs) => {
        for (const [index, { id, atMs }] of new TestLink({ delayMs, jitterMs }, seed)
          .stream(200, 1)
          .entries()) {
          assert.equal(id, index)
          assert.ok(atMs >= Math.max(index, index + delayMs - jitterMs) && atMs <= index + delayMs + jitterMs)
        }
      })
    )
  })

  test('draws its delays from a distribution', () => {
    const expected = {
      uniform: { mean: 100, deviation: 10 / Math.sqrt(3), median: 100, least: 90, most: 110 },
      normal: { mean: 100, deviation: 10, median: 100, least: 60, most: 140 },
      pareto: { mean: 99.7, deviation: 8.2, median: 96.8, least: 93.3, most: 140 }
    }
    for (const distribution of ['uniform', 'normal', 'pareto'] as const) {
      const link = new TestLink({ delayMs: 100, jitterMs: 10, distribution, seed: 3 })
      const delays = link
        .stream(20_000, 100, { bytes: 60 })
        .map(delayOf)
        .toSorted((a, b) => a - b)
      const wanted = expected[distribution]
      const average = mean(delays)
      near(average, wanted.mean, 0.3)
      near(Math.sqrt(mean(delays.map((ms) => (ms - average) ** 2))), wanted.deviation, 0.3)
      near(delays[10_000] ?? NaN, wanted.median, 0.3)
      assert.ok(delays.every((ms) => ms >= wanted.least && ms <= wanted.most + 1e-6))
    }
  })

  test('loses, duplicates and reorders the configured shares', () => {
    const count = 20_000
    near(new TestLink({ loss: 0.1 }).stream(count, 1).length / count, 0.9, 0.01)
    for (const rateBps of [Infinity, 1e8]) {
      near(new TestLink({ duplicate: 0.05, rateBps }).stream(count, 1).length / count, 1.05, 0.01)
      const delays = new TestLink({ delayMs: 30, reorder: 0.2, rateBps }).stream(count, 1).map(delayOf)
      near(delays.filter((ms) => ms < 1).length / count, 0.2, 0.01)
    }
    assert.deepEqual(new TestLink({ loss: 1 }).stream(3, 1), [])
  })

  test('with bursts has the loss rate and the burst length of the model of Gilbert and Elliott', () => {
    const count = 200_000
    const runs = lostRuns({ bursts: { start: 0.01, end: 0.25, loss: 1 }, seed: 5 }, count)
    near((mean(runs) * runs.length) / count, 0.01 / 0.26, 0.003)
    near(mean(runs), 4, 0.2)
    const mixed = lostRuns({ bursts: { start: 0.02, end: 0.08, loss: 0.5 }, loss: 0.01, seed: 5 }, count)
    near((mean(mixed) * mixed.length) / count, 0.2 * 0.5 + 0.8 * 0.01, 0.005)
  })

  test('inverts one bit behind the Ethernet header of a copy, also of a long frame', () => {
    const link = new TestLink({ corrupt: 0.25 })
    const places: number[] = []
    for (let ms = 0; ms < 1_000; ms++) {
      link.onFrame = null
      const sent = link.send(ms, { bytes: 5_000 })
      assert.equal(sent.subarray(50).indexOf(1), -1)
      link.onFrame = (frame) => {
        const at = frame.findIndex((byte, index) => byte !== sent[index])
        assert.ok(Number.isInteger(Math.log2((frame[at] ?? 0) ^ (sent[at] ?? 0))))
        assert.ok(Buffer.from(frame.subarray(at + 1)).equals(sent.subarray(at + 1)))
        places.push(at)
      }
      link.run(ms)
    }
    near(places.length, 250, 45)
    assert.ok(Math.min(...places) >= 14 && Math.max(...places) > 4_500)
  })

  test('with a rate sends frames one by one and drops those above its queue', () => {
    // 1,000 bytes at 1 Mbit/s take 8 ms.
    const link = new TestLink({ rateBps: 1_000_000, queueFrames: 2 })
    for (const ms of [0, 0, 0, 0, 0, 9]) link.send(ms)
    link.send(1_000, { bytes: 500 })
    assert.deepEqual(timesOf(link.run()), [8, 16, 24, 32, 1_004])
    assert.deepEqual(link.drops.report(), [{ reason: 'link-queue', frames: 2 }])
  })

  test('never exceeds its rate', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 1_000 }),
        fc.integer({ min: 1, max: 50 }),
        fc.array(fc.tuple(fc.nat(20), fc.integer({ min: 60, max: 1_514 })), { maxLength: 200, size: 'max' }),
        (kbit, queueFrames, frames) => {
          const link = new TestLink({ rateBps: kbit * 1_000, queueFrames })
          let now = 0
          let bits = 0
          for (const [pause, bytes] of frames) link.send((now += pause), { bytes })
          for (const { atMs, sentMs, bytes } of link.run()) {
            bits += bytes * 8
            assert.ok(atMs >= sentMs + (bytes * 8) / kbit - 1e-6)
            assert.ok(bits <= atMs * kbit + 1e-3, `${bits} bits until ${atMs} ms at ${kbit} kbit/s`)
          }
        }
      )
    )
  })

  test('that is down drops all frames, and a new delay applies at once', () => {
    const link = new TestLink({ delayMs: 5_000, down: true })
    assert.deepEqual(link.stream(2, 1), [])
    link.set({ delayMs: 5_000 }, 2)
    link.send(2)
    link.set({}, 3)
    link.send(3)
    assert.deepEqual(timesOf(link.run()), [3, 5_002])
    assert.deepEqual(link.drops.report(), [{ reason: 'link-down', frames: 2 }])
  })
})
