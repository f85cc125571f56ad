import assert from 'node:assert/strict'
import { test } from 'node:test'
import { absenceScenario } from '../../sim/absences.ts'
import type { Step } from '../../sim/faults.ts'
import { runScenario } from '../../sim/run.ts'
import { scenario } from '../../sim/scenario.ts'
import { swarm } from '../../sim/swarm.ts'
import { settleMs } from '../../sim/world.ts'

/** Cuts the power of the first hosts until the run has been measured; returns the state after `forMs`. */
function withoutFirst(off: number, hosts: number, forMs: number) {
  const steps = Array.from({ length: off }, (_, host): Step => ({
    atMs: 0,
    fault: { kind: 'power', host, forMs: forMs + 1 }
  }))
  const traffic = { kind: 'broadcast', everyMs: 250 } as const
  const pairs = new Set<string>()
  let trunks: number[] = []
  const { violation } = runScenario(
    scenario('off', '', hosts, { records: false, traffic, steps, restMs: 0 }),
    {
      seed: 1,
      onWorld(world) {
        world.subscribe((event) => {
          const isInTime = world.clock.now > settleMs + 100 && world.clock.now < settleMs + 5_000
          if (event.kind === 'frame-delivered' && isInTime) pairs.add(`${event.frame.source} ${event.host}`)
        })
        world.clock.at(settleMs + forMs, () => {
          trunks = world.hosts
            .slice(off)
            .map((host) => world.trunksOf(host).filter((trunk) => trunk.isUp(host)).length)
        })
      }
    }
  )
  assert.equal(violation, null)
  return { pairs: pairs.size, trunks }
}

test('frames pass between all other hosts within 5 s when the first ones lose power at once', () => {
  for (const [off, hosts] of [
    [3, 9],
    [20, 30],
    [58, 60]
  ] as const)
    assert.equal(
      withoutFirst(off, hosts, 5_000).pairs,
      (hosts - off) * (hosts - off - 1),
      `${off} of ${hosts}`
    )
})

test('after the search for candidates, edges have three trunks again', () => {
  assert.deepEqual(withoutFirst(8, 16, 70_000).trunks, [7, 7, 7, 3, 3, 3, 3, 3])
})

test('an edge far from the vSwitch does not take over when it becomes the standby', () => {
  assert.equal(runScenario(absenceScenario(84, 60), { seed: 84 }).violation, null)
})

test('no invariant is violated while random hosts of a large vLAN are off, cut away or restarted', () => {
  assert.equal(swarm(1, 10, 14, new Set(), undefined, absenceScenario)?.outcome.violation, undefined)
})
