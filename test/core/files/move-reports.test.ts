import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fateOfPackedFiles, isHandedOver } from '#core/files/move-reports.ts'

const report = (state: string, reason = '', again = false) => ({ state, reason, again })
const former = report('running')

for (const [target, waits, fate] of [
  [report('pending', 'fetches its files from a: 3 MiB'), true, 'undecided'],
  [report('pending', 'waits for other machines to boot'), true, 'undecided'],
  [report('booting'), true, 'undecided'],
  [report('running'), true, 'used'],
  [report('pending', 'cannot fetch its files from a: they have more than 64 MiB'), false, 'discarded'],
  [report('failed', 'for good'), false, 'discarded'],
  [report('failed', 'and starts again', true), false, 'undecided'],
  [report('refused'), false, 'discarded']
] as const)
  test(`packed files are ${fate} if their target is ${target.state} ${target.reason}`, () => {
    assert.deepEqual([isHandedOver([former, target]), fateOfPackedFiles(target, false)], [waits, fate])
  })

test('sessions wait neither for a first boot nor for the image of a target', () => {
  assert.equal(isHandedOver([report('booting')]), false)
  assert.equal(isHandedOver([former, report('pending', 'fetching the image router')]), false)
})

test('a move is open while both machines run', () => {
  assert.equal(fateOfPackedFiles(report('running'), true), 'undecided')
})
