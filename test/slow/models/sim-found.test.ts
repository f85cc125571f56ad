/** Regression tests: scenarios that violated an invariant, with their seeds. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { startMeasurement } from '../../../sim/measure.ts'
import { lastEvents, runScenario } from '../../../sim/run.ts'
import { readScenario } from '../../../sim/program/scenario-file.ts'
import type { Scenario } from '../../../sim/scenario.ts'

const found = [
  { name: 'aborted-handover', seed: 160_034 },
  { name: 'removed-while-cut-off', seed: 7_002 },
  { name: 'superseding-claim-forgotten', seed: 1 },
  { name: 'removed-hosts-exchange-old-version', seed: 809_381_049 },
  { name: 'claim-above-generation', seed: 1_080_204_696 },
  { name: 'owner-clock-ahead', seed: 30_148 },
  { name: 'conflicting-versions', seed: 1 },
  { name: 'second-witness-revoked', seed: 800_239 },
  { name: 'edge-cut-off-in-handover', seed: 900_218 },
  { name: 'takeover-below-followed-term', seed: 619_600_597 },
  { name: 'overlapping-stalls', seed: 7_000_148 },
  { name: 'restart-never-after-lost-store', seed: 1 },
  { name: 'migration-to-current-host', seed: 1 },
  { name: 'votes-before-partition', seed: 105 },
  { name: 'takeover-after-partition', seed: 181 },
  { name: 'revoked-host-continues', seed: 5_217 },
  { name: 'suspicion-at-non-watcher', seed: 8_200_979 },
  { name: 'false-claim-with-highest-number', seed: 902_401_141 },
  { name: 'false-claim-replaces-true-one', seed: 8_202_023 },
  { name: 'lost-switch-hands-over', seed: 8_202_193 },
  { name: 'displaced-host-connection', seed: 8_203_662 },
  { name: 'restart-never-after-backup', seed: 8_204_881 },
  { name: 'new-first-host', seed: 8_205_262 },
  { name: 'relayed-voters', seed: 1_601_845_813 },
  { name: 'start-after-stop', seed: 1_143 },
  { name: 'move-after-partition', seed: 1_184 },
  { name: 'equal-claim-of-revoked-host', seed: 100_952 },
  { name: 'two-records-of-one-version', seed: 101_670 },
  { name: 'relay-dies-after-change-of-path', seed: 104_651 },
  { name: 'generation-of-lost-version', seed: 101_670 },
  { name: 'start-after-giving-way', seed: 104_178 },
  { name: 'two-revoked-hosts', seed: 103_886 }
]

function read(name: string): Scenario {
  return readScenario(readFileSync(new URL(`found/${name}.json`, import.meta.url), 'utf8'), name, null)
}

for (const { name, seed } of found) {
  const scenario = read(name)
  test(`holds all invariants in ${name}: ${scenario.why}`, () => {
    const { violation, world } = runScenario(scenario, { seed })
    assert.equal(violation, null, lastEvents(world).join('\n'))
  })
}

// The beat between the stalls must echo all messages read after the first one: with an older echo the active looks deaf.
// These seeds lose that beat to both other hosts, so it has to be repeated before the second stall.
test('keeps an active that stalls twice in short succession and loses the beat in between', () => {
  const scenario = read('stalled-twice')
  for (const seed of [1, 2, 3, 5, 8, 16]) {
    const measuring = startMeasurement(scenario)
    const outcome = runScenario(scenario, { seed, onWorld: measuring.attach })
    measuring.add(outcome, { cpuMs: 1, realMs: 1 })
    assert.equal(outcome.violation, null, lastEvents(outcome.world).join('\n'))
    const changed = measuring.figures().find(({ name }) => name === 'switches that changed')
    assert.deepEqual(changed?.values, [0], `seed ${seed}`)
  }
})
