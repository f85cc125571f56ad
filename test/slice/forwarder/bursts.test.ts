import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { PortImpairment } from '#slice/forwarder/base/contract.ts'
import { fullFrame, fullSegmentBytes, TcpPair } from './tcp-pair.ts'

const gigabit = { rateBps: 1e9, seed: 1 }

/** Returns how many segments each frame has that the receiver gets of one long frame. */
function writesOf(links: readonly (PortImpairment | null)[], takesOffload = true): number[] {
  using pair = new TcpPair(links, takesOffload)
  pair.send(0)
  pair.run()
  return pair.writes
}

const singles = Array.from({ length: 45 }, () => 1)

test('a burst has the segments that the link sends in 0.1 ms after the first', () => {
  assert.deepEqual(writesOf([gigabit]), [9, 9, 9, 9, 9])
  assert.deepEqual(writesOf([null, { ...gigabit, delayMs: 10 }]), [9, 9, 9, 9, 9])
  for (const link of [{ rateBps: 1e10 }, { delayMs: 1 }, { loss: 1e-9, seed: 1 }])
    assert.deepEqual(writesOf([link, link]), [45])
})

test('slow links, jitter, reordering and receivers without offloads keep single frames', () => {
  for (const change of [{ rateBps: 2e8 }, { jitterMs: 0.001 }, { reorder: 1e-9 }])
    assert.deepEqual(writesOf([{ ...gigabit, ...change }]), singles)
  assert.deepEqual(writesOf([gigabit], false), singles)
  assert.deepEqual(writesOf([null, gigabit], false), singles)
})

test('a link of 200 Mbit/s delivers even short segments at their own times', () => {
  using pair = new TcpPair([{ rateBps: 2e8 }])
  pair.send(0, { payloadBytes: 2 * 559, segmentBytes: 559 })
  pair.run()
  assert.deepEqual(
    pair.segments.map(({ atMs }) => atMs),
    [0.025, 0.05]
  )
})

test('segments of under 512 bytes travel as single frames', () => {
  using pair = new TcpPair([gigabit])
  pair.send(0, { payloadBytes: 45 * 511, segmentBytes: 511 })
  pair.run()
  assert.deepEqual(pair.writes, singles)
})

test('a port counts the frames that its machine sends and gets, a long one as one', () => {
  for (const [link, received] of [
    [null, 1],
    [gigabit, 5],
    [{ rateBps: 1e7 }, 45]
  ] as const) {
    using pair = new TcpPair([link])
    pair.send(0)
    pair.run()
    const [sender, receiver] = pair.ports.reports(pair.nowMs)
    assert.deepEqual([sender?.txFrames, receiver?.rxFrames], [1, received])
  }
})

test('a capture gets single frames, also of the bursts that are already on their way', () => {
  const link = { ...gigabit, delayMs: 10 }
  for (const side of ['sender', 'receiver'] as const) {
    using pair = new TcpPair(side === 'sender' ? [link] : [null, link])
    pair.send(0)
    pair.run(5)
    pair[side].captures.machine.push(undefined as never)
    pair.send(5)
    pair.run()
    assert.deepEqual(pair.writes, [...singles, ...singles])
  }
})

const share = fc.constantFrom(0, 0, 0.01, 0.2)
const conditions = fc.record({
  rateBps: fc.constantFrom(2.5e8, 1e9, 1e10, Infinity),
  delayMs: fc.constantFrom(0, 0.05, 3),
  loss: share,
  bursts: fc.constantFrom(null, { start: 0.02, end: 0.3, loss: 0.8 }),
  corrupt: share,
  duplicate: share,
  queueFrames: fc.constantFrom(5, 100, 1_000),
  discipline: fc.constantFrom('droptail', 'codel', 'fq_codel', 'pie', 'red'),
  ecn: fc.boolean(),
  targetMs: fc.constant(0.2),
  intervalMs: fc.constant(1),
  seed: fc.integer({ min: 1, max: 1e6 })
})
const longFrame = fc.record({
  pauseMs: fc.constantFrom(0, 0.03, 0.3, 0.3, 20),
  payloadBytes: fc.integer({ min: 1, max: fullFrame.payloadBytes }),
  segmentBytes: fc.constantFrom(536, fullSegmentBytes, fullSegmentBytes, 8_948),
  isIp6: fc.boolean(),
  port: fc.nat(1),
  flags: fc.constantFrom(0x10, 0x18, 0x99)
})

test('bursts deliver the same segments, drops and queues as single frames, each at most 0.1 ms later', async () => {
  const frames = fc.array(longFrame, { minLength: 10, maxLength: 40 })
  let savedWrites = 0
  await fc.assert(
    fc.property(conditions, frames, fc.boolean(), (link, sent, isAtSender) => {
      using bursts = new TcpPair(isAtSender ? [link] : [null, link])
      using single = new TcpPair(isAtSender ? [link] : [null, link])
      single.sender.fromMachine.carriesBursts = single.receiver.toMachine.carriesBursts = false
      const [got, wanted] = [bursts, single].map((pair) => {
        let atMs = 0
        for (const frame of sent) pair.send((atMs += frame.pauseMs), frame)
        const reports = pair.ports.reports(atMs).map(({ queues }) => queues)
        pair.run()
        const ends = pair.ports.reports(pair.nowMs).map(({ drops, queues }) => ({ drops, queues }))
        return { reports, ends, segments: pair.segments.map(({ bytes, crc }) => [bytes, crc]) }
      })
      assert.deepEqual(got, wanted)
      savedWrites += single.writes.length - bursts.writes.length
      for (const [index, { atMs }] of single.segments.entries()) {
        const laterMs = (bursts.segments[index]?.atMs ?? NaN) - atMs
        assert.ok(laterMs >= 0 && laterMs <= 0.1, `segment ${index} is ${laterMs} ms later`)
      }
    }),
    { numRuns: 50 }
  )
  assert.ok(savedWrites > 1_000)
})

test('a change of the link loses no segment of a burst, and keeps their order', () => {
  using unchanged = new TcpPair([gigabit])
  unchanged.send(0)
  unchanged.run()
  for (const change of [{ rateBps: 1e7 }, { rateBps: 1e10 }, { discipline: 'fq_codel' }] as const) {
    using pair = new TcpPair([gigabit])
    pair.send(0)
    pair.run(0.13)
    pair.ports.setLink(0, { ...gigabit, ...change }, 0.13)
    pair.run()
    assert.deepEqual(
      pair.segments.map(({ crc }) => crc),
      unchanged.segments.map(({ crc }) => crc)
    )
  }
})

const residentMiB = (): number => process.memoryUsage.rss() / 2 ** 20

test('a long queue and a long delay take no memory before frames arrive', () => {
  using pairs = new DisposableStack()
  for (const jitterMs of [0, 0.001]) {
    // V8 can add some MiB of its own during any one measurement.
    const growthsMiB = Array.from({ length: 5 }, () => {
      const beforeMiB = residentMiB()
      pairs.use(new TcpPair([{ ...gigabit, delayMs: 200, queueMs: 200, jitterMs }]))
      return residentMiB() - beforeMiB
    })
    assert.ok(Math.min(...growthsMiB) < 4, growthsMiB.join())
  }
})

test('a queue and a delay each hold 200 ms of 1 Gbit/s, and their memory is returned afterwards', () => {
  const frameMs = (45 * 1_514 * 8) / 1e6
  const queued = Math.floor(200 / frameMs)
  // Jitter stores each segment by itself.
  for (const jitterMs of [0, 0.001]) {
    using pair = new TcpPair([{ ...gigabit, delayMs: 200, queueMs: 200, jitterMs }])
    for (let count = 0; count < 3 * queued; count++) pair.send(Math.max(0, count - queued + 1) * frameMs)
    pair.run(1_000)
    assert.equal(pair.segments.length, 3 * queued * 45)
    const fullMiB = residentMiB()
    // Light traffic keeps the delay from ever being empty.
    for (let ms = 1_000; ms < 10_000; ms += 100) pair.send(ms, { payloadBytes: 100 })
    assert.ok(fullMiB - residentMiB() > 35, `${fullMiB - residentMiB()} MiB were returned`)
  }
})

test('the links of a thread drop and count the segments for which they have no memory', () => {
  using pair = new TcpPair([{ delayMs: 1_000 }])
  for (const startMs of [0, 2_000]) {
    for (let count = 0; count < 4_000; count++) pair.send(startMs)
    pair.ports.remove(1)
    pair.run(startMs + 1_000)
  }
  // A long frame takes 32 slots, and its burst one more.
  const lost = 4_000 - Math.floor(131_072 / 33)
  assert.equal(pair.sender.drops.of('delay-queue'), 2 * lost * 45)
})
