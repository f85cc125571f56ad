import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { VhostProtocolError } from '#slice/vhost/fault.ts'
import {
  encodeReply,
  headerBytes,
  maxMemoryBytes,
  maxPayloadBytes,
  maxRingSize,
  parseHeader,
  parseMessage
} from '#slice/vhost/protocol.ts'

/** The requests whose payloads have limits. */
const limited = { setMemoryTable: 5, setRingSize: 8, setRingAddress: 9, setRingBase: 10, getConfig: 24 }
const word = fc.oneof(fc.nat(40), fc.nat({ max: 0xffff_ffff }), fc.constantFrom(0, 0xffff_ffff, 2 ** 31))

/** Returns the result, or null for an invalid message; any other error fails the test. */
function orFault<T>(work: () => T): T | null {
  try {
    return work()
  } catch (error: unknown) {
    assert.ok(error instanceof VhostProtocolError, String(error))
    return null
  }
}

test('rejects a random header or returns a valid payload length', async () => {
  await fc.assert(
    fc.property(word, word, word, (request, flags, size) => {
      const bytes = new Uint8Array(Uint32Array.of(request, flags, size).buffer)
      const header = orFault(() => parseHeader(bytes))
      assert.equal(header === null, size > maxPayloadBytes || (flags & 7) !== 1)
      if (header !== null) assert.deepEqual([header.request, header.size], [request, size])
    })
  )
})

test('rejects a random payload or returns values within limits', async () => {
  const bytesOf = (words: readonly number[]): Uint8Array => new Uint8Array(Uint32Array.from(words).buffer)
  // A region of memory and the addresses of a ring are valid only with aligned numbers.
  const aligned = fc.oneof(
    { arbitrary: fc.constantFrom(0, 0, 0, 4096), weight: 9 },
    { arbitrary: word, weight: 1 }
  )
  const payload = fc.oneof(
    fc.uint8Array({ maxLength: 80 }),
    fc.array(word, { maxLength: 20 }).map(bytesOf),
    fc.array(aligned, { minLength: 9, maxLength: 9 }).map((words) => bytesOf([1, ...words]))
  )
  const kinds = new Set<string>()
  let understood = 0
  await fc.assert(
    fc.property(
      fc.oneof(fc.nat(45), fc.constantFrom(...Object.values(limited))),
      payload,
      (request, bytes) => {
        const message = orFault(() => parseMessage({ request, size: bytes.length, needReply: false }, bytes))
        if (message === null) return
        understood++
        kinds.add(message.kind)
        if (message.kind === 'ring-size') {
          assert.ok(message.value >= 1 && message.value <= maxRingSize)
          assert.equal(Math.log2(message.value) % 1, 0)
        } else if (message.kind === 'ring-base') assert.ok(message.value <= 0xffff)
        else if (message.kind === 'get-config') assert.ok(message.size <= bytes.length - 12)
        else if (message.kind === 'memory') {
          for (const region of message.regions) {
            assert.ok(region.size >= 1 && region.size <= maxMemoryBytes)
            assert.equal(region.offset % 4096, 0)
            for (const number of Object.values(region)) assert.ok(Number.isSafeInteger(number))
          }
        } else if (message.kind === 'ring-address')
          for (const number of Object.values(message.address)) assert.ok(Number.isSafeInteger(number))
      }
    ),
    { numRuns: 5_000 }
  )
  assert.ok(understood > 100, `${understood} of 5000 were understood`)
  for (const kind of ['ring-size', 'ring-base', 'get-config', 'memory', 'ring-address'])
    assert.ok(kinds.has(kind), kind)
})

test('a reply has the flags version 1 and reply only', () => {
  const bytes = encodeReply(24, Uint8Array.of(1, 2, 3))
  assert.deepEqual([...bytes.subarray(0, headerBytes)], [24, 0, 0, 0, 5, 0, 0, 0, 3, 0, 0, 0])
  assert.deepEqual([...bytes.subarray(headerBytes)], [1, 2, 3])
})
