import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import fc from 'fast-check'
import { DropCounters } from '#frame/drops.ts'
import { LinkDirection, type LinkImpairment, lost, noImpairment } from '#frame/link-impairment.ts'

function way(settings: Partial<LinkImpairment>, seed = 1): LinkDirection {
  let state = seed
  const link = new LinkDirection(
    () => (state = (state * 48271) % 0x7fffffff) / 0x7fffffff,
    new DropCounters()
  )
  link.set({ ...noImpairment, ...settings })
  return link
}

/** Returns the arrival times of frames that are sent once per millisecond. */
function arrivals(link: LinkDirection, frames: number, bytes = 1_000): number[] {
  return Array.from({ length: frames }, (_, index) => link.schedule(index, bytes))
}

describe('a link', () => {
  test('without impairments passes all frames at once', () => {
    const link = way({})
    assert.ok(link.isTransparent)
    assert.deepEqual(arrivals(link, 5), [0, 1, 2, 3, 4])
  })

  test('with a seed loses the same share and the same frames, whatever other protocols send', () => {
    const frame = (type: number, protocol: number): Uint8Array =>
      Uint8Array.of(...new Uint8Array(12), type >> 8, type & 0xff, ...new Uint8Array(50).fill(protocol))
    const [ping, arp, udp] = [frame(0x0800, 1), frame(0x0806, 1), frame(0x0800, 17)]
    const losses = (seed: number, between: readonly Uint8Array[]): boolean[] => {
      const link = way({ loss: 0.2, seed }, between.length + 1)
      const isLost = (sent: Uint8Array): boolean => {
        link.select(sent, 0, sent.length)
        return link.schedule(0, sent.length) === lost
      }
      return Array.from({ length: 10_000 }, () => {
        for (const other of between) isLost(other)
        link.set({ ...noImpairment, loss: 0.2, seed })
        return isLost(ping)
      })
    }
    assert.deepEqual(losses(7, [arp, udp]), losses(7, []))
    assert.notDeepEqual(losses(8, []), losses(7, []))
    assert.ok(Math.abs(losses(7, []).filter(Boolean).length - 2_000) < 150)
  })

  test('delays each frame equally', () => {
    assert.deepEqual(arrivals(way({ delayMs: 20 }), 3), [20, 21, 22])
  })

  test('with jitter keeps the order and the limits', () => {
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 1e6 }), fc.nat(50), fc.nat(50), (seed, delayMs, jitterMs) => {
        const due = arrivals(way({ delayMs, jitterMs }, seed), 200)
        for (const [index, at] of due.entries()) {
          assert.ok(at >= Math.max(index, index + delayMs - jitterMs) && at <= index + delayMs + jitterMs)
          assert.ok(at >= (due[index - 1] ?? 0))
        }
      })
    )
  })

  test('loses, duplicates and reorders the configured shares', () => {
    const count = 20_000
    const near = (share: number, wanted: number): void =>
      assert.ok(Math.abs(share - wanted) < 0.01, `${share}`)
    near(arrivals(way({ loss: 0.1 }), count).filter((at) => at === lost).length / count, 0.1)
    const twice = way({ duplicate: 0.05 })
    near(
      Array.from({ length: count }).filter(() => twice.schedule(0, 100) >= 0 && twice.duplicates()).length /
        count,
      0.05
    )
    const due = arrivals(way({ delayMs: 30, reorder: 0.2 }), count)
    near(due.filter((at, index) => at === index).length / count, 0.2)
    assert.deepEqual(arrivals(way({ loss: 1 }), 3), [lost, lost, lost])
  })

  test('with a rate sends frames one by one and drops those above its queue', () => {
    // 1,000 bytes at 1 Mbit/s take 8 ms.
    const link = way({ rateBps: 1_000_000, queueFrames: 2 })
    assert.deepEqual(
      [0, 0, 0, 0, 0].map((now) => link.schedule(now, 1_000)),
      [8, 16, 24, lost, lost]
    )
    assert.equal(link.schedule(9, 1_000), 32, 'one went on, so there is room for one')
    assert.equal(link.schedule(1_000, 500), 1_004)
  })

  test('never exceeds its rate', () => {
    fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 1_000 }),
        fc.integer({ min: 1, max: 50 }),
        fc.array(fc.tuple(fc.nat(20), fc.integer({ min: 60, max: 1_514 })), { maxLength: 200 }),
        (kbit, queueFrames, frames) => {
          const link = way({ rateBps: kbit * 1_000, queueFrames })
          let [now, bits, last] = [0, 0, 0]
          for (const [pause, bytes] of frames) {
            now += pause
            const at = link.schedule(now, bytes)
            if (at === lost) continue
            bits += bytes * 8
            assert.ok(at >= last && at >= now + (bytes * 8) / kbit - 1e-6)
            assert.ok(bits <= at * kbit + 1e-3, `${bits} bits until ${at} ms at ${kbit} kbit/s`)
            last = at
          }
        }
      )
    )
  })

  test('that is down drops all frames, and new settings start with an empty queue', () => {
    const link = way({ delayMs: 5_000, down: true })
    assert.deepEqual(arrivals(link, 2), [lost, lost])
    link.set({ ...noImpairment, delayMs: 5_000 })
    assert.equal(link.schedule(0, 100), 5_000)
    link.set(noImpairment)
    assert.equal(link.schedule(1, 100), 1)
  })
})
