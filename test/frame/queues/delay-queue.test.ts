import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { DelayQueue } from '#frame/queues/delay-queue.ts'
import { frameSlotBytes, frameStoreBytes } from '#frame/queues/frame-store.ts'

/** Stores and queues a frame; returns false if there is no room. */
function push(queue: DelayQueue, dueMs: number, target: number, at: number, length: number): boolean {
  const slot = queue.frames.add(target, at, length)
  if (slot >= 0) queue.push(dueMs, slot)
  return slot >= 0
}

test('returns frames by due time, then by arrival, and none early', async () => {
  const frame = fc.record({
    due: fc.integer({ min: 0, max: 20 }),
    length: fc.integer({ min: 14, max: 3 * frameSlotBytes })
  })
  await fc.assert(
    fc.property(fc.array(frame, { maxLength: 64, size: 'max' }), (frames) => {
      const base = 3 * frameSlotBytes
      const memory = new Uint8Array(base + frameStoreBytes(192))
      const queue = new DelayQueue(memory, base, 192)
      for (const [index, { due, length }] of frames.entries()) {
        for (let at = 0; at < length; at++) memory[at] = index + (at >> 8)
        assert.ok(push(queue, due, index, 0, length))
      }
      const expected = frames
        .map(({ due, length }, index) => ({ due, length, index }))
        .toSorted((left, right) => left.due - right.due || left.index - right.index)
      for (const { due, length, index } of expected) {
        assert.equal(queue.nextDueMs, due)
        assert.equal(queue.pop(due - 0.001), -1)
        const slot = queue.pop(due)
        assert.equal(queue.frames.target(slot), index)
        assert.equal(queue.frames.length(slot), length)
        const bytes = memory.subarray(queue.frames.offset(slot), queue.frames.offset(slot) + length)
        assert.ok(bytes.every((byte, at) => byte === index + (at >> 8)))
        queue.frames.release(slot)
      }
      assert.equal(queue.nextDueMs, Infinity)
    })
  )
})

test('a full queue rejects frames until one is released', () => {
  const memory = new Uint8Array(frameSlotBytes + frameStoreBytes(2))
  const queue = new DelayQueue(memory, frameSlotBytes, 2)
  assert.ok(push(queue, 1, 0, 0, 100))
  assert.ok(push(queue, 2, 0, 0, 100))
  assert.equal(push(queue, 3, 0, 0, 100), false)
  queue.frames.release(queue.pop(1))
  assert.ok(push(queue, 3, 0, 0, 100))
  assert.equal(push(queue, 4, 0, 0, frameSlotBytes + 1), false)
  queue.frames.release(queue.pop(2))
  queue.frames.release(queue.pop(3))
  assert.ok(push(queue, 4, 0, 0, frameSlotBytes + 1))
  assert.equal(push(queue, 5, 0, 0, 1), false)
})
