import assert from 'node:assert/strict'
import { test } from 'node:test'
import { evidenceOf, isHung, noSilence, type ThreadSample, withSample } from '#core/run/slice-silence.ts'

const blocked: ThreadSample = { main: 'asleep', forwarders: ['asleep'], forwarderTurns: 7, isFrozen: false }

function after(seconds: number, change: (second: number) => Partial<ThreadSample> = () => ({})) {
  let silence = noSilence
  for (let second = 0; second < seconds; second++)
    silence = withSample(silence, { ...blocked, ...change(second) })
  return silence
}

test('a slice is hung once both threads have been silent for a minute', () => {
  assert.deepEqual([isHung(after(60)), isHung(after(61))], [false, true])
})

const signsOfLife: Record<string, (second: number) => Partial<ThreadSample>> = {
  'still forwards': (second) => ({ forwarderTurns: second }),
  'is frozen': () => ({ isFrozen: true }),
  'waits for the disk': () => ({ main: 'disk' }),
  'has a forwarder that waits for a processor': () => ({ forwarders: ['asleep', 'runnable'] }),
  'is runnable once in 50 s': (second) => (second % 50 === 0 ? { main: 'runnable' } : {})
}
for (const [what, change] of Object.entries(signsOfLife))
  test(`a slice that ${what} is reported, but not replaced`, () => {
    assert.equal(isHung(after(600, change)), false)
    assert.notEqual(evidenceOf(after(600, change)), null)
  })

test('a slice whose threads are unknown is not replaced', () => {
  assert.equal(isHung(withSample(after(60), null)), false)
})

test('a main thread that works is reported later than one that is blocked', () => {
  assert.equal(evidenceOf(after(3)), 'its main thread is blocked')
  assert.equal(evidenceOf(after(29, () => ({ main: 'disk' }))), null)
  assert.equal(evidenceOf(after(30, () => ({ main: 'disk' }))), 'it waits for the disk')
})
