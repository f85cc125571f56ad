import assert from 'node:assert/strict'
import { test } from 'node:test'
import { maxLimitBytes, UplinkLimit } from '#slice/forwarder/trunks/uplink-limit.ts'

/** Bytes of a datagram on the wire, and of its memory in the kernel. */
const wireBytes = 1_460
const memoryBytes = 2_304
const stepMs = 0.05

/** A VIOLIN that always has frames to send. */
class Sender {
  readonly limit = new UplinkLimit()
  waiting = 0
  sent = 0
  #remaining = 0
  #turnMs = 0
  #nextMs = 0

  /** Fills its part of the queue once per millisecond, up to `lateMs` late; returns the number of new datagrams. */
  turn(nowMs: number, lateMs: number): number {
    if (nowMs < this.#nextMs) return 0
    if (nowMs > 0) this.limit.update(this.#remaining, this.waiting * memoryBytes, nowMs - this.#turnMs)
    const before = this.waiting
    while (this.waiting * memoryBytes < this.limit.bytes) this.waiting++
    this.#remaining = this.waiting * memoryBytes
    this.#turnMs = nowMs
    this.#nextMs = nowMs + 1 + lateMs
    return this.waiting - before
  }
}

/** Runs senders that share the queue of one uplink; returns the delay in the queue (ms), and their shares of the rate. */
function share(mbps: number, senders: readonly Sender[], ms: number): { delayMs: number; shares: number[] } {
  const queue: Sender[] = []
  const bytesPerMs = mbps * 125
  let credit = 0
  let delays = 0
  let turns = 0
  for (let step = 0; step * stepMs < ms; step++) {
    credit += bytesPerMs * stepMs
    for (; credit >= wireBytes && queue.length > 0; credit -= wireBytes) {
      const sender = queue.shift() as Sender
      sender.waiting--
      if (step * stepMs > ms / 2) sender.sent++
    }
    credit = Math.min(credit, wireBytes)
    for (const [index, sender] of senders.entries()) {
      // Turns of different processes are not in step: pseudo-random times up to 0.5 ms.
      const lateMs = (Math.imul(step * 2 + index, 0x9e3779b1) >>> 16) / 2 ** 17
      for (let more = sender.turn(step * stepMs, lateMs); more > 0; more--) queue.push(sender)
    }
    if (step * stepMs > ms / 2) {
      delays += (queue.length * wireBytes) / bytesPerMs
      turns++
    }
  }
  const total = senders.reduce((sum, { sent }) => sum + sent, 0)
  return { delayMs: delays / turns, shares: senders.map(({ sent }) => sent / total) }
}

test('datagrams wait in the queue of the device for some milliseconds, at any rate', () => {
  for (const [mbps, most] of [
    [5, 20],
    [20, 15],
    [100, 10],
    [500, 8]
  ] as const) {
    const { delayMs } = share(mbps, [new Sender()], 4_000)
    assert.ok(delayMs > 1 && delayMs < most, `${delayMs} ms at ${mbps} Mb/s`)
  }
})

test('VIOLINs get equal rates, whatever their limits were', () => {
  const senders = [new Sender(), new Sender()]
  ;(senders[0] as Sender).limit.bytes = maxLimitBytes
  ;(senders[1] as Sender).limit.bytes = 8_192
  const { shares } = share(200, senders, 4_000)
  assert.ok(
    shares.every((part) => part > 0.45),
    shares.join(', ')
  )
})

test('without waiting frames, the limit at most doubles', () => {
  const limit = new UplinkLimit()
  limit.bytes = 0
  for (let ms = 0; ms < 100; ms += 10) limit.update(10_000, 9_999, 10)
  const slow = limit.bytes
  limit.recover(3_600_000)
  assert.equal(limit.bytes, 2 * slow)
})
