/** Trunks make up for lost datagrams on a path that loses them at random. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { maxBlockDatagrams, maxRepairs } from '#frame/trunk/repair.ts'
import { repairsFor } from '#slice/forwarder/trunks/trunk-fec.ts'
import { randomNumbers } from '../../../core/cities.ts'
import { type Node, Nodes } from '../loopback.ts'

interface Traffic {
  readonly frameBytes: number
  /** Frames that are sent together, every 10 ms. */
  readonly framesPerTurn: number
  readonly turns: number
}

const fast: Traffic = { frameBytes: 1_400, framesPerTurn: 20, turns: 1_000 }

interface Result {
  readonly lost: number
  /** Bytes of all datagrams per byte of the frames. */
  readonly bytesPerByte: number
  readonly doubled: number
}

/** Drops a share of the datagrams with frames and repairs that a host sends, and counts their bytes. */
function loseDatagrams({ trunks: { wire } }: Node, share: number): { bytes: number } {
  const random = randomNumbers(46302)
  const sent = { bytes: 0 }
  const commit = wire.commitData.bind(wire)
  wire.commitData = (slot, length, ip, port) => {
    sent.bytes += length
    // An empty slot is not sent.
    if (random() >= share) commit(slot, length, ip, port)
  }
  return sent
}

/** Sends frames over a path with a loss; the first seconds are not counted, in which the hosts measure it. */
function sendFrames(loss: number, usesFec: boolean, { frameBytes, framesPerTurn, turns }: Traffic): Result {
  using nodes = new Nodes()
  const left = nodes.add('Left')
  const right = nodes.add('Right')
  nodes.connect(left, right, true)
  nodes.run(2_000)
  for (const [node, peer] of [
    [left, right],
    [right, left]
  ] as const)
    node.trunks.toPeer(peer.key).repairs.isWanted = usesFec
  const sent = loseDatagrams(left, loss)
  const frame = new Uint8Array(frameBytes)
  const view = new DataView(frame.buffer)
  let number = 0
  const send = (count: number): void => {
    for (let turn = 0; turn < count; turn++) {
      for (let i = 0; i < framesPerTurn; i++) {
        view.setUint32(20, number++)
        left.send(right, frame)
      }
      nodes.run(10)
    }
  }
  send(300)
  const first = number
  const before = sent.bytes
  send(turns)
  const bytes = sent.bytes - before
  nodes.run(100)
  const numbers = right.frames.map((one) => one.bytes.readUInt32BE(20)).filter((one) => one >= first)
  const count = number - first
  return {
    lost: 1 - new Set(numbers).size / count,
    bytesPerByte: bytes / (count * frameBytes),
    doubled: numbers.length - new Set(numbers).size
  }
}

test('of 5 % lost datagrams at most 0.1 % of the frames stay lost, at 30 % more bytes', () => {
  const plain = sendFrames(0.05, false, fast)
  const repaired = sendFrames(0.05, true, fast)
  assert.ok(plain.lost > 0.04, `${plain.lost}`)
  assert.ok(repaired.lost <= 0.001, `${repaired.lost}`)
  assert.equal(repaired.doubled, 0)
  assert.ok(repaired.bytesPerByte / plain.bytesPerByte <= 1.3)
})

test('single frames are repaired, too', () => {
  const { lost, doubled } = sendFrames(0.05, true, { frameBytes: 200, framesPerTurn: 1, turns: 5_000 })
  assert.ok(lost <= 0.002, `${lost}`)
  assert.equal(doubled, 0)
})

test('a path without loss gets no repairs', () => {
  const plain = sendFrames(0, false, { ...fast, turns: 100 })
  const repaired = sendFrames(0, true, { ...fast, turns: 100 })
  assert.equal(repaired.lost, 0)
  assert.ok(repaired.bytesPerByte / plain.bytesPerByte < 1.01)
})

test('the number of repairs follows the loss and the length of the block', () => {
  const repairs = (count: number, ...losses: readonly number[]): number[] =>
    losses.map((loss) => repairsFor(count, loss))
  assert.deepEqual(repairs(maxBlockDatagrams, 0, 0.001, 0.01, 0.05, 0.5), [0, 1, 3, 7, maxRepairs])
  assert.deepEqual(repairs(1, 0, 0.001, 0.01, 0.05), [0, 1, 2, 3])
})
