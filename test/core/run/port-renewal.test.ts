import assert from 'node:assert/strict'
import { test } from 'node:test'
import { renewalDelayMs } from '#core/run/port-renewal.ts'

test('a mapping of 120 s is renewed at 1/2, 3/4 and 7/8 of its lifetime, and never within 4 s', () => {
  const times: number[] = []
  for (let now = 0; now < 120_000; times.push(now / 1_000)) now += renewalDelayMs(120_000 - now)
  assert.deepEqual(times, [60, 90, 105, 112.5, 116.5, 120.5])
})

test('a long mapping is renewed after 30 minutes, and a router that granted none is asked again after 5', () => {
  assert.equal(renewalDelayMs(7_200_000), 30 * 60_000)
  assert.equal(renewalDelayMs(0), 5 * 60_000)
})
