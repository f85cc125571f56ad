import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { RunState } from '#core/records/format/bodies.ts'
import { ClaimLedger } from '#core/run/claim-ledger.ts'

const violin = 'v' as ViolinId

/** Returns whether peers must learn at once that the entities went from one list of states to another. */
function isUrgent(claim: number, before: readonly RunState[], after: readonly RunState[]): boolean {
  const ledger = new ClaimLedger('self' as HostId, () => ({ runs: new Map(), violins: new Map() }))
  const set = (states: readonly RunState[]): void => {
    for (const [at, state] of states.entries())
      ledger.entities(violin).set(`m${at}`, { claim, state, reason: '', superseded: 0, supersededBy: null })
  }
  set(before)
  ledger.markPublished(violin)
  set(after)
  return ledger.hasUnpublishedChange(violin)
}

test('first starts are published together, when none waits any longer', () => {
  assert.equal(isUrgent(1, ['booting', 'pending'], ['running', 'pending']), false)
  assert.equal(isUrgent(1, ['running', 'pending'], ['running', 'booting']), true)
})

test('a failure and the start after a takeover are published at once, even while others wait', () => {
  assert.equal(isUrgent(1, ['booting', 'pending'], ['failed', 'pending']), true)
  assert.equal(isUrgent(2, ['booting', 'pending'], ['running', 'pending']), true)
})
