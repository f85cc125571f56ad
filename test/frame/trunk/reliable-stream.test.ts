import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { decodeSegment, encodeSegment, ReliableStream, type Segment } from '#frame/trunk/reliable-stream.ts'
import { Random } from '../../../sim/random.ts'

interface Path {
  readonly loss: number
  readonly jitterMs: number
  readonly doubled: number
}

/** Lets both ends send the chunks over a path of 20 ms. Returns what each end received. */
function exchange(chunks: readonly Uint8Array[], path: Path, seed: number) {
  const random = new Random(seed, 'path')
  const flying: { at: number; to: number; bytes: Uint8Array }[] = []
  const received: Uint8Array[][] = [[], []]
  let now = 0
  let sentBytes = 0
  const ends = [1, 0].map(
    (to) =>
      new ReliableStream(7, (segment) => {
        sentBytes += segment.payload.length
        for (let copies = random.chance(path.doubled) ? 2 : 1; copies > 0; copies--)
          if (!random.chance(path.loss))
            flying.push({ at: now + 20 + random.next() * path.jitterMs, to, bytes: encodeSegment(segment) })
      })
  )
  for (const end of ends) for (const chunk of chunks) end.write(chunk, now)
  while (ends.some((end) => !end.isFlushed) && !ends.some((end) => end.hasFailed)) {
    flying.sort((a, b) => a.at - b.at)
    now = Math.min(flying[0]?.at ?? Infinity, ...ends.map((end) => end.deadlineMs))
    const next = flying[0]?.at === now ? flying.shift() : undefined
    if (next === undefined) for (const end of ends) end.expire(now)
    else received[next.to]?.push(...(ends[next.to]?.receive(decodeSegment(next.bytes) as Segment, now) ?? []))
  }
  return { received: received.map((parts) => Buffer.concat(parts)), sentBytes, now }
}

const numbered = (length: number): Uint8Array => Uint8Array.from({ length }, (_, index) => index % 251)

test('both ends receive all bytes in order, although datagrams are lost, doubled and reordered', async () => {
  const path = fc.record({
    loss: fc.constantFrom(0, 0.02, 0.2),
    jitterMs: fc.constantFrom(0, 5, 300),
    doubled: fc.constantFrom(0, 0.2)
  })
  const chunks = fc.array(fc.nat(40_000).map(numbered), { maxLength: 8 })
  await fc.assert(
    fc.property(chunks, path, fc.nat(), (all, conditions, seed) => {
      for (const bytes of exchange(all, conditions, seed).received)
        assert.ok(bytes.equals(Buffer.concat(all)))
    }),
    { seed: 1, numRuns: 100 }
  )
})

test('a path without loss carries each byte once, and many segments in a round trip', () => {
  const { sentBytes, now } = exchange([numbered(1_000_000)], { loss: 0, jitterMs: 0, doubled: 0 }, 1)
  assert.equal(sentBytes, 2_000_000)
  assert.ok(now <= 15 * 40, `${now} ms`)
})

test('a stream fails after half a minute without an answer', () => {
  const { now } = exchange([numbered(10)], { loss: 1, jitterMs: 0, doubled: 0 }, 1)
  assert.equal(now, 29_500)
})

test('arbitrary datagrams throw nothing, and acknowledge nothing that was not sent', async () => {
  const number = fc.oneof(fc.nat(20), fc.nat(2 ** 32 - 1))
  const segment = fc.record({
    kind: fc.nat(3),
    stream: number,
    number,
    next: number,
    payload: fc.uint8Array()
  })
  const datagram = fc.oneof(fc.uint8Array(), segment.map(encodeSegment))
  await fc.assert(
    fc.property(fc.array(datagram), (datagrams) => {
      const stream = new ReliableStream(1, encodeSegment)
      stream.write(numbered(100_000), 0)
      for (const one of datagrams.flatMap((bytes) => decodeSegment(bytes) ?? [])) stream.receive(one, 1)
      assert.equal(stream.isFlushed, false)
    }),
    { seed: 1 }
  )
})
