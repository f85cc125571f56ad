import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { DropCounters } from '#frame/drops.ts'
import { maxFrameBytes } from '#frame/ethernet.ts'
import {
  type DatagramSink,
  dataHeaderBytes,
  frameHeaderBytes,
  frameKind,
  Packer
} from '#frame/trunk/packer.ts'
import { FragmentPool } from '#frame/trunk/fragment-pool.ts'
import { assemblyBytes, Unpacker } from '#frame/trunk/unpacker.ts'

/** A packer whose datagrams are collected, and an unpacker to receive them. */
class Bench implements DatagramSink {
  readonly memory = new Uint8Array(1 << 21)
  readonly view = new DataView(this.memory.buffer)
  readonly datagrams: Uint8Array[] = []
  readonly received: string[] = []
  readonly packer: Packer
  readonly unpacker: Unpacker
  readonly drops = new DropCounters()
  readonly #plaintextBytes: number

  constructor(plaintextBytes: number, fragments = 256) {
    this.#plaintextBytes = plaintextBytes
    this.packer = new Packer(this.memory, this.view, this, plaintextBytes)
    const pool = new FragmentPool(1 << 17, fragments, plaintextBytes)
    const assembly = (1 << 17) + fragments * plaintextBytes
    assert.ok(assembly + assemblyBytes < this.memory.length)
    this.unpacker = new Unpacker(
      this.memory,
      this.view,
      pool,
      assembly,
      {
        frame: (tag, at, length) => {
          this.received.push(`${tag}:${Buffer.from(this.memory.subarray(at, at + length)).toString('hex')}`)
          // A port overwrites the headroom.
          this.memory.fill(0xee, at - 12, at)
        }
      },
      this.drops
    )
  }

  begin(): number {
    return 4096
  }

  end(at: number, length: number): void {
    assert.ok(length <= this.#plaintextBytes)
    this.datagrams.push(this.memory.slice(at, at + length))
  }

  send(frame: Uint8Array, tag: number): string {
    this.memory.set(frame, 16_384)
    this.packer.append(tag, 16_384, frame.length)
    return `${tag}:${Buffer.from(frame).toString('hex')}`
  }

  receive(datagram: Uint8Array): void {
    this.memory.set(datagram, 8192)
    this.unpacker.accept(8192, datagram.length)
  }
}

const frames = fc.array(
  fc.record({
    bytes: fc.uint8Array({ minLength: 14, maxLength: 400, size: 'max' }),
    tag: fc.integer({ min: 1, max: 65_535 }),
    finish: fc.boolean()
  }),
  { minLength: 1, maxLength: 30 }
)
const plaintext = fc.integer({ min: dataHeaderBytes + 8, max: 600 })

test('unpacks packed frames in order', async () => {
  await fc.assert(
    fc.property(frames, plaintext, (list, bytes) => {
      const bench = new Bench(bytes)
      const sent = list.map((frame) => {
        const text = bench.send(frame.bytes, frame.tag)
        if (frame.finish) bench.packer.flush()
        return text
      })
      bench.packer.flush()
      assert.equal(bench.packer.isOpen, false)
      for (const datagram of bench.datagrams) bench.receive(datagram)
      assert.deepEqual(bench.received, sent)
      assert.deepEqual(bench.drops.report(), [])
    })
  )
})

test('the longest frame passes in reordered datagrams of the base size', () => {
  const bench = new Bench(1_168)
  const long = Uint8Array.from({ length: maxFrameBytes }, (_, at) => at * 7 + (at >> 8))
  const sent = [bench.send(new Uint8Array(60), 1), bench.send(long, 2), bench.send(new Uint8Array(60), 3)]
  bench.packer.flush()
  for (const datagram of bench.datagrams.toReversed()) bench.receive(datagram)
  assert.deepEqual(bench.received.toSorted(), sent.toSorted())
})

test('datagrams reordered within the window deliver each frame once', async () => {
  await fc.assert(
    fc.property(frames, plaintext, fc.iterator(fc.nat(), { minLength: Infinity }), (list, bytes, order) => {
      const bench = new Bench(bytes, 2_048)
      const sent = list.map((frame) => bench.send(frame.bytes, frame.tag))
      bench.packer.flush()
      const shuffled = bench.datagrams
        .map((datagram) => ({ datagram, key: order.next().value as number }))
        .toSorted((left, right) => left.key - right.key)
      for (const { datagram } of shuffled) bench.receive(datagram)
      assert.deepEqual(bench.received.toSorted(), sent.toSorted())
    })
  )
})

for (const overtakers of [200, 4_000])
  test(`loses no frame if ${overtakers} datagrams overtake every twentieth one`, () => {
    const bench = new Bench(100, 1_024)
    const sent = Array.from({ length: 10_000 }, (_, i) => bench.send(new Uint8Array(97).fill(i), 1 + i))
    bench.packer.flush()
    const arrivals = bench.datagrams
      .map((datagram, i) => ({ datagram, turn: i % 20 === 7 ? i + overtakers : i }))
      .toSorted((left, right) => left.turn - right.turn)
    for (const { datagram } of arrivals) bench.receive(datagram)
    assert.equal(bench.received.length, sent.length)
    assert.deepEqual(bench.received.toSorted(), sent.toSorted())
    assert.deepEqual(bench.drops.report(), [])
  })

test('parts of lost frames that fill the pool cost no other frame', () => {
  const bench = new Bench(100, 8)
  // Each frame fills two datagrams.
  for (let i = 0; i < 300; i++) bench.send(new Uint8Array(178), 1)
  bench.packer.flush()
  for (const [i, datagram] of bench.datagrams.entries()) if (i % 6 !== 1) bench.receive(datagram)
  assert.equal(bench.received.length, 200)
})

test('a lost datagram loses only the frames with bytes in it', async () => {
  await fc.assert(
    fc.property(frames, plaintext, fc.nat(), (list, bytes, choice) => {
      const bench = new Bench(bytes)
      const spans: { text: string; from: number; to: number }[] = []
      let position = 0
      for (const frame of list) {
        const text = bench.send(frame.bytes, frame.tag)
        spans.push({ text, from: position, to: position + 6 + frame.bytes.length })
        position += 6 + frame.bytes.length
      }
      bench.packer.flush()
      const lost = choice % bench.datagrams.length
      const stream = bytes - dataHeaderBytes
      for (const [index, datagram] of bench.datagrams.entries()) if (index !== lost) bench.receive(datagram)
      const whole = spans.filter((span) => span.to <= lost * stream || span.from >= (lost + 1) * stream)
      assert.deepEqual(
        bench.received,
        whole.map((span) => span.text)
      )
    })
  )
})

test('counts lost datagrams but not late ones', () => {
  const bench = new Bench(128)
  for (let i = 0; i < 12; i++) {
    bench.send(new Uint8Array(60).fill(i), 1)
    bench.packer.flush()
  }
  const [first, , , late, ...others] = bench.datagrams as [Uint8Array, Uint8Array, Uint8Array, Uint8Array]
  for (const datagram of [first, ...others, late]) bench.receive(datagram)
  assert.equal(bench.received.length, 10)
  assert.deepEqual(bench.drops.report(), [{ reason: 'lost-in-transit', frames: 2 }])
  // A new session starts with another count.
  bench.unpacker.close()
  bench.receive(first)
  assert.deepEqual(bench.unpacker.totals, { received: 11, lost: 2 })
})

test('a small pool drops the oldest parts and continues', () => {
  const bench = new Bench(64, 2)
  for (let i = 0; i < 10; i++) bench.send(new Uint8Array(50).fill(i), 1)
  bench.packer.flush()
  for (const datagram of bench.datagrams) bench.receive(datagram)
  assert.equal(bench.received.length, 10)
})

test('random plaintexts deliver no frame of invalid length and do not break later ones', async () => {
  // Random bytes almost never contain the header of a frame.
  const withHeader = fc
    .tuple(fc.nat(60), fc.uint8Array({ minLength: 80, maxLength: 80 }))
    .map(([length, bytes]) => {
      const view = new DataView(bytes.buffer)
      view.setUint16(4, 0)
      view.setUint32(dataHeaderBytes, (frameKind.plain << 24) | length)
      return bytes.fill(frameKind.padding, dataHeaderBytes + frameHeaderBytes + length)
    })
  const plaintext = fc.oneof(fc.uint8Array({ maxLength: 300, size: 'max' }), withHeader)
  let delivered = 0
  await fc.assert(
    fc.property(fc.array(plaintext, { maxLength: 20 }), (datagrams) => {
      const bench = new Bench(256)
      for (const datagram of datagrams) bench.receive(datagram)
      delivered += bench.received.length
      for (const text of bench.received) {
        const bytes = text.slice(text.indexOf(':') + 1).length / 2
        assert.ok(bytes >= 14 && bytes <= maxFrameBytes)
      }
      const before = bench.received.length
      bench.unpacker.close()
      const frame = bench.send(new Uint8Array(100).fill(7), 9)
      bench.packer.flush()
      for (const datagram of bench.datagrams) bench.receive(datagram)
      assert.equal(bench.received.length, before + 1)
      assert.equal(bench.received.at(-1), frame)
    }),
    { numRuns: 300 }
  )
  assert.ok(delivered > 100, `${delivered} frames were delivered`)
})

test('counts and skips invalid headers in valid streams', async () => {
  await fc.assert(
    fc.property(frames, fc.nat(), fc.nat({ max: 255 }), (list, where, value) => {
      const bench = new Bench(128)
      for (const frame of list) bench.send(frame.bytes, frame.tag)
      bench.packer.flush()
      for (const [index, datagram] of bench.datagrams.entries()) {
        if (index === where % bench.datagrams.length) datagram[where % datagram.length] = value
        bench.receive(datagram)
      }
      assert.ok(bench.received.length <= list.length + 10)
    })
  )
})
