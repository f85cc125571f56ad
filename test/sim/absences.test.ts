import assert from 'node:assert/strict'
import { test } from 'node:test'
import { absenceScenario } from '../../sim/absences.ts'
import type { Step } from '../../sim/faults.ts'
import { runScenario } from '../../sim/run.ts'
import { type Scenario, scenario } from '../../sim/scenario.ts'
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

/** Runs a scenario, and returns the vSwitch of each running host at a time after its start. */
function activesAt(atMs: number, hosts: number, parts: Partial<Scenario>): (number | undefined)[] {
  let actives: (number | undefined)[] = []
  const { violation } = runScenario(scenario('off', '', hosts, { records: false, restMs: 0, ...parts }), {
    seed: 1,
    onWorld(world) {
      world.clock.at(settleMs + atMs, () => {
        const keys = world.hosts
          .filter(({ running }) => running)
          .map(({ slice }) => slice.lans.get(0)?.election.view.active)
        actives = keys.map((key) => world.hosts.find((host) => host.key === key)?.index)
      })
    }
  })
  assert.equal(violation, null)
  return actives
}

test('a resting network has a vSwitch within 30 s when its first hosts lose power', () => {
  for (const off of [3, 9]) {
    const steps = Array.from({ length: off }, (_, host): Step => ({
      atMs: 20_000,
      fault: { kind: 'power', host, forMs: 31_000 }
    }))
    const traffic = { kind: 'broadcast', everyMs: 250 } as const
    const actives = activesAt(50_000, 12, { steps, traffic, pauses: { afterMs: 6_000, forMs: 60_000 } })
    assert.ok((actives[0] ?? 0) >= off)
    assert.equal(new Set(actives).size, 1)
  }
})

test('a host that reboots finds the last host of its site, if only that one reaches the vSwitch', () => {
  const steps: Step[] = [
    { atMs: 0, fault: { kind: 'cut', from: [1, 2, 3, 4], to: [0], both: true, forMs: 61_000 } },
    { atMs: 0, fault: { kind: 'cut', from: [4], to: [5, 6, 7], both: true, forMs: 61_000 } },
    { atMs: 10_000, fault: { kind: 'power', host: 4, forMs: 1_000 } }
  ]
  assert.deepEqual(new Set(activesAt(60_000, 9, { steps })), new Set([0]))
})

test('an edge far from the vSwitch does not take over when it becomes the standby', () => {
  assert.equal(runScenario(absenceScenario(84, 60), { seed: 84 }).violation, null)
})

test('no invariant is violated while random hosts of a large vLAN are off, cut away or restarted', () => {
  assert.equal(swarm(1, 10, 14, new Set(), undefined, absenceScenario)?.outcome.violation, undefined)
})
