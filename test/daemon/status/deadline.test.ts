import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Deadline } from '#daemon/status/deadline.ts'

for (const [outlastsServices, expected] of [
  [true, [false, false, false, true]],
  [false, [false, true, true, true]]
] as const)
  test(`only the default time limit omits the work of services: ${outlastsServices}`, (t) => {
    t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
    t.mock.method(performance, 'now', () => Date.now())
    using deadline = new Deadline(120_000, outlastsServices)
    const steps = [
      [false, 60_000],
      [true, 3_600_000],
      [false, 59_000],
      [false, 2_000]
    ] as const
    const expired = steps.map(([isWorking, ms]) => {
      deadline.setWorking(isWorking)
      t.mock.timers.tick(ms)
      return deadline.signal.aborted
    })
    assert.deepEqual(expired, expected)
  })
