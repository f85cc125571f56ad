import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { Codel, intervalMs, targetMs } from '#frame/queues/codel.ts'
import { FairQueue } from '#frame/queues/fair-queue.ts'
import { frameStoreBytes } from '#frame/queues/frame-store.ts'
import { offloadHeaderBytes } from '#frame/offload.ts'

/** Area for the frame that is being queued. */
const frameAt = 70_000
const slots = 64

/** A queue of UDP packets, each identified by its target. */
class Packets {
  readonly #memory = new Uint8Array(frameAt + frameStoreBytes(slots))
  readonly #view = new DataView(this.#memory.buffer)
  dropped = 0
  readonly queue: FairQueue = new FairQueue(this.#memory, this.#view, frameAt, slots, () => this.dropped++)

  push(nowMs: number, source: number, port: number, target: number, length = 1_514): void {
    const frame = offloadHeaderBytes
    this.#memory.fill(0, 0, length)
    this.#view.setUint16(frame + 12, 0x0800)
    this.#view.setUint8(frame + 14, 0x45)
    this.#view.setUint8(frame + 23, 17)
    this.#view.setUint16(frame + 34, port)
    this.queue.push(nowMs, source, target, 0, length)
  }

  /** Removes the next frame and returns its target, or -1. */
  pop(nowMs: number): number {
    const slot = this.queue.pop(nowMs)
    if (slot < 0) return -1
    const target = this.queue.frames.target(slot)
    this.queue.frames.release(slot)
    return target
  }

  popAll(nowMs: number): number[] {
    const targets: number[] = []
    for (let target = this.pop(nowMs); target >= 0; target = this.pop(nowMs)) targets.push(target)
    return targets
  }
}

test('sources share the uplink equally, whatever their number of flows', () => {
  const packets = new Packets()
  for (let port = 0; port < 20; port++) packets.push(0, 1, port, 100)
  for (let frame = 0; frame < 20; frame++) packets.push(0, 2, 7, 200)
  const first = Array.from({ length: 20 }, () => packets.pop(0))
  assert.equal(first.filter((target) => target === 100).length, 10)
})

test('a flow without waiting frames goes first, also within one source', () => {
  const packets = new Packets()
  for (let frame = 0; frame < 20; frame++) packets.push(0, 1, 80, frame)
  assert.deepEqual([packets.pop(0), packets.pop(0)], [0, 1])
  packets.push(0, 1, 22, 500, 100)
  packets.push(0, 2, 22, 600, 100)
  assert.deepEqual([packets.pop(0), packets.pop(0)], [600, 500])
  assert.equal(packets.pop(0), 2)
})

test('a full queue drops frames of its longest flow', () => {
  const packets = new Packets()
  packets.push(0, 1, 22, 1_000)
  for (let frame = 0; frame < 2 * slots; frame++) packets.push(0, 2, 80, frame)
  assert.equal(packets.dropped, 2 * slots + 1 - slots)
  const left = packets.popAll(0)
  assert.ok(left.includes(1_000))
  assert.equal(left.length, slots)
})

test('every frame leaves once, in the order of its flow, or is counted as dropped', async () => {
  const step = fc.record({
    source: fc.integer({ min: 0, max: 3 }),
    port: fc.integer({ min: 0, max: 3 }),
    length: fc.integer({ min: 60, max: 9_000 }),
    pops: fc.integer({ min: 0, max: 2 }),
    waitMs: fc.integer({ min: 0, max: 30 })
  })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 300, size: 'max' }), (steps) => {
      const packets = new Packets()
      const received: number[] = []
      let nowMs = 0
      for (const [index, { source, port, length, pops, waitMs }] of steps.entries()) {
        packets.push(nowMs, source, port, index, length)
        nowMs += waitMs
        for (let pop = 0; pop < pops; pop++) received.push(packets.pop(nowMs))
      }
      received.push(...packets.popAll(nowMs))
      const frames = received.filter((target) => target >= 0)
      assert.equal(frames.length + packets.dropped, steps.length)
      assert.equal(packets.queue.count, 0)
      const last = new Map<string, number>()
      for (const index of frames) {
        const flow = `${steps[index]?.source} ${steps[index]?.port}`
        assert.ok(index > (last.get(flow) ?? -1))
        last.set(flow, index)
      }
      // All slots are free again.
      for (let frame = 0; frame < slots; frame++) packets.push(nowMs, 0, 0, frame)
      assert.equal(packets.queue.count, slots)
    })
  )
})

test('CoDel drops frames only after a whole interval of standing delay, then more and more often', () => {
  const codel = new Codel()
  const drops: number[] = []
  for (let nowMs = 0; nowMs < 400; nowMs++) if (codel.drops(nowMs, targetMs, 10_000)) drops.push(nowMs)
  // The control law of RFC 8289: interval / sqrt(count).
  const expected = [100, 200, 271, 329, 379]
  assert.deepEqual(drops, expected)
  assert.equal(codel.drops(400, targetMs - 1, 10_000), false)
  assert.equal(codel.drops(401, targetMs, 10_000), false, 'a new interval starts')
  assert.equal(codel.drops(401 + intervalMs, targetMs, 0), false, 'one frame is no standing queue')
})
