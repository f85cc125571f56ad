/** Reduction of failing scenarios. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Bug } from '../../../sim/bugs.ts'
import type { Fault } from '../../../sim/faults.ts'
import { withoutInvalidSteps, readScenario } from '../../../sim/program/scenario-file.ts'
import { shrink } from '../../../sim/program/shrink.ts'
import { runScenario } from '../../../sim/run.ts'
import { scenario } from '../../../sim/scenario.ts'
import { swarm } from '../../../sim/swarm.ts'
import { unusedHosts, withoutHosts, withoutLans, withoutViolins } from '../../../sim/reduce-scenario.ts'

/** Seeds within which each planted bug must be detected. */
const seeds = 40

for (const [bug, hosts, from, least] of [
  ['edge-forwards', 20, 1, { hosts: 6, newcomers: 0, lans: 1, violins: 0 }],
  ['rivals-ignored', 20, 1, { hosts: 6, newcomers: 0, lans: 1, violins: 0 }],
  // Seed 3 fails only with the timing of its original number of hosts.
  ['slots-unsettled', 10, 4, { hosts: 6, newcomers: 3, lans: 0, violins: 0 }],
  ['runner-first', 10, 1, { hosts: 6, newcomers: 0, lans: 1, violins: 1 }]
] as const) {
  test(`reduces ${hosts} hosts to the few that violate the same invariant: ${bug}`, () => {
    const bugs = new Set<Bug>([bug])
    const one = swarm(from, seeds, hosts, bugs)
    assert.ok(one !== null)
    const { seed, scenario: made, outcome } = shrink(one, bugs)
    assert.equal(outcome.violation?.invariant, one.outcome.violation?.invariant)
    assert.ok(made.hosts <= least.hosts, `${made.hosts} hosts`)
    assert.ok(made.newcomers <= least.newcomers, `${made.newcomers} newcomers`)
    assert.ok(made.lans.length <= least.lans, `${made.lans.length} vLANs`)
    assert.ok(made.violins.length <= least.violins, `${made.violins.length} VIOLINs`)
    for (const index of made.steps.keys()) {
      const fewer = { ...made, steps: made.steps.toSpliced(index, 1) }
      const { violation } = runScenario(fewer, { seed, bugs })
      assert.notEqual(violation?.invariant, outcome.violation?.invariant, `step ${index} is not needed`)
    }
    const read = readScenario(JSON.stringify(made), '', null)
    assert.deepEqual(runScenario(read, { seed, bugs }).violation, outcome.violation)
    assert.equal(runScenario(read, { seed }).violation, null, 'the scenario fails without the bug')
  })
}

const world = scenario('some', '', 6, {
  newcomers: 2,
  invites: [1],
  liveness: true,
  lans: [
    { hosts: [2, 3], candidates: [2] },
    { hosts: [0, 1, 4], candidates: [1, 4] }
  ],
  violins: [
    { owner: 2, hosts: [3] },
    { owner: 5, copies: [2, 4], hosts: [0, 4], entities: { lan: 1, count: 1, bootMs: [1, 2], failures: 0 } }
  ],
  steps: stepsOf(
    { kind: 'kill', host: 2, forMs: 1 },
    { kind: 'kill', host: 'active', forMs: 1 },
    { kind: 'join', host: 7, invite: 0, via: 5 },
    { kind: 'nat', hosts: [2, 3], forMs: 1 },
    { kind: 'partition', hosts: [0, 1, 4, 5, 7], forMs: 1 },
    { kind: 'cut', from: [4, 3], to: ['runner', 2], both: true, forMs: 1 },
    { kind: 'cut', from: [4], to: [3, 6], both: true, forMs: 1 },
    { kind: 'refuse', violin: 0 },
    { kind: 'change', violin: 1, hosts: [4], by: 4 },
    { kind: 'migrate', violin: 1, entity: 0, to: 4 },
    { kind: 'handoff', to: 3 }
  )
})

function stepsOf(...faults: Fault[]): { atMs: number; fault: Fault }[] {
  return faults.map((fault, atMs) => ({ atMs, fault }))
}

test('removes the references to removed hosts and renumbers the others', () => {
  const left = withoutInvalidSteps(withoutHosts(world, new Set([2, 3, 6])))
  assert.deepEqual(left, {
    ...world,
    hosts: 4,
    newcomers: 1,
    lans: [{ hosts: [0, 1, 2], candidates: [1, 2] }],
    violins: [
      { owner: 3, copies: [2], hosts: [0, 2], entities: { lan: 0, count: 1, bootMs: [1, 2], failures: 0 } }
    ],
    steps: [
      { atMs: 1, fault: { kind: 'kill', host: 'active', forMs: 1 } },
      { atMs: 2, fault: { kind: 'join', host: 4, invite: 0, via: 3 } },
      { atMs: 5, fault: { kind: 'cut', from: [2], to: ['runner'], both: true, forMs: 1 } },
      { atMs: 8, fault: { kind: 'change', violin: 0, hosts: [2], by: 2 } },
      { atMs: 9, fault: { kind: 'migrate', violin: 0, entity: 0, to: 2 } }
    ]
  })
})

test('keeps vLANs that entities need, and removes the faults of a removed VIOLIN', () => {
  assert.equal(withoutInvalidSteps(withoutLans(world, new Set([1]))), null)
  const records = withoutInvalidSteps(withoutViolins(world, new Set([1])))
  assert.ok(records !== null)
  const kinds = records.steps.map(({ fault }) => fault.kind)
  assert.deepEqual(kinds, ['kill', 'kill', 'join', 'nat', 'partition', 'cut', 'refuse', 'handoff'])
  assert.ok(withoutInvalidSteps(withoutLans(records, new Set([1]))) !== null)
})

test('finds hosts without references, except the founder', () => {
  assert.deepEqual([...unusedHosts(world)], [])
  assert.deepEqual([...unusedHosts({ ...world, steps: [], lans: [], violins: [] })], [1, 2, 3, 4, 5, 6, 7])
  assert.deepEqual([...unusedHosts({ ...world, steps: [] })], [6, 7])
})
