import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { onesComplement } from '#frame/checksum.ts'
import {
  checkOffload,
  FrameSplitter,
  hasOffload,
  offloadHeaderBytes,
  splitAreaBytes
} from '#frame/offload.ts'

const memory = new Uint8Array(1 << 18)
const view = new DataView(memory.buffer)
const splitter = new FrameSplitter(memory, view, memory.length - splitAreaBytes - (splitAreaBytes % 2))
const at = 64
const frame = at + offloadHeaderBytes

interface TcpFrame {
  readonly ip6: boolean
  readonly tags: number
  readonly segment: number
  readonly payload: Uint8Array
  readonly flags?: number
}

/** Writes a TCP frame with offload at `at`; returns its length. */
function write({ ip6, tags, segment, payload, flags = 0 }: TcpFrame): number {
  memory.fill(0, at, frame + 200)
  const ip = 14 + 4 * tags
  const tcp = ip + (ip6 ? 40 : 20)
  for (let tag = 0; tag < tags; tag++) view.setUint16(frame + 12 + 4 * tag, 0x8100)
  view.setUint16(frame + ip - 2, ip6 ? 0x86dd : 0x0800)
  memory[frame + ip] = ip6 ? 0x60 : 0x45
  if (!ip6) memory[frame + ip + 9] = 6
  view.setUint16(frame + ip + 4, ip6 ? 0 : 0xfffe)
  memory.set([10, 0, 0, 1, 10, 0, 0, 2], frame + ip + 12)
  view.setUint32(frame + tcp + 4, 0xfffffff0)
  memory[frame + tcp + 12] = 0x80
  memory[frame + tcp + 13] = flags
  memory.set(payload, frame + tcp + 32)
  memory.set([1, ip6 ? 4 : 1], at)
  view.setUint16(at + 4, segment, true)
  view.setUint16(at + 6, tcp, true)
  view.setUint16(at + 8, 16, true)
  const addresses = frame + ip + (ip6 ? 8 : 12)
  const pseudo = pseudoHeader(memory.subarray(addresses, addresses + (ip6 ? 32 : 8)), 6, 32 + payload.length)
  view.setUint16(frame + tcp + 16, ~sumOf(pseudo))
  return offloadHeaderBytes + tcp + 32 + payload.length
}

function pseudoHeader(addresses: Uint8Array, protocol: number, bytes: number): Uint8Array {
  return Uint8Array.of(...addresses, 0, protocol, bytes >> 8, bytes)
}

/** Returns 0 for the parts of a packet with a right checksum. */
function sumOf(...parts: Uint8Array[]): number {
  const whole = Uint8Array.from(Buffer.concat(parts))
  return onesComplement(whole, 0, whole.length)
}

/** Returns the sum of a segment's TCP part and its pseudo-header: 0 for a right checksum. */
function tcpSum(start: number, length: number, ip: number, ip6: boolean): number {
  const tcp = ip + (ip6 ? 40 : 20)
  const addresses = start + ip + (ip6 ? 8 : 12)
  const pseudo = pseudoHeader(memory.subarray(addresses, addresses + (ip6 ? 32 : 8)), 6, length - tcp)
  return sumOf(pseudo, memory.subarray(start + tcp, start + length))
}

test('divides a long TCP frame into segments that continue each other', async () => {
  await fc.assert(
    fc.property(
      fc.record({
        ip6: fc.boolean(),
        tags: fc.integer({ min: 0, max: 2 }),
        segment: fc.integer({ min: 48, max: 1460 }),
        payload: fc.uint8Array({ minLength: 1, maxLength: 9000, size: 'max' })
      }),
      (made) => {
        const length = write({ ...made, flags: 0x89 })
        assert.ok(checkOffload(memory, view, at, length))
        assert.ok(hasOffload(memory, at))
        const ip = 14 + 4 * made.tags
        const tcp = ip + (made.ip6 ? 40 : 20)
        const parts: number[][] = []
        splitter.start(at, length)
        while (splitter.next()) {
          const start = splitter.at + offloadHeaderBytes
          const bytes = splitter.length - offloadHeaderBytes
          const part = memory.slice(start + tcp + 32, start + bytes)
          const offset = parts.flat().length
          assert.ok(!hasOffload(memory, splitter.at))
          assert.equal(view.getUint32(start + tcp + 4), (0xfffffff0 + offset) % 2 ** 32)
          assert.equal(tcpSum(start, bytes, ip, made.ip6), 0)
          if (made.ip6) assert.equal(view.getUint16(start + ip + 4), bytes - ip - 40)
          else {
            assert.equal(view.getUint16(start + ip + 2), bytes - ip)
            assert.equal(view.getUint16(start + ip + 4), (0xfffe + parts.length) % 2 ** 16)
            assert.equal(onesComplement(memory, start + ip, start + tcp), 0)
          }
          const isLast = offset + part.length === made.payload.length
          // Only the first segment reports a smaller window, and only the last one ends the stream.
          assert.equal(memory[start + tcp + 13], (parts.length === 0 ? 0x80 : 0) | (isLast ? 0x09 : 0))
          parts.push([...part])
        }
        assert.deepEqual(parts.flat(), [...made.payload])
        assert.ok(parts.slice(0, -1).every((part) => part.length === made.segment))
      }
    ),
    { numRuns: 200 }
  )
})

test('the checksums of a frame with an IPv6 routing header keep its final destination', () => {
  // The source and the final destination. The IPv6 header has other addresses, and 24 bytes of routing header follow it.
  const addresses = new Uint8Array(32).fill(0xfd)
  const transport = 14 + 40 + 24
  const tcp = { protocol: 6, kind: 4, headerBytes: 20, field: 16 }
  const udp = { protocol: 17, kind: 5, headerBytes: 8, field: 6 }
  const writeRouted = ({ protocol, kind, headerBytes, field }: typeof tcp): number => {
    const bytes = headerBytes + 3_500
    memory.fill(0, at, frame + transport + headerBytes)
    memory.set([1, kind, 0, 0, 1_000 & 0xff, 1_000 >> 8, transport, 0, field], at)
    view.setUint16(frame + 12, 0x86dd)
    if (protocol === udp.protocol) view.setUint16(frame + transport + 4, bytes)
    else memory[frame + transport + 12] = 0x50
    view.setUint16(frame + transport + field, ~sumOf(pseudoHeader(addresses, protocol, bytes)))
    assert.ok(checkOffload(memory, view, at, offloadHeaderBytes + transport + bytes))
    return offloadHeaderBytes + transport + bytes
  }
  const sumsOf = (protocol: number, length: number): number[] => {
    const sums = []
    splitter.start(at, length)
    while (splitter.next()) {
      const packet = memory.subarray(
        splitter.at + offloadHeaderBytes + transport,
        splitter.at + splitter.length
      )
      sums.push(sumOf(pseudoHeader(addresses, protocol, packet.length), packet))
    }
    return sums
  }
  for (const kind of [tcp, udp]) assert.deepEqual(sumsOf(kind.protocol, writeRouted(kind)), [0, 0, 0, 0])
  for (const segments of [1, 2]) {
    const length = offloadHeaderBytes + transport + tcp.headerBytes + segments * 1_000
    splitter.adaptHeaders(at, length, writeRouted(tcp), 0, false)
    assert.deepEqual(sumsOf(tcp.protocol, length), Array(segments).fill(0))
  }
})

test('completes a checksum without dividing the frame', () => {
  const length = write({ ip6: false, tags: 0, segment: 0, payload: new Uint8Array(100) })
  memory[at + 1] = 0
  assert.ok(checkOffload(memory, view, at, length))
  splitter.start(at, length)
  assert.ok(splitter.next())
  assert.deepEqual([splitter.at, splitter.length], [at, length])
  assert.equal(tcpSum(frame, length - offloadHeaderBytes, 14, false), 0)
  assert.ok(!hasOffload(memory, at))
  assert.ok(!splitter.next())
})

test('refuses a header that does not describe its frame', () => {
  const payload = new Uint8Array(3000)
  const good = { ip6: false, tags: 0, segment: 1000, payload }
  const changes = {
    'a segment that is too small': () => view.setUint16(at + 4, 47, true),
    'another protocol': () => (memory[frame + 14 + 9] = 17),
    'IPv6 in an IPv4 frame': () => (memory[at + 1] = 4),
    'an unknown kind of segmentation': () => (memory[at + 1] = 3),
    'UDP in a TCP frame': () => (memory[at + 1] = 5),
    'UDP with the flag of TCP': () => (memory[at + 1] = 0x85),
    'segmentation without a checksum': () => (memory[at] = 0),
    'a checksum behind the end': () => view.setUint16(at + 6, 60_000, true),
    'TCP at another place': () => view.setUint16(at + 6, 38, true),
    'a TCP header that is too short': () => (memory[frame + 34 + 12] = 0x40)
  }
  for (const [name, change] of Object.entries(changes)) {
    const length = write(good)
    change()
    assert.equal(checkOffload(memory, view, at, length), false, name)
  }
  assert.ok(checkOffload(memory, view, at, write(good)))
})
