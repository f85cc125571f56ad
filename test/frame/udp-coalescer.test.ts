import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { completeChecksum, onesComplement } from '#frame/checksum.ts'
import {
  checkOffload,
  countSegments,
  FrameSplitter,
  isLongUdp,
  offloadAt,
  offloadHeaderBytes,
  segmentation,
  splitAreaBytes
} from '#frame/offload.ts'
import { coalescedBytes, UdpCoalescer } from '#frame/udp-coalescer.ts'

const memory = new Uint8Array(1 << 18)
const view = new DataView(memory.buffer)
const coalescer = new UdpCoalescer(memory, view, memory.length - coalescedBytes - (coalescedBytes % 2))
const splitter = new FrameSplitter(memory, view, coalescer.at - splitAreaBytes - (splitAreaBytes % 2))
const at = 64
const frame = at + offloadHeaderBytes

interface Packet {
  readonly ip6: boolean
  /** Port of the receiver, and the lowest byte of its MAC. */
  readonly port: number
  readonly mac: number
  readonly payload: number
  readonly number: number
  readonly mayFragment: boolean
  /** Whether the sender has computed the checksum. */
  readonly isComplete: boolean
}

/** Writes a UDP packet at `at`; returns its length, offload header included. */
function write({ ip6, port, mac, payload, number, mayFragment, isComplete }: Packet): number {
  const udp = 14 + (ip6 ? 40 : 20)
  const udpBytes = 8 + payload
  memory.fill(0, at, frame + udp)
  memory[frame] = mac
  view.setUint16(frame + 12, ip6 ? 0x86dd : 0x0800)
  const ip = frame + 14
  memory[ip] = ip6 ? 0x60 : 0x45
  memory[ip + (ip6 ? 6 : 9)] = 17
  view.setUint16(ip + (ip6 ? 4 : 2), ip6 ? udpBytes : 20 + udpBytes)
  if (!ip6) {
    view.setUint16(ip + 4, number)
    view.setUint16(ip + 6, mayFragment ? 0 : 0x4000)
    view.setUint16(ip + 10, onesComplement(memory, ip, ip + 20))
  }
  view.setUint16(frame + udp, 4_000)
  view.setUint16(frame + udp + 2, port)
  view.setUint16(frame + udp + 4, udpBytes)
  // The addresses are 0, so the pseudo-header consists of the protocol and the length.
  view.setUint16(frame + udp + 6, 17 + udpBytes)
  memory.fill(number, frame + udp + 8, frame + udp + udpBytes)
  memory[at] = 1
  view.setUint16(at + offloadAt.checksumStart, udp, true)
  view.setUint16(at + offloadAt.checksumField, 6, true)
  const length = offloadHeaderBytes + udp + udpBytes
  if (isComplete) assert.ok(completeChecksum(memory, view, at, length))
  return length
}

/** Divides a long frame as Linux does (__udp_gso_segment), and returns the frames with their checksums. */
function divide(start: number, length: number): Uint8Array[] {
  const whole = memory.slice(start, start + length)
  const header = new DataView(whole.buffer)
  if (whole[offloadAt.segmentation] === segmentation.none) return [finished(whole)]
  assert.equal(whole[offloadAt.segmentation], segmentation.udp)
  const headers = offloadHeaderBytes + header.getUint16(offloadAt.headerLength, true)
  const segment = header.getUint16(offloadAt.segment, true)
  const udp = headers - 8
  const ip = offloadHeaderBytes + 14
  const isIp4 = header.getUint16(ip - 2) === 0x0800
  if (isIp4) assert.equal(onesComplement(whole, ip, ip + 20), 0, 'IP checksum')
  assert.equal(header.getUint16(ip + (isIp4 ? 2 : 4)), length - (isIp4 ? ip : udp), 'IP length')
  const frames: Uint8Array[] = []
  for (let from = headers; from < length; from += segment) {
    const one = Uint8Array.from([...whole.subarray(0, headers), ...whole.subarray(from, from + segment)])
    const fields = new DataView(one.buffer)
    const bytes = one.length - udp
    const sum = header.getUint16(udp + 6) + (~header.getUint16(udp + 4) & 0xffff) + bytes
    fields.setUint16(udp + 6, (sum & 0xffff) + (sum >>> 16))
    fields.setUint16(udp + 4, bytes)
    fields.setUint16(ip + (isIp4 ? 2 : 4), isIp4 ? one.length - ip : bytes)
    if (isIp4) {
      fields.setUint16(ip + 4, (header.getUint16(ip + 4) + frames.length) & 0xffff)
      fields.setUint16(ip + 10, 0)
      fields.setUint16(ip + 10, onesComplement(one, ip, ip + 20))
    }
    one[offloadAt.segmentation] = segmentation.none
    frames.push(finished(one))
  }
  return frames
}

function finished(bytes: Uint8Array): Uint8Array {
  assert.ok(completeChecksum(bytes, new DataView(bytes.buffer), 0, bytes.length))
  return bytes.subarray(offloadHeaderBytes)
}

/** Divides a long frame as the forwarder does for receivers that take single frames. */
function split(start: number, length: number): Uint8Array[] {
  const frames: Uint8Array[] = []
  splitter.start(start, length)
  while (splitter.next())
    frames.push(memory.slice(splitter.at + offloadHeaderBytes, splitter.at + splitter.length))
  return frames
}

/** Sends packets through the coalescer; returns the long frames, each divided again. */
function send(packets: readonly Packet[]): Uint8Array[][] {
  const frames: Uint8Array[][] = []
  const finish = (): void => {
    const { count } = coalescer
    if (count === 0) return
    coalescer.finish()
    const { at: start, length } = coalescer
    const divided = divide(start, length)
    frames.push(divided)
    assert.equal(divided.length, count)
    if (isLongUdp(memory, start)) assert.equal(countSegments(view, start, length), count)
    assert.ok(checkOffload(memory, view, start, length))
    assert.deepEqual(split(start, length), divided, 'the forwarder divides the frame like Linux')
  }
  for (const packet of packets) {
    const length = write(packet)
    if (coalescer.add(at, length)) continue
    finish()
    if (!coalescer.add(at, length)) frames.push(divide(at, length))
  }
  finish()
  return frames
}

const packet: fc.Arbitrary<Packet> = fc.record({
  ip6: fc.boolean(),
  port: fc.constantFrom(9_000, 9_001),
  mac: fc.constantFrom(2, 4, 0xff),
  payload: fc.constantFrom(0, 1, 17, 18, 1_400, 9_000),
  number: fc.nat(3),
  mayFragment: fc.boolean(),
  isComplete: fc.boolean()
})

test('a receiver gets the packets that were sent, in their order', async () => {
  const repeated = fc.array(fc.tuple(packet, fc.integer({ min: 1, max: 9 })), { minLength: 1, maxLength: 8 })
  await fc.assert(
    fc.property(repeated, (runs) => {
      // Equal packets in sequence, so that many can be combined.
      const packets = runs.flatMap(([one, count]) =>
        Array.from({ length: count }, (_, index) => ({ ...one, number: one.number + index }))
      )
      const received = send(packets).flat()
      const sent = packets.map((one) => finished(memory.slice(at, at + write(one))))
      assert.equal(received.length, sent.length)
      for (const [index, bytes] of received.entries()) {
        // Without fragments, the number of a packet has no meaning.
        const isNumbered = packets[index]?.mayFragment === true || packets[index]?.ip6 === true
        assert.deepEqual(
          isNumbered ? bytes : withoutNumber(bytes),
          isNumbered ? sent[index] : withoutNumber(sent[index] as Uint8Array)
        )
      }
    })
  )
})

function withoutNumber(bytes: Uint8Array): Uint8Array {
  return Uint8Array.from(bytes).fill(0, 18, 20).fill(0, 24, 26)
}

test('combines up to 64 packets of one flow, and no others', () => {
  const one = {
    ip6: false,
    port: 9_000,
    mac: 2,
    payload: 18,
    number: 1,
    mayFragment: false,
    isComplete: false
  }
  const counts = (...packets: readonly Packet[]): number[] => send(packets).map((frames) => frames.length)
  assert.deepEqual(counts(...Array.from({ length: 100 }, () => one)), [64, 36])
  assert.deepEqual(counts(...Array.from({ length: 10 }, () => ({ ...one, payload: 9_000 }))), [7, 3])
  assert.deepEqual(counts(one, { ...one, payload: 17 }, one), [2, 1])
  assert.deepEqual(counts(one, { ...one, port: 9_001 }, one), [1, 1, 1])
  assert.deepEqual(counts(one, { ...one, ip6: true }), [1, 1])
  for (const other of [{ mac: 0xff }, { payload: 0 }, { isComplete: true }])
    assert.deepEqual(counts({ ...one, ...other }, { ...one, ...other }), [1, 1])
  const numbered = { ...one, mayFragment: true }
  assert.deepEqual(counts(numbered, { ...numbered, number: 2 }, { ...numbered, number: 2 }), [2, 1])
})

test('refuses a long frame of more than 64 packets', () => {
  const one = { ip6: false, port: 9_000, mac: 2, number: 1, mayFragment: false, isComplete: false }
  const length = write({ ...one, payload: 100 })
  memory[at + offloadAt.segmentation] = segmentation.udp
  view.setUint16(at + offloadAt.segment, 1, true)
  assert.equal(checkOffload(memory, view, at, length), false)
  view.setUint16(at + offloadAt.segment, 2, true)
  assert.ok(checkOffload(memory, view, at, length))
  assert.equal(split(at, length).length, 50)
})
