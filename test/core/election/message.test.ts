import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import {
  decodeMessage,
  encodeMessage,
  maxParts,
  maxPortsPerMessage,
  maxClosedPerMessage,
  type ElectionMessage,
  activeStates
} from '#core/election/message.ts'
import { maxCounter, maxWitnesses } from '#core/election/settings.ts'
import type { Tag } from '#core/election/types.ts'
import type { HostKey, Mac } from '#core/base/ids.ts'

const u32 = fc.integer({ min: 0, max: 0xffffffff })
const counter = fc.integer({ min: 0, max: maxCounter })
const hexDigits = (count: number): fc.Arbitrary<string> =>
  fc
    .array(fc.integer({ min: 0, max: 15 }), { minLength: count, maxLength: count })
    .map((digits) => digits.map((digit) => digit.toString(16)).join(''))
const host = hexDigits(16).map((text) => text as HostKey)
const mac = hexDigits(12).map((text) => (text.match(/../g) as string[]).join(':') as Mac)
/** Gives a record of fast-check, which has no prototype, the one that deepEqual expects. */
const plain = <T extends object>(made: T): T => ({ ...made })
const term = fc.record({ counter, host }).map(plain)
const header = {
  instanceId: u32,
  stamp: fc.integer({ min: 1, max: 0xffffffff }),
  echo: u32,
  highestCounter: counter,
  followedTerm: fc.option(term)
}
const message: fc.Arbitrary<ElectionMessage> = fc.oneof(
  fc.record({ kind: fc.constant('probe' as const), ...header }),
  fc.record({
    kind: fc.constant('status' as const),
    ...header,
    lostActive: fc.boolean(),
    acceptedTerm: fc.option(term),
    rival: fc.option(term),
    portsVersion: u32
  }),
  fc.record({
    kind: fc.constant('beat' as const),
    ...header,
    state: fc.constantFrom(...activeStates),
    counter,
    tag: fc.integer({ min: 1, max: 0xffff }).map((tag) => tag as Tag),
    everyBeat: fc.boolean(),
    followers: fc.integer({ min: 0, max: 0xffff }),
    knownPortsVersion: u32,
    standby: fc.option(host),
    successor: fc.option(term),
    witnesses: fc.array(host, { maxLength: maxWitnesses })
  }),
  fc
    .record({
      kind: fc.constant('ports' as const),
      ...header,
      version: u32,
      parts: fc.integer({ min: 1, max: maxParts }),
      part: fc.nat({ max: maxParts - 1 }),
      ports: fc.array(fc.record({ mac, claim: u32 }).map(plain), { maxLength: maxPortsPerMessage })
    })
    .map((ports) => ({ ...ports, part: ports.part % ports.parts })),
  fc.record({ kind: fc.constant('trial' as const), ...header }),
  fc.record({ kind: fc.constant('handoff' as const), ...header, counter }),
  fc.record({
    kind: fc.constant('close-ports' as const),
    ...header,
    ports: fc.array(fc.record({ mac, claim: u32, by: host }).map(plain), { maxLength: maxClosedPerMessage })
  })
)

test('decodes what it encoded', async () => {
  await fc.assert(
    fc.property(message, (sent) => assert.deepEqual(decodeMessage(encodeMessage(sent)), { ...sent }))
  )
})

test('rejects truncated messages and trailing bytes', async () => {
  await fc.assert(
    fc.property(message, fc.nat(), (sent, at) => {
      const bytes = encodeMessage(sent)
      assert.equal(decodeMessage(bytes.subarray(0, at % bytes.length)), null)
      assert.equal(decodeMessage(Uint8Array.from([...bytes, 0])), null)
    })
  )
})

test('arbitrary bytes are rejected or decode to a message that encodes to the same bytes', async () => {
  const random = fc.uint8Array({ maxLength: 200, size: 'max' }).map((array) => {
    if (array.length > 0) array[0] = (array[0] as number) % 6
    return array
  })
  // Random bytes are almost never a message.
  const damaged = fc.tuple(message, fc.nat(), fc.nat(255)).map(([sent, at, byte]) => {
    const bytes = encodeMessage(sent)
    return bytes.with(at % bytes.length, byte)
  })
  let accepted = 0
  await fc.assert(
    fc.property(fc.oneof(random, damaged), (hostile) => {
      const decoded = decodeMessage(hostile)
      if (decoded === null) return
      accepted++
      assert.deepEqual(encodeMessage(decoded), hostile)
    }),
    { numRuns: 2_000 }
  )
  assert.ok(accepted > 100, `${accepted} of 2000 were accepted`)
})

test('a changed byte gives null or a different message, and never throws', async () => {
  await fc.assert(
    fc.property(message, fc.nat(), fc.integer({ min: 1, max: 255 }), (sent, at, change) => {
      const bytes = encodeMessage(sent)
      const index = at % bytes.length
      bytes[index] = (bytes[index] as number) ^ change
      assert.notDeepEqual(decodeMessage(bytes), sent)
    })
  )
})

test('the longest message fits into a control datagram of the smallest path', () => {
  const by = '00'.repeat(8) as HostKey
  const header = {
    instanceId: 1,
    stamp: 1,
    echo: 1,
    highestCounter: 1,
    followedTerm: { counter: 1, host: by }
  }
  const many = (count: number): { mac: Mac; claim: number; by: HostKey }[] =>
    Array.from({ length: count }, () => ({ mac: '02:00:00:00:00:01' as Mac, claim: 1, by }))
  const ports = many(maxPortsPerMessage)
  const longest: ElectionMessage[] = [
    { kind: 'ports', ...header, version: 1, part: 0, parts: 1, ports },
    { kind: 'close-ports', ...header, ports: many(maxClosedPerMessage) }
  ]
  for (const message of longest) assert.ok(encodeMessage(message).length < 1_100)
})
