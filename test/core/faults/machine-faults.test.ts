import assert from 'node:assert/strict'
import { test } from 'node:test'
import { faultEvents, needsBoot } from '#core/faults/machine-faults.ts'

test('only a fault that changes is an event', () => {
  const texts = (...change: Parameters<typeof faultEvents>) =>
    faultEvents(...change).map(({ kind, text }) => `${kind}: ${text}`)
  const both = { program: 'paused', clockOffsetS: 60 } as const
  assert.deepEqual(texts('a', both, both), [])
  assert.deepEqual(texts('a', both, { ...both, program: 'killed' }), [
    'fault-started: the program of a is killed'
  ])
  assert.deepEqual(texts('a', both, { clockOffsetS: -1 }), [
    'fault-started: the clock of a is 1s behind',
    'fault-ended: the program of a is no longer paused'
  ])
})

test('a machine boots again when the I/O errors of its disk end', () => {
  assert.ok(needsBoot('failing', undefined, false) && needsBoot('failing', 'full', false))
  assert.ok(!needsBoot('full', undefined, false) && !needsBoot('failing', 'failing', false))
  assert.ok(needsBoot('full', 'slow', true) && !needsBoot('failing', 'full', true))
  assert.ok(!needsBoot('stalled', undefined, true) && !needsBoot(undefined, 'full', true))
})
