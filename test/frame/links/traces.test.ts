import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeTrace } from '#core/spec/link/trace.ts'
import { parseTraceFile } from '#topology/links/trace-file.ts'
import type { Trace } from '#frame/links/settings.ts'
import { Random } from '../../../sim/random.ts'
import { delayOf, TestLink, timesOf } from './link.ts'

function traceOf(text: string): Trace {
  const { data } = parseTraceFile(Buffer.from(text), 'trace')
  return { key: data, ...decodeTrace(data) }
}

test('a full frame takes one line of a Mahimahi trace, and the trace repeats after its last time', () => {
  const link = new TestLink({ trace: traceOf('2\n2\n5\n10\n') })
  assert.deepEqual(timesOf(link.stream(9, 0, { bytes: 1_514 })), [2, 2, 5, 10, 12, 12, 15, 20, 22])
})

test('short frames share a line, a long one takes several, and unused lines are lost', () => {
  const link = new TestLink({ trace: traceOf('10\n') })
  for (const bytes of [762, 762, 762, 3_000]) link.send(1, { bytes })
  link.send(41, { bytes: 60 })
  link.send(1_005, { bytes: 1_514 })
  link.send(1_005, { bytes: 1_514 })
  assert.deepEqual(timesOf(link.run()), [10, 10, 20, 40, 50, 1_010, 1_020])
})

test('a saturated link delivers the bytes of its trace within 2 % in each second', () => {
  const random = new Random(1, 'trace')
  // A rate that changes every 200 ms, with outages.
  const times = Array.from({ length: 15 }, (_, part) =>
    Array.from(
      { length: part % 7 === 3 ? 0 : 20 + random.below(400) },
      () => part * 200 + 1 + random.below(200)
    )
  )
    .flat()
    .toSorted((a, b) => a - b)
    .concat(3_000)
  for (const discipline of ['droptail', 'codel', 'fq_codel'] as const) {
    const link = new TestLink({ trace: traceOf(times.join('\n')), discipline })
    for (let ms = 0; ms < 9_000; ms += 0.2) link.send(ms, { bytes: 60 + random.below(1_455) })
    for (let second = 0; second < 9; second++) {
      const isWithin = (ms: number, from: number): boolean => ms > from * 1_000 && ms <= (from + 1) * 1_000
      const wanted = times.filter((ms) => isWithin(ms, second % 3)).length * 1_504
      const frames = link.arrivals.filter(({ atMs }) => isWithin(atMs, second))
      const delivered = frames.reduce((sum, { bytes }) => sum + bytes - 10, 0)
      assert.ok(Math.abs(delivered / wanted - 1) < 0.02, `${discipline}: ${delivered} of ${wanted} bytes`)
    }
  }
})

test('a transmission follows the rates of a CSV trace through an outage and the repetition', () => {
  const link = new TestLink({ trace: traceOf('time_ms,rate\n0,4\n5,0\n10,1.6\n') })
  assert.deepEqual(timesOf(link.stream(6, 0)), [2, 4, 12.5, 16, 18, 20])
})

test('a CSV trace replaces delay and loss over time, and leaves the rate that it lacks', () => {
  const trace = traceOf('time,delay,loss\n0,10,0\n1,10,100\n2,50,0\n')
  const arrivals = new TestLink({ trace, delayMs: 999, loss: 1, rateBps: 8e6 }).stream(8, 500)
  assert.deepEqual(
    arrivals.map((one) => [one.sentMs, delayOf(one)]),
    [
      [0, 11],
      [500, 11],
      [2_000, 51],
      [2_500, 51],
      [3_000, 11],
      [3_500, 11]
    ]
  )
})

test('a trace starts when it is set, and continues while other settings change', () => {
  const link = new TestLink({})
  link.set({ trace: traceOf('100\n') }, 30)
  link.send(40)
  link.set({ trace: traceOf('100\n'), delayMs: 1 }, 150)
  link.send(160)
  assert.deepEqual(timesOf(link.run()), [130, 231])
})
