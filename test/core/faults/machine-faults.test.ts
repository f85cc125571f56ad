import assert from 'node:assert/strict'
import { test } from 'node:test'
import { faultEvents } from '#core/faults/machine-faults.ts'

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
