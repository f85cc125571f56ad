import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hostUnsuitableReason } from '#core/layout/placement/placement.ts'
import {
  hasFailedChange,
  namesFullHost,
  readFailure,
  waitKind,
  withoutRetryNotice
} from '#core/status/reasons.ts'
import { host } from '../topologies.ts'

test('the sentences of released hosts and slices keep their meaning', () => {
  const kinds = {
    'waits for the other hosts of a rollback': 'held',
    'its `run:` script has not ended': 'script',
    'waits for other machines to boot': 'boot-queue',
    'fetches its files from A': 'fetching',
    'cannot fetch its files from A: timeout': 'fetch-failed',
    'looks for copies of its files': null
  }
  assert.deepEqual(Object.keys(kinds).map(waitKind), Object.values(kinds))
  assert.deepEqual(readFailure('refused: too large'), { state: 'refused', reason: 'too large' })
  assert.deepEqual(readFailure('it ended'), { state: 'failed', reason: 'it ended' })
  assert.equal(withoutRetryNotice('it ended (it is started again soon)'), 'it ended')
  const warnings = ['it restarted, because the live change to version 12 failed: no vNIC']
  assert.deepEqual([hasFailedChange(warnings, 12), hasFailedChange(warnings, 1)], [true, false])
})

test('a full host is recognised in the words of the placement', () => {
  const entity = { name: 'm', kind: 'host', driver: 'uml', image: 'tiny', memoryMiB: 64 } as const
  const hosts = [{ freeMemoryMiB: 0 }, { freeMemoryMiB: 1 }, { drivers: [] }].map((more) => host('A', more))
  assert.deepEqual(
    hosts.map((one) => namesFullHost(hostUnsuitableReason(entity, one) ?? '')),
    [true, true, false]
  )
})
