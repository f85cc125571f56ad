import assert from 'node:assert/strict'
import { test } from 'node:test'
import { problemOf } from '#core/status/problems/problem.ts'
import type { ProblemReport } from '#core/status/problems/report.ts'
import { maxAgeMs, maxWaitMs, RecentProblems } from '#daemon/recent-problems.ts'

const problems = [problemOf('host-draining', 'drain', { detail: 'drained', remedy: '' })]

test('scrapes share a list until it is too old', async () => {
  let calls = 0
  const recent = new RecentProblems(async () => ({ problems: ++calls === 1 ? problems : [], checks: [] }))
  assert.deepEqual(await Promise.all([recent.read(0), recent.read(0)]), [problems, problems])
  assert.deepEqual(await recent.read(maxAgeMs - 1), problems)
  assert.deepEqual(await recent.read(maxAgeMs), [])
  assert.equal(calls, 2)
})

test('a scrape uses the former list while the next is late, and none after a failure', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const late = Promise.withResolvers<ProblemReport>()
  let answer = Promise.resolve<ProblemReport>({ problems, checks: [] })
  const recent = new RecentProblems(() => answer)
  await recent.read(0)
  answer = late.promise
  const reading = recent.read(maxAgeMs)
  t.mock.timers.tick(maxWaitMs)
  assert.deepEqual(await reading, problems)
  late.reject(new Error('the store is closed'))
  assert.equal(await recent.read(maxAgeMs), null)
})
