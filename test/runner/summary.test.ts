import assert from 'node:assert/strict'
import { test } from 'node:test'
import { lacking } from '../support/abilities.ts'
import { summarize } from './summary.ts'

const withoutRoot = lacking('root', 'use sudo').skip
const results = (skipped: string[], failed = 0) =>
  new Map([
    ['test/a/one.test.ts', { passed: 2, failed, skipped }],
    ['test/b/two.test.ts', { passed: 1, failed: 0, skipped }]
  ])

test('the last line names the files with skipped tests, and the remedy', () => {
  assert.deepEqual(summarize(results([withoutRoot, withoutRoot]), false), {
    lines: ['3 passed, 0 failed, 4 skipped', 'skipped: what needs root (use sudo) in a/one, b/two'],
    isPassed: true
  })
})

test('in CI a missing ability fails the run, but a missing option of the kernel does not', () => {
  assert.equal(summarize(results([withoutRoot]), true).isPassed, false)
  assert.equal(summarize(results(['this kernel has no UDP-Lite']), true).isPassed, true)
})

test('a run with a failure, or without tests, fails', () => {
  const { lines, isPassed } = summarize(results([], 1), false)
  assert.deepEqual([lines[0], isPassed], ['✖ failed: test/a/one.test.ts', false])
  assert.equal(summarize(new Map(), false).isPassed, false)
})
