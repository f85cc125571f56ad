import assert from 'node:assert/strict'
import { test } from 'node:test'
import { handInDoubt, maxRunAgeMs, outdatedBy } from '#core/class/outdated.ts'
import { progressOf } from '#core/class/progress.ts'
import type { Result } from '#core/class/results.ts'

function resultOf(kind: Result['kind'], points: number): Result {
  const report = { violin: '', passed: false, points, maxPoints: 4, results: [] }
  return { kind, number: 1, atMs: 100, version: 1, note: '', report }
}

test('an update, a later start and a restart outdate a result', () => {
  const run = resultOf('check', 4)
  assert.equal(outdatedBy(run, { version: 1 }, 0), null)
  assert.equal(outdatedBy(run, { version: 2 }, 0), 'update')
  assert.equal(outdatedBy(run, { version: 1, startedMs: 101 }, 0), 'restart')
  assert.equal(outdatedBy(run, { version: 1, startedMs: 99 }, 101), 'restart')
})

test('a hand-in is doubtful after a worse, outdated or old run', () => {
  const handIn = resultOf('hand-in', 3)
  const watch = { sinceMs: 0, nowMs: 200 }
  assert.equal(handInDoubt([handIn, resultOf('check', 3)], null, watch), null)
  assert.equal(handInDoubt([handIn, resultOf('check', 2)], null, watch), 'worse')
  assert.equal(handInDoubt([resultOf('check', 4)], 'update', watch), 'update')
  assert.equal(handInDoubt([handIn], null, { ...watch, sinceMs: 101 }), 'old')
  assert.equal(handInDoubt([handIn], null, { ...watch, nowMs: 101 + maxRunAgeMs }), 'old')
  assert.equal(handInDoubt([resultOf('check', 0)], null, { ...watch, sinceMs: 101 }), null)
})

test('the progress counts no outdated run, and has the columns of one version', () => {
  const run = (version: number, name: string) => ({
    version,
    passed: true,
    results: [{ name, status: 'passed' as const }]
  })
  const runs = [
    { last: run(1, 'old'), outdated: null },
    { last: run(2, 'new'), outdated: null },
    { last: run(2, 'new'), outdated: 'restart' as const },
    { last: null, outdated: null }
  ]
  assert.deepEqual(progressOf(runs), {
    passing: 2,
    outdated: 1,
    version: 2,
    columns: [{ name: 'new', passing: 1 }]
  })
})
