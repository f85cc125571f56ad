import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { onesComplement } from '#frame/checksum.ts'
import { markCongestion } from '#frame/links/ecn.ts'
import type { LinkImpairment } from '#frame/links/settings.ts'
import { delayOf, mean, TestLink, timesOf } from './link.ts'

const disciplines = ['droptail', 'codel', 'fq_codel', 'pie', 'red'] as const
/** A frame of 1,000 bytes takes 1 ms. */
const rateBps = 8_000_000

/** Runs a sender that halves its window once for each round trip of 20 ms with a loss or a mark, as Reno does. */
function reno(settings: Partial<LinkImpairment>): Record<'queueMs' | 'share' | 'drops' | 'marks', number> {
  const link = new TestLink({ rateBps, delayMs: 20, seed: 1, ...settings })
  let window = 2
  let sent = 0
  let acked = 0
  let read = 0
  let recovery = 0
  for (let ms = 0; ms < 40_000; ms += 0.5) {
    for (link.run(ms); read < link.arrivals.length; read++) {
      const { id = 0, isMarked } = link.arrivals[read] ?? {}
      const isCongested = (isMarked === true || id > acked) && id >= recovery
      if (isCongested) recovery = sent
      window = isCongested ? Math.max(2, window / 2) : window + 1 / window
      acked = id + 1
    }
    for (; sent - acked < Math.floor(window); sent++) link.send(ms, { ecn: 2 })
  }
  const late = link.arrivals.filter(({ atMs }) => atMs > 20_000)
  const { drops = NaN, marks = NaN } = link.direction.report(40_000) ?? {}
  return { queueMs: mean(late.map(delayOf)) - 21, share: late.length / 20_000, drops, marks }
}

test('a queue is limited in frames, bytes or time, and an empty one takes any frame', () => {
  const passed = (settings: Partial<LinkImpairment>): number =>
    new TestLink({ rateBps, ...settings }).stream(2_000, 0).length - 1
  assert.deepEqual(
    [{}, { queueFrames: 7 }, { queueBytes: 30_500 }, { queueMs: 50 }, { queueBytes: 1 }].map(passed),
    [100, 7, 30, 50, 1]
  )
})

test('a queue reports its length, sojourn time and drops', () => {
  const link = new TestLink({ rateBps, queueFrames: 4 })
  for (let count = 0; count < 7; count++) link.send(0)
  const counters = { sentFrames: 3, sentBytes: 3_000, sojournUs: 3_000, drops: 2, marks: 0 }
  assert.deepEqual(link.direction.report(2.5), { frames: 2, bytes: 2_000, ...counters })
  assert.equal(new TestLink({ delayMs: 1 }).direction.report(0), null)
})

test('CoDel drops one interval after the delay exceeds the target, and then after interval/√n', () => {
  for (const discipline of ['codel', 'fq_codel'] as const)
    for (const [targetMs, intervalMs] of [
      [0, 0],
      [20, 50]
    ] as const) {
      const arrivals = new TestLink({ rateBps, discipline, targetMs, intervalMs }).stream(900, 0)
      // The frame behind a dropped one starts its transmission at the time of the drop.
      const drops = arrivals
        .filter(({ id }, at) => id > (arrivals[at - 1]?.id ?? -1) + 1)
        .map(({ atMs }) => atMs - 1)
      assert.ok(drops.length > 15)
      let dueMs = (targetMs || 5) + (intervalMs || 100)
      for (const [index, atMs] of drops.entries()) {
        assert.equal(atMs, Math.ceil(dueMs), `drop ${index + 1} of ${discipline}`)
        dueMs += (intervalMs || 100) / Math.sqrt(index + 1)
      }
    }
})

test('each discipline keeps the delay of a sender within its range, and with ECN drops nothing', () => {
  const ranges = { codel: [1, 6], fq_codel: [1, 6], pie: [8, 22], red: [8, 40] } as const
  const plain = reno({ queueFrames: 200 })
  assert.ok(plain.queueMs > 100 && plain.share > 0.99, JSON.stringify(plain))
  for (const discipline of ['codel', 'fq_codel', 'pie', 'red'] as const)
    for (const ecn of [false, true]) {
      const result = reno({ discipline, ecn, queueFrames: 200 })
      const [least, most] = ranges[discipline]
      const text = `${discipline} ${JSON.stringify(result)}`
      assert.ok(result.queueMs > least && result.queueMs < most && result.share > 0.85, text)
      assert.deepEqual([result.drops > 0, result.marks > 0], [!ecn, ecn], text)
    }
})

test('PIE holds the mean delay of an overload at its target, and then drops despite ECN', () => {
  for (const targetMs of [15, 40]) {
    const link = new TestLink({ rateBps, discipline: 'pie', targetMs, ecn: true, seed: 1 })
    const late = link.stream(40_000, 0.75, { ecn: 1 }).slice(15_000)
    const queueMs = mean(late.map(delayOf)) - 1
    assert.ok(Math.abs(queueMs - targetMs) < 2, `${queueMs} ms`)
  }
})

test('RED holds its average where the probability equals the overload', () => {
  // With thresholds of 100 and 300 frames, 200 give 1 %. Uniform spacing doubles that.
  const link = new TestLink({ rateBps, discipline: 'red', queueFrames: 1_200, seed: 1 })
  const queueMs = mean(link.stream(80_000, 0.98).slice(50_000).map(delayOf))
  assert.ok(Math.abs(queueMs - 200) < 15, `${queueMs} frames`)
})

test('FQ-CoDel shares the rate equally, and a sparse flow does not wait', () => {
  const link = new TestLink({ rateBps, discipline: 'fq_codel', queueFrames: 200 })
  for (let ms = 0; ms < 5_000; ms++) {
    for (const port of [1, 1, 1]) link.send(ms, { port })
    link.send(ms, { port: 2, bytes: 700 })
    if (ms % 100 === 50) link.send(ms, { port: 3, bytes: 100 })
  }
  const flows = Map.groupBy(link.run(5_000), ({ port }) => port)
  const share = ((flows.get(1)?.length ?? 0) * 1_000) / ((flows.get(2)?.length ?? 0) * 700)
  assert.ok(Math.abs(share - 1) < 0.02, String(share))
  assert.equal(flows.get(3)?.filter((one) => delayOf(one) <= 1.11).length, 50)
})

test('drop-tail with ECN marks the frames that waited longer than the target, if they allow it', () => {
  const marks = (ecn: number): boolean[] =>
    new TestLink({ rateBps, ecn: true, targetMs: 2 }).stream(5, 0, { ecn }).map(({ isMarked }) => isMarked)
  assert.deepEqual(marks(1), [false, false, false, true, true])
  assert.deepEqual(marks(0), [false, false, false, false, false])
})

test('a mark keeps the checksum of IPv4 valid, and sets the bits of IPv6', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ minLength: 20, maxLength: 20 }), fc.boolean(), (header, hasTag) => {
      const head = [...new Uint8Array(12), ...(hasTag ? [0x81, 0, 0, 1] : []), 8, 0]
      const frame = Uint8Array.of(...head, ...header.fill(0, 10, 12))
      const view = new DataView(frame.buffer)
      view.setUint16(head.length + 10, onesComplement(frame, head.length, frame.length))
      const tos = header[1] as number
      assert.equal(markCongestion(view, 0, frame.length), (tos & 3) !== 0)
      assert.equal(frame[head.length + 1], (tos & 3) === 0 ? tos : tos | 3)
      assert.equal(onesComplement(frame, head.length, frame.length), 0)
    })
  )
  const ip6 = Uint8Array.of(...new Uint8Array(12), 0x86, 0xdd, 0x60, 0x25, ...new Uint8Array(38))
  assert.ok(markCongestion(new DataView(ip6.buffer), 0, ip6.length))
  assert.equal(ip6[15], 0x35)
})

test('waiting frames continue at a new rate, and leave at once without one', () => {
  const link = new TestLink({ rateBps })
  for (let count = 0; count < 6; count++) link.send(0)
  link.run(1.5)
  link.set({ rateBps: rateBps / 10, discipline: 'fq_codel' }, 1.5)
  link.run(15)
  link.set({}, 15)
  assert.deepEqual(timesOf(link.run()), [1, 2, 11.5, 15, 15, 21.5])
})

test('a late forwarder makes the same decisions as a punctual one', () => {
  for (const discipline of disciplines) {
    const reports = [1, 400].map((everyMs) => {
      const link = new TestLink({ rateBps, discipline, queueFrames: 900, seed: 1 })
      for (let count = 0; count < 900; count++) link.send(0)
      for (let ms = 0; ms < 800; ms += everyMs) link.direction.advance(ms)
      return link.direction.report(800)
    })
    assert.deepEqual(reports[0], reports[1])
  }
})

test('each frame arrives or is counted, and frees its memory, whatever changes', async () => {
  const settings = fc.record({
    discipline: fc.constantFrom(...disciplines),
    rateBps: fc.constantFrom(80_000, rateBps, Infinity),
    queueBytes: fc.constantFrom(0, 1, 20_000),
    ecn: fc.boolean(),
    delayMs: fc.nat(30)
  })
  const frame = fc.record({ bytes: fc.integer({ min: 60, max: 9_000 }), port: fc.nat(5), ecn: fc.nat(2) })
  const phase = fc.tuple(settings, fc.array(frame, { maxLength: 60, size: 'max' }))
  await fc.assert(
    fc.property(fc.array(phase, { maxLength: 5 }), (phases) => {
      const link = new TestLink({})
      let ms = 0
      let sent = 0
      for (const [one, frames] of phases) {
        link.set(one, ms)
        for (const options of frames) link.send((ms += options.port ** 3 / 10), options)
        sent += frames.length
      }
      link.direction.close()
      assert.equal(link.run().length + link.drops.of('link-queue'), sent)
      assert.ok(link.holdsNothing)
    })
  )
})

test('CoDel drops nothing while only one full frame waits behind the next', () => {
  const frameMs = (1_514 * 8) / 1_000
  for (const discipline of ['codel', 'fq_codel'] as const) {
    const link = new TestLink({ rateBps: 1e6, discipline })
    for (let index = 0; index < 200; index++) link.send(Math.max(0, index - 1.5) * frameMs, { bytes: 1_514 })
    assert.equal(link.run().length, 200, discipline)
  }
})
