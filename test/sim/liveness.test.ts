import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startMeasurement } from '../../sim/measure.ts'
import { Random } from '../../sim/random.ts'
import { type Outcome, lastEvents, runScenario } from '../../sim/run.ts'
import type { Step } from '../../sim/faults.ts'
import type { WorldEvent } from '../../sim/events.ts'
import type { Scenario } from '../../sim/scenario.ts'
import type { Family } from '../../sim/scenarios/family.ts'
import { lives } from '../../sim/scenarios/liveness.ts'

function play(name: string, hosts: number, change: Partial<Scenario> = {}): Map<string, readonly number[]> {
  const family = lives.find((one) => one.name === name)
  assert.ok(family !== undefined)
  const made = { ...family.make(hosts, new Random(7, 'scenario')), ...change }
  const measuring = startMeasurement(made)
  const outcome: Outcome = runScenario(made, { seed: 7, onWorld: measuring.attach })
  assert.equal(outcome.violation, null, lastEvents(outcome.world).join('\n'))
  measuring.add(outcome, { cpuMs: 1, realMs: 1 })
  return new Map(measuring.figures().map(({ name: row, values }) => [row, values]))
}

for (const name of ['death', 'death-in-weather']) {
  for (const hosts of [10, 60]) {
    test(`detects a death on 99 % of ${hosts} hosts within 4 s, without false deaths: ${name}`, () => {
      const figures = play(name, hosts)
      const seen = figures.get('a death is seen by 99 % of hosts after') ?? []
      assert.equal(seen.length, 3)
      assert.ok(Math.max(...seen) <= 4_000, seen.join(', '))
      assert.deepEqual(figures.get('false deaths'), [0])
    })
  }
}

test('reports no false death in twenty minutes of weather, at a cost per host independent of the mesh size', () => {
  const cost = [20, 60].map((hosts) => {
    const figures = play('lives', hosts, { restMs: 20 * 60_000 })
    assert.deepEqual(figures.get('false deaths'), [0])
    return figures.get('liveness’ bytes per host')?.[0] as number
  })
  assert.ok((cost[1] as number) < 1.05 * (cost[0] as number), cost.join(', '))
})

const starvedMs = 600_000
/** Time in which the hosts notice that daemons are slow. */
const settlingMs = 30_000

type Report = Extract<WorldEvent, { kind: 'liveness' }> & { readonly atMs: number }

/** Starves the first of eleven daemons, and returns the reports of suspected and dead hosts after the settling time. */
function starve(count: number, seed: number, ...more: readonly Step[]): Report[] {
  const hosts = [...Array(count).keys()]
  const steps: Step[] = [{ atMs: 0, fault: { kind: 'starve', hosts, forMs: starvedMs } }, ...more]
  const made = { ...(lives[0] as Family).make(11, new Random(seed, 'scenario')), steps }
  const reports: Report[] = []
  const outcome = runScenario(made, {
    seed,
    onWorld(world) {
      let beganAt = Infinity
      world.subscribe((event) => {
        if (event.kind === 'fault') beganAt = Math.min(beganAt, world.clock.now)
        const atMs = world.clock.now - beganAt
        if (event.kind === 'liveness' && event.state !== 'alive' && atMs > settlingMs)
          reports.push({ ...event, atMs })
      })
    }
  })
  assert.equal(outcome.violation, null, lastEvents(outcome.world).join('\n'))
  return reports
}

for (const count of [1, 5, 11])
  test(`no host is suspected while ${count} of 11 daemons are short of processor time`, () => {
    for (const seed of [1, 2, 3]) assert.equal(starve(count, seed).length, 0, `seed ${seed}`)
  })

for (const kind of ['kill', 'power'] as const) {
  const atMs = 100_000
  const forMs = 90_000
  const detections = (count: number, host: number): Map<number, number> => {
    const reports = starve(count, 1, { atMs, fault: { kind, host, forMs } })
    const deaths = reports.filter((report) => report.state === 'dead' && report.atMs < atMs + forMs)
    assert.deepEqual(new Set(deaths.map(({ about }) => about)), new Set([host]))
    return new Map(deaths.map((report) => [report.host, report.atMs - atMs]))
  }

  test(`healthy hosts detect a death within 4 s, also that of a starved daemon: ${kind}`, () => {
    for (const host of [0, 10]) {
      const afterMs = detections(3, host)
      for (let healthy = 3; healthy < 10; healthy++)
        assert.ok((afterMs.get(healthy) ?? Infinity) <= 4_000, `${host}: ${[...afterMs].join(' ')}`)
    }
  })

  test(`hosts detect a death within a minute if all daemons are starved: ${kind}`, () => {
    const afterMs = [...detections(11, 0).values()]
    assert.equal(afterMs.length, 10)
    assert.ok(Math.max(...afterMs) <= 60_000, afterMs.join(' '))
  })
}
