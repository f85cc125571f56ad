import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Bug, bugs } from '../../../sim/bugs.ts'
import { startMeasurement } from '../../../sim/measure.ts'
import { Random } from '../../../sim/random.ts'
import { type Outcome, lastEvents, runScenario } from '../../../sim/run.ts'
import { families } from '../../../sim/scenarios/list.ts'
import { formatTraceEntry } from '../../../sim/trace.ts'
import { randomScenario, swarm } from '../../../sim/swarm.ts'

const hosts = 10
/** Seeds within which each planted bug must be detected. */
const seeds = 40
/** Where the search starts for bugs that few worlds show; 1 for the others. */
const firstSeeds: Partial<Record<Bug, number>> = {
  'signatures-unchecked': 37,
  'claims-unlisted': 22,
  'all-fail-over': 11
}

/** Invariants that may detect each planted bug. */
const found: Record<
  Exclude<
    Bug,
    | 'replicator-trusted'
    | 'echoes-ignored'
    | 'standby-asks-nobody'
    | 'superseded-port-stays'
    | 'nothing-passed-on'
  >,
  readonly string[]
> = {
  'rivals-ignored': ['flowing'],
  'tags-never-retired': ['one-switch', 'ended-tags', 'ended-terms', 'bounded'],
  'edge-forwards': ['no-loop'],
  'sources-unchecked': ['granted'],
  'cached-flows-stay': ['same-as-cached'],
  'copy-for-every-host': ['one-copy'],
  'lower-version-wins': ['converged', 'entities-up'],
  'slots-unsettled': ['invites'],
  'signatures-unchecked': ['no-stranger'],
  'repair-off': ['converged'],
  'claims-unlisted': ['claims-listed'],
  'others-unheard': ['entities-up'],
  'all-fail-over': ['stays'],
  'runner-first': ['moved'],
  'shut-out-stays': ['shut-out']
}

test('holds all invariants in random worlds', () => {
  const one = swarm(1, 8, hosts, new Set())
  assert.equal(one, null, one === null ? '' : lastEvents(one.outcome.world).join('\n'))
})

for (const [bug, invariants] of Object.entries(found)) {
  test(`detects a planted bug in random worlds: ${bugs[bug as Bug]}`, () => {
    const planted = new Set([bug as Bug])
    const one = swarm(firstSeeds[bug as Bug] ?? 1, seeds, hosts, planted)
    assert.ok(one !== null, 'the bug was not detected')
    assert.ok(invariants.includes(one.outcome.violation?.invariant ?? ''), one.outcome.violation?.what)
  })
}

test(`detects a planted bug with a cut path to the active: ${bugs['nothing-passed-on']}`, () => {
  const { made, seed } = scenarioOf('link-edge', 8)
  const { violation } = runScenario(made, { seed, bugs: new Set<Bug>(['nothing-passed-on']) })
  assert.equal(violation?.invariant, 'flowing')
})

test(`detects a planted bug with cut paths around the active: ${bugs['standby-asks-nobody']}`, () => {
  const { made, seed } = scenarioOf('around-switch', 10)
  const { violation } = runScenario(made, { seed, bugs: new Set<Bug>(['standby-asks-nobody']) })
  assert.equal(violation?.invariant, 'no-false-takeover')
})

test('shows a longer gap of a deaf active if elections ignore echoes', () => {
  const gapOf = (planted: readonly Bug[]): number => {
    const { made, seed } = scenarioOf('deaf-active', 6)
    const measuring = startMeasurement({ ...made, steps: made.steps.slice(0, 3) })
    const short = { ...made, steps: made.steps.slice(0, 3) }
    measuring.add(runScenario(short, { seed, bugs: new Set(planted), onWorld: measuring.attach }), {
      cpuMs: 1,
      realMs: 1
    })
    return Math.max(
      ...measuring.figures().flatMap((row) => (row.name.startsWith('longest gap') ? row.values : []))
    )
  }
  assert.ok(gapOf([]) <= 700)
  assert.ok(gapOf(['echoes-ignored']) > 1_400)
})

test('repeats the run of a seed bit for bit', () => {
  const first = traceOf(runScenario(randomScenario(3, hosts), { seed: 3 }))
  assert.equal(traceOf(runScenario(randomScenario(3, hosts), { seed: 3 })), first)
  assert.notEqual(traceOf(runScenario(randomScenario(3, hosts), { seed: 4 })), first)
})

for (const family of families) {
  test(`holds all invariants in ${family.name}: ${family.why}`, () => {
    const { made, seed } = scenarioOf(family.name, Math.min(family.hosts, 16))
    const steps = made.steps.slice(0, 12)
    const short = { ...made, steps, restMs: Math.min(made.restMs, 45_000) }
    const { violation, world } = runScenario(short, { seed })
    assert.equal(violation, null, lastEvents(world).join('\n'))
  })
}

function scenarioOf(
  name: string,
  count: number
): { made: ReturnType<(typeof families)[number]['make']>; seed: number } {
  const family = families.find((one) => one.name === name)
  assert.ok(family !== undefined)
  return { made: family.make(count, new Random(1, 'scenario')), seed: 1 }
}

function traceOf({ world }: Outcome): string {
  return `${world.clock.eventCount} ${world.trace.map(formatTraceEntry).join('\n')}`
}
