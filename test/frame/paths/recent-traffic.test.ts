import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RecentTraffic } from '#frame/paths/recent-traffic.ts'

/** Returns 20 s of traffic, with the number of datagrams that were lost until each second. */
function trafficWith(lostUntil: (second: number) => number): RecentTraffic {
  const traffic = new RecentTraffic()
  for (let second = 0; second <= 20; second++)
    traffic.add({
      atMs: 1_000 * second,
      received: 90 * second,
      lost: lostUntil(second),
      bytes: 125_000 * second
    })
  return traffic
}

test('reports lasting drops with the rate, until the traffic or its session ends', () => {
  const traffic = trafficWith((second) => 10 * second)
  assert.deepEqual(traffic.drops(20_000), { share: 0.1, bitsPerSecond: 1e6 })
  assert.equal(traffic.drops(30_000), null)
  traffic.add({ atMs: 21_000, received: 1, lost: 0, bytes: 3e6 })
  assert.equal(traffic.drops(21_000), null)
})

test('an outage is no lasting loss', () => {
  assert.equal(trafficWith((second) => (second < 15 ? 0 : 500)).drops(20_000), null)
})
