import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  announcements,
  hasCapability,
  isOlderHost,
  listedVersions,
  readsFormat
} from '#core/spec/capabilities.ts'

test('a host announces all capabilities except those that it lacks', () => {
  const host = { protocols: announcements(['movedMemory']) }
  assert.deepEqual([hasCapability(host, 'keptFiles'), hasCapability(host, 'movedMemory')], [true, false])
})

test('a far later format fits into the record, beside the versions that release 0.2.0 looks for', () => {
  const host = { protocols: [{ name: 'record', versions: listedVersions(40) }] }
  assert.deepEqual(host.protocols[0]?.versions, [1, 2, 3, 4, 5, 6, 40])
  assert.deepEqual(
    [7, 40, 41].map((version) => readsFormat(host, 'record', version)),
    [true, true, false]
  )
})

test('a host is older unless it announces that all its slices are recent', () => {
  assert.equal(isOlderHost({ protocols: announcements() }), false)
  assert.equal(isOlderHost({ protocols: announcements(['livingCandidates']) }), true)
  assert.equal(isOlderHost(undefined), false)
})
