import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fateOfPackedFiles, isHandedOver } from '#core/run/move-reports.ts'

const report = (claim: number, state: string, reason = '', again = false) => ({ claim, state, reason, again })
const former = report(1, 'running')

for (const [target, waits, fate] of [
  [report(2, 'pending', 'fetches its files from a: 3 MiB'), true, 'undecided'],
  [report(2, 'booting'), true, 'undecided'],
  [report(2, 'running'), false, 'used'],
  [report(2, 'pending', 'cannot fetch its files from a: they have more than 64 MiB'), false, 'discarded'],
  [report(2, 'failed', 'for good'), false, 'discarded'],
  [report(2, 'failed', 'and starts again', true), false, 'undecided'],
  [report(0, 'booting', 'under an earlier claim'), false, 'discarded']
] as const)
  test(`packed files are ${fate} if their target is ${target.state} ${target.reason}`, () => {
    assert.deepEqual([isHandedOver([former, target]), fateOfPackedFiles(1, target)], [waits, fate])
  })

test('sessions wait neither for a first boot nor for the image of a target', () => {
  assert.equal(isHandedOver([report(2, 'booting')]), false)
  assert.equal(isHandedOver([former, report(2, 'pending', 'fetching the image router')]), false)
})
