import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { runJobs } from './job-slots.ts'

for (const [idle, expected] of [
  [0.1, 2],
  [1, 4]
] as const)
  test(`${expected} jobs run at once with ${idle} idle processors, and all of them end`, async () => {
    let running = 0
    let most = 0
    let ended = 0
    const job = async () => {
      most = Math.max(most, ++running)
      for (let turn = 0; turn < 20; turn++) await nextTurn()
      running--
      ended++
    }
    await runJobs(Array(9).fill(job), { min: 2, max: 4 }, () => nextTurn(idle))
    assert.deepEqual([most, ended], [expected, 9])
  })

test('a job that throws fails the run', async () => {
  const jobs = [() => Promise.reject(new Error('broken')), () => Promise.resolve()]
  await assert.rejects(runJobs(jobs, { min: 1, max: 1 }), /broken/)
})
