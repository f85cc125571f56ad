import assert from 'node:assert/strict'
import { test } from 'node:test'
import { controlType } from '#frame/trunk/control.ts'
import { offloadAt, offloadHeaderBytes, segmentation } from '#frame/offload.ts'
import { type Node, Nodes } from './loopback.ts'

const headerBytes = 42
const payloadBytes = 20

/** Sends a frame that contains `count` UDP packets. */
function sendPackets({ buffers, trunks }: Node, to: Node, count: number): void {
  const { memory, arenaAt } = buffers
  const { bytes, view } = memory
  const frame = arenaAt + offloadHeaderBytes
  const length = headerBytes + count * payloadBytes
  bytes.fill(0, arenaAt, frame + length)
  bytes.set([1, segmentation.udp], arenaAt)
  view.setUint16(arenaAt + offloadAt.headerLength, headerBytes, true)
  view.setUint16(arenaAt + offloadAt.segment, payloadBytes, true)
  view.setUint16(arenaAt + offloadAt.checksumStart, 34, true)
  view.setUint16(arenaAt + offloadAt.checksumField, 6, true)
  bytes.set([8, 0, 0x45], frame + 12)
  bytes[frame + 23] = 17
  trunks.toPeer(to.key).send(7, frame, length, 0)
}

test('UDP packets travel in one frame, but one by one to a host of an earlier release', () => {
  using nodes = new Nodes()
  const left = nodes.add('Left')
  const right = nodes.add('Right')
  nodes.connect(left, right, true)
  nodes.run(1_000)
  const received = (): number[] => {
    right.frames.length = 0
    sendPackets(left, right, 5)
    nodes.run(20)
    return right.frames.map(({ bytes }) => bytes.length)
  }
  assert.deepEqual(received(), [headerBytes + 5 * payloadBytes])
  right.trunks.toPeer(left.key).control.queue(controlType.offload, 0, Uint8Array.of(1))
  nodes.run(20)
  assert.deepEqual(
    received(),
    Array.from({ length: 5 }, () => headerBytes + payloadBytes)
  )
})
