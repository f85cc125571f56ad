/** Broadcast frames that a host at a distant site sends on to its neighbours. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Bug } from '../../sim/bugs.ts'
import type { Step } from '../../sim/faults.ts'
import { Random } from '../../sim/random.ts'
import { lastEvents, runScenario } from '../../sim/run.ts'
import { families } from '../../sim/scenarios/list.ts'

/** Longest time without frames after a failover of a vSwitch. */
const failoverMs = 200
const hosts = 8

/**
 * Kills hosts in turn. Returns the longest time in which frames of one living host did not reach another one while the
 * vSwitch lived.
 */
function longestGapMs(bugs: readonly Bug[]): number {
  const family = families.find(({ name }) => name === 'kill-neighbour')
  assert.ok(family !== undefined)
  const arrivedAt = new Map<string, number>()
  let longest = 0
  let changedAt = 0
  // Every host dies once, whichever is the replicator.
  const steps = Array.from({ length: hosts }, (_, turn): Step => ({
    atMs: 8_000 * turn,
    fault: { kind: 'kill', host: hosts - 1 - turn, forMs: 3_000 }
  }))
  const scenario = { ...family.make(hosts, new Random(2, 'scenario')), steps }
  const { violation, world } = runScenario(scenario, {
    seed: 2,
    bugs: new Set(bugs),
    onWorld: (one) =>
      one.subscribe((event) => {
        const { now } = one.clock
        if (event.kind === 'view' && event.view.role === 'active') changedAt = now
        if (event.kind === 'fault' && !event.began) arrivedAt.clear()
        if (event.kind !== 'frame-delivered') return
        const flow = `${event.frame.source} ${event.host}`
        const before = arrivedAt.get(flow) ?? now
        arrivedAt.set(flow, now)
        if (changedAt < before) longest = Math.max(longest, now - before)
      })
  })
  assert.equal(violation, null, lastEvents(world).join('\n'))
  return longest
}

test('the neighbours of a killed host miss frames for no longer than a failover takes', () => {
  const ms = longestGapMs([])
  assert.ok(ms <= failoverMs, `${ms} ms`)
})

test('they miss frames until the trunk is lost if the vSwitch ignores that the host is silent', () => {
  const ms = longestGapMs(['replicator-trusted'])
  assert.ok(ms > 1_000, `${ms} ms`)
})
