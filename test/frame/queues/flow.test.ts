import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { flowOf } from '#frame/queues/flow.ts'

const tcp = 6

interface Packet {
  readonly port?: number
  readonly fragment?: number
  readonly protocol?: number
  readonly tagged?: boolean
}

function ip4({ port = 1, fragment = 0, protocol = tcp, tagged = false }: Packet = {}): number {
  const bytes = new Uint8Array(100)
  const view = new DataView(bytes.buffer)
  const ip = tagged ? 18 : 14
  if (tagged) view.setUint16(12, 0x8100)
  view.setUint16(ip - 2, 0x0800)
  view.setUint8(ip, 0x45)
  view.setUint16(ip + 6, fragment)
  view.setUint8(ip + 9, protocol)
  view.setUint32(ip + 12, 0x0a000001)
  view.setUint32(ip + 16, 0x0a000002)
  view.setUint16(ip + 20, port)
  return flowOf(view, 0, bytes.length)
}

function ip6(port: number, host: number): number {
  const bytes = new Uint8Array(100)
  const view = new DataView(bytes.buffer)
  view.setUint16(12, 0x86dd)
  view.setUint8(20, tcp)
  view.setUint8(37, host)
  view.setUint16(54, port)
  return flowOf(view, 0, bytes.length)
}

test('connections are different flows, with and without VLAN tags', () => {
  assert.notEqual(ip4({ port: 1 }), ip4({ port: 2 }))
  assert.notEqual(ip4({ port: 1, tagged: true }), ip4({ port: 2, tagged: true }))
  assert.equal(new Set([ip6(1, 1), ip6(2, 1), ip6(1, 2)]).size, 3)
})

test('packets without ports, and all fragments of a packet, are one flow', () => {
  assert.equal(ip4({ port: 1, protocol: 1 }), ip4({ port: 2, protocol: 1 }))
  assert.equal(ip4({ port: 1, fragment: 0x2000 }), ip4({ port: 2, fragment: 185 }))
})

test('a short or unknown frame needs no IP header', () => {
  assert.equal(flowOf(new DataView(new ArrayBuffer(14)), 0, 14), 0)
  assert.equal(flowOf(new DataView(new ArrayBuffer(60)), 0, 60), 0)
})

test('reads no byte after a frame, whatever its headers contain', async () => {
  const start = fc.constantFrom(
    [0x08, 0x00, 0x4f],
    [0x86, 0xdd],
    [0x81, 0x00],
    [0x88, 0xa8, 0, 0, 0x86, 0xdd]
  )
  await fc.assert(
    fc.property(fc.uint8Array({ minLength: 14, maxLength: 90, size: 'max' }), start, (bytes, type) => {
      bytes.set(type.slice(0, bytes.length - 12), 12)
      flowOf(new DataView(bytes.buffer, bytes.byteOffset, bytes.length), 0, bytes.length)
    }),
    { numRuns: 5_000 }
  )
})
