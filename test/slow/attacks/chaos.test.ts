/** Kills, stalls and cuts hosts in random order for three minutes. For longer runs: `scripts/run test/slow/attacks/chaos.ts`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seed } from '../../support/seed.ts'
import { chaos } from './chaos/run.ts'

/** Includes the setup of the lab, and the recovery after the last round. */
const timeout = 400_000

test(
  'after random faults all machines reach each other, and no frame was duplicated or leaked',
  { timeout },
  async (t) => {
    const result = await chaos({ seed, hosts: 4, minutes: 3, log: () => undefined })
    t.diagnostic(JSON.stringify(result))
    assert.ok(result.rounds > 0 && result.received > 1_000)
  }
)
