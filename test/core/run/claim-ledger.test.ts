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

test('the age of a claim counts from its first decision, and begins again with the next claim', () => {
  const self = 'self' as HostId
  const ledger = new ClaimLedger(self, () => ({ runs: new Map(), violins: new Map() }))
  const listed = [{ name: 'm', hosts: [self], generation: 0, restart: 'failover' }] as never
  const view = { self, lostForMs: () => null, hasLeft: () => false, isDraining: () => false, isolated: false }
  const ageAt = (now: number, claim: number) => {
    ledger
      .entities(violin)
      .set('m', { claim, state: 'pending', reason: '', superseded: 0, supersededBy: null })
    const contact = { now, startedAt: 0, syncedAt: () => 0, isConnected: () => true }
    return ledger.claimInputs(violin, listed, new Map(), [self], view, contact)[0]?.claimedForMs
  }
  assert.deepEqual([ageAt(500, 2), ageAt(800, 2), ageAt(900, 3)], [0, 300, 0])
})
