/** Failover of entities: in time, exactly once, and with detection of planted bugs. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Bug } from '../../../sim/bugs.ts'
import { startMeasurement } from '../../../sim/measure.ts'
import { Random } from '../../../sim/random.ts'
import { lastEvents, runScenario } from '../../../sim/run.ts'
import { families } from '../../../sim/scenarios/list.ts'
import type { Violation } from '../../../sim/contract.ts'

/** Includes the first two rounds of a scenario. */
const roundsMs = 120_000

/** Runs the first two rounds of a scenario. */
function play(
  name: string,
  bugs: readonly Bug[]
): {
  readonly violation: Violation | null
  readonly figures: Map<string, readonly number[]>
  readonly events: string
} {
  const family = families.find((one) => one.name === name)
  assert.ok(family !== undefined)
  const made = family.make(family.hosts, new Random(1, 'scenario'))
  const scenario = { ...made, steps: made.steps.filter(({ atMs }) => atMs < roundsMs) }
  const measuring = startMeasurement(scenario)
  const outcome = runScenario(scenario, { seed: 1, bugs: new Set(bugs), onWorld: measuring.attach })
  measuring.add(outcome, { cpuMs: 1, realMs: 1 })
  const figures = new Map(measuring.figures().map((row) => [row.name, row.values]))
  return { violation: outcome.violation, figures, events: lastEvents(outcome.world).join('\n') }
}

for (const name of ['kill-runner', 'power-runner', 'cut-runner', 'suspend-runner', 'numb-runner']) {
  test(`fails over every entity after ten seconds and a boot: ${name}`, () => {
    const { violation, figures, events } = play(name, [])
    assert.equal(violation, null, events)
    const moved = figures.get('an entity runs elsewhere after') ?? []
    assert.ok(moved.length >= 2)
    // Ten seconds of silence, the loss of the trunk, and the boot.
    assert.ok(Math.min(...moved) > 10_000 && Math.max(...moved) < 15_000, moved.join(', '))
    assert.deepEqual(figures.get('entities that did not move'), [0])
  })
}

for (const [bug, name, invariant] of [
  ['superseded-port-stays', 'numb-runner', 'superseded-ports'],
  ['others-unheard', 'kill-runner', 'entities-up'],
  ['claims-unlisted', 'liars', 'claims-listed']
] as const) {
  test(`detects the planted bug ${bug} in ${name} by ${invariant}`, () => {
    assert.equal(play(name, [bug]).violation?.invariant, invariant)
  })
}
