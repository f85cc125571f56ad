import assert from 'node:assert/strict'
import { test } from 'node:test'
import { announcements, announces, hasCapability, isOlderHost } from '#core/spec/capabilities.ts'

test('a host announces all capabilities except those that it lacks', () => {
  const host = { protocols: announcements(['movedMemory']) }
  assert.deepEqual([hasCapability(host, 'kvm'), hasCapability(host, 'movedMemory')], [true, false])
})

test('a format includes all below it', () => {
  const host = { protocols: [{ name: 'record', versions: [40] }] }
  assert.deepEqual(
    [7, 40, 41].map((version) => announces(host, 'record', version)),
    [true, true, false]
  )
})

test('a host is older unless it reads all record formats of the oldest peer', () => {
  assert.equal(isOlderHost({ protocols: announcements() }), false)
  assert.equal(isOlderHost({ protocols: [{ name: 'record', versions: [25] }] }), true)
  assert.equal(isOlderHost(undefined), false)
})
