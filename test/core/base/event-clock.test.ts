import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { EventClock } from '#core/base/event-clock.ts'
import type { WallTime } from '#core/base/ids.ts'

const wall = fc.integer({ min: 0, max: 600_000 }).map((ms) => (1_800_000_000_000 + ms) as WallTime)

test('event timestamps always increase, and exceed those received', async () => {
  await fc.assert(
    fc.property(fc.array(fc.record({ now: wall, remote: fc.option(wall) })), (steps) => {
      const clock = new EventClock()
      let last = 0
      for (const { now, remote } of steps) {
        if (remote !== null) clock.observe(remote, now)
        const stamp = clock.stamp(now)
        assert.ok(stamp > last && stamp >= now * 1_000 && Number.isSafeInteger(stamp))
        if (remote !== null) assert.ok(stamp > remote * 1_000)
        last = stamp
      }
    })
  )
})

test('ignores a received time that is far ahead', () => {
  const clock = new EventClock()
  const now = 1_800_000_000_000 as WallTime
  clock.observe((now + 3_600_000) as WallTime, now)
  assert.equal(clock.stamp(now), now * 1_000)
})
