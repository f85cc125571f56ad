import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Fault } from '../../sim/faults.ts'
import { frameBytes } from '../../sim/frame-bytes.ts'
import { runScenario } from '../../sim/run.ts'
import { type Scenario, scenario } from '../../sim/scenario.ts'
import { settleMs } from '../../sim/world.ts'

const pauses = { afterMs: settleMs + 1_000, forMs: 15_000 }
const wakeAt = pauses.afterMs + pauses.forMs

/** Plays one pause, with a fault just before its end. Then only the last host sends, to host 2. */
function play(hosts: number, fault: Fault | null, change: Partial<Scenario> = {}) {
  const steps = fault === null ? [] : [{ atMs: wakeAt - 100 - settleMs, fault }]
  const plan = { records: false, traffic: null, pauses, steps, restMs: wakeAt + 2_000, ...change }
  const result = { messagesAtRest: 0, firstArrivalMs: Infinity, lost: 0, terms: new Set<number>() }
  const { violation } = runScenario(scenario('test', 'a pause', hosts, plan), {
    seed: 1,
    onWorld: (world) => {
      const messages = (): number => world.hosts.reduce((sum, { sent }) => sum + sent.messages, 0)
      world.clock.at(wakeAt - 6_000, () => (result.messagesAtRest -= messages()))
      world.clock.at(wakeAt - 200, () => (result.messagesAtRest += messages()))
      const source = world.host(hosts - 1)
      for (let sentAt = wakeAt; sentAt < wakeAt + 2_000; sentAt += 10) {
        const frame = { id: sentAt, lan: 0, source: source.index, target: 2, sentAt, reached: [] }
        result.lost++
        world.clock.at(sentAt, () =>
          source.slice.lans.get(0)?.sendFromPort({ ...frame, bytes: frameBytes(source.index, 2) })
        )
      }
      world.subscribe((event) => {
        if (event.kind === 'view' && world.clock.now > settleMs) result.terms.add(event.view.term)
        if (event.kind !== 'frame-delivered') return
        result.lost--
        result.firstArrivalMs = Math.min(result.firstArrivalMs, world.clock.now - wakeAt)
      })
    }
  })
  assert.equal(violation, null)
  return result
}

for (const hosts of [4, 20]) {
  test(`an idle vLAN of ${hosts} hosts sends no message, and loses no frame when it wakes`, () => {
    const { messagesAtRest, lost, terms } = play(hosts, null)
    assert.deepEqual({ messagesAtRest, lost, terms: terms.size }, { messagesAtRest: 0, lost: 0, terms: 0 })
  })

  for (const kind of ['kill', 'power'] as const)
    test(`the first frame of ${hosts} idle hosts gets a new vSwitch within a second: ${kind}`, () => {
      const { firstArrivalMs } = play(hosts, { kind, host: 'active', forMs: 5_000 })
      assert.ok(firstArrivalMs > 50 && firstArrivalMs < 1_000, `${firstArrivalMs} ms`)
    })
}

test('the round trip of the first beat after a rest does not count as silence', () => {
  const { messagesAtRest, lost, terms } = play(4, null, {
    network: { delayMs: [[230]], jitterMs: 1, loss: 0 }
  })
  assert.deepEqual({ messagesAtRest, lost, terms: terms.size }, { messagesAtRest: 0, lost: 0, terms: 0 })
})
