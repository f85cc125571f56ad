import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Health, healthAfter, healthAtStart, nextAttempt, timingsOf } from '#core/status/health.ts'
import type { HealthSettings } from '#core/spec/service-words.ts'

/** Returns the changes of the state as `SECONDS STATE`, and when commands stop waiting. Checks take no time. */
function play(own: HealthSettings, passes: (seconds: number) => boolean, ofImage: HealthSettings = {}) {
  const timings = timingsOf(own, ofImage)
  const changes: string[] = []
  let releasedAt: number | undefined
  let health: Health = healthAtStart(timings, 0)
  for (let attempt = nextAttempt(health, 0); attempt.at <= 200_000;) {
    const next = healthAfter(timings, health, attempt, passes(attempt.at / 1_000), attempt.at)
    if (next.state !== health.state) changes.push(`${attempt.at / 1_000} ${next.state}`)
    if (!next.isPending) releasedAt ??= attempt.at / 1_000
    health = next
    attempt = nextAttempt(health, attempt.at, attempt)
  }
  return { changes, releasedAt }
}

const own = { test: ['check'] }

test('by default, the third failure in a row makes a service unhealthy, and one success healthy', () => {
  assert.deepEqual(play(own, (at) => at < 40 || at > 130).changes, [
    '30 healthy',
    '120 unhealthy',
    '150 healthy'
  ])
})

test('a success between failures resets their count', () => {
  assert.deepEqual(play({ ...own, interval: '10s' }, (at) => at % 30 === 0).changes, ['30 healthy'])
})

test('failures do not count in the start period, which ends with the first success', () => {
  const settings = { ...own, interval: '10s', startPeriod: '1m', retries: 1 }
  assert.deepEqual(play(settings, () => false).changes, ['60 unhealthy'])
  assert.deepEqual(play(settings, (at) => at === 15).changes, ['15 healthy', '25 unhealthy'])
})

test('a probe releases commands early, and changes no state', () => {
  const { changes, releasedAt = Infinity } = play(own, (at) => at >= 2)
  assert.deepEqual(changes, ['30 healthy'])
  assert.ok(releasedAt < 3)
})

test('the file replaces single timings of the image, and a zero replaces none', () => {
  const { changes } = play({ interval: '0s', retries: 2 }, () => false, { interval: '7s', retries: 9 })
  assert.deepEqual(changes, ['14 unhealthy'])
})
