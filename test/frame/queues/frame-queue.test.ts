import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { FrameQueue } from '#frame/queues/frame-queue.ts'

test('returns frames of any length whole and in order', async () => {
  const step = fc.oneof(fc.integer({ min: 1, max: 300 }), fc.constant(null))
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 200, size: 'max' }), (steps) => {
      const memory = new Uint8Array(512)
      const queue = new FrameQueue(memory, 8)
      const expected: number[][] = []
      const bytes = new Uint8Array(320)
      let stamp = 0
      for (const length of steps) {
        if (length === null) {
          if (expected.length === 0) continue
          assert.deepEqual([...memory.subarray(queue.at, queue.at + queue.length)], expected.shift())
          queue.shift()
        } else {
          bytes.fill(++stamp)
          const isIn = queue.push(bytes, 10, 10 + length)
          // An empty queue takes everything.
          assert.ok(isIn || expected.length > 0)
          if (isIn) expected.push([...bytes.subarray(10, 10 + length)])
        }
        assert.equal(queue.count, expected.length)
      }
    }),
    { numRuns: 300 }
  )
})
