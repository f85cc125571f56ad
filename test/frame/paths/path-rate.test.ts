import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RateMeasurement, TrainReceiver } from '#frame/paths/path-rate.ts'

const datagramBytes = 1_472

/**
 * Measures a simulated path. `readEveryMs`: the receiver reads all waiting datagrams at these intervals. `loses` returns
 * whether a datagram gets lost, by its number in the train.
 */
function measure(
  bitsPerSecond: number,
  readEveryMs: number,
  loses: (index: number) => boolean = () => false
): { readonly rate: number | null; readonly sentBytes: number } {
  const measurement = new RateMeasurement()
  const receiver = new TrainReceiver()
  let nowMs = 1_000
  let sentBytes = 0
  measurement.start(nowMs)
  for (;;) {
    nowMs = measurement.deadlineMs
    const next = measurement.next(nowMs, datagramBytes)
    if (next === null || typeof next === 'number') return { rate: next, sentBytes }
    sentBytes += next.length * datagramBytes
    for (const [index, body] of next.entries()) {
      const arrivedMs = nowMs + 20 + ((index + 1) * datagramBytes * 8_000) / bitsPerSecond
      const readMs = Math.ceil(arrivedMs / readEveryMs) * readEveryMs
      const report = loses(index) ? null : receiver.receive(body, datagramBytes, readMs)
      if (report !== null) measurement.handleReport(report)
    }
  }
}

for (const mbps of [1, 10, 100, 900])
  test(`measures a path of ${mbps} Mbit/s within 15 %, with few bytes`, () => {
    const { rate, sentBytes } = measure(mbps * 1e6, 0.05)
    assert.ok(rate !== null && Math.abs(rate / (mbps * 1e6) - 1) < 0.15, `${rate}`)
    assert.ok(sentBytes < 500_000)
    // On a slow path only short trains are sent.
    if (mbps <= 10) assert.ok(sentBytes < 150_000)
  })

test('measures a path that loses datagrams, but not the last ones', () => {
  const { rate } = measure(20e6, 0.05, (index) => index % 10 === 3)
  assert.ok(rate !== null && rate > 15e6 && rate < 22e6, `${rate}`)
})

test('reports no rate if no train is answered', () => {
  assert.equal(measure(20e6, 0.05, () => true).rate, null)
})
