import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type LocalEntity,
  buildClaimInputs,
  restoreFormerClaims,
  type PeerContact
} from '#core/run/claim-inputs.ts'
import type { HostView, PeerClaim } from '#core/run/claims.ts'
import { hostLossTimeoutMs } from '#core/run/claims.ts'
import type { HostId } from '#core/base/ids.ts'
import { specEntity } from '../topologies.ts'

const self = 'self' as HostId
const other = 'other' as HostId
const third = 'third' as HostId
/** Returns the first claim of a generation; generations are 2¹⁶ apart. */
const claimIn = (generation: number): number => generation * 0x1_0000 + 1
const view: HostView = {
  self,
  lostForMs: () => null,
  hasLeft: (host) => host === third,
  isDraining: () => false,
  isolated: false
}
const entity = { ...specEntity('a'), hosts: [self, other], generation: 2 }

function inputFor(
  held: LocalEntity | null,
  seen: Partial<PeerContact> = {}
): ReturnType<typeof buildClaimInputs>[number] {
  const all = { now: 100_000, startedAt: 90_000, syncedAt: () => null, isConnected: () => true, ...seen }
  const [question] = buildClaimInputs(
    [entity],
    new Map(),
    new Map(held === null ? [] : [['a', held]]),
    [self, other, third],
    view,
    all
  )
  assert.ok(question !== undefined)
  return question
}

test('a failure counts only in its generation; an entity of an earlier one keeps running', () => {
  const held = (claim: number, state: LocalEntity['state']): LocalEntity => ({
    claim,
    state,
    superseded: 0,
    supersededBy: null
  })
  assert.equal(inputFor(held(claimIn(1), 'failed')).local, null)
  assert.equal(inputFor(held(claimIn(1), 'refused')).local, null)
  assert.equal(inputFor(held(claimIn(2), 'failed')).local?.state, 'failed')
  assert.equal(inputFor(held(claimIn(1), 'running')).local?.state, 'running')
})

test('waits for the records of connected hosts, and for others until the host loss timeout', () => {
  assert.equal(inputFor(null).isCaughtUp, false)
  assert.equal(inputFor(null, { syncedAt: (host) => (host === other ? 95_000 : null) }).isCaughtUp, true)
  assert.equal(inputFor(null, { syncedAt: (host) => (host === third ? 95_000 : null) }).isCaughtUp, false)
  assert.equal(
    inputFor(null, { isConnected: () => false, startedAt: 100_000 - hostLossTimeoutMs }).isCaughtUp,
    true
  )
  assert.equal(
    inputFor(null, { isConnected: () => false, startedAt: 100_001 - hostLossTimeoutMs }).isCaughtUp,
    false
  )
})

test('only an exchange after the ports were closed counts as news of the other host', () => {
  const held: LocalEntity = {
    claim: claimIn(2),
    state: 'running',
    superseded: claimIn(2) + 1,
    supersededBy: { by: other, at: 96_000 }
  }
  assert.equal(inputFor(held).syncedSinceSuperseded, false)
  assert.equal(inputFor(held, { syncedAt: () => 96_000 }).syncedSinceSuperseded, false)
  const question = inputFor(held, { syncedAt: () => 96_001 })
  assert.deepEqual([question.syncedSinceSuperseded, question.supersededForMs], [true, 4_000])
})

test('restores the claims of an earlier run only for entities that may start here again', () => {
  const remember = (
    restart: 'on-failure' | 'failover',
    claim: number,
    held: ReadonlyMap<string, LocalEntity>
  ): readonly [ReadonlyMap<HostId, PeerClaim> | undefined, number] => {
    const former = new Map([['a', claim]])
    const rows = new Map<string, Map<HostId, PeerClaim>>()
    restoreFormerClaims(rows, former, [{ ...entity, restart }], held, self)
    return [rows.get('a'), former.size]
  }
  const restored = new Map([[self, { claim: claimIn(2), state: 'stopped' }]])
  assert.deepEqual(remember('on-failure', claimIn(2), new Map()), [restored, 1])
  assert.deepEqual(remember('on-failure', claimIn(1), new Map()), [undefined, 0])
  assert.deepEqual(remember('failover', claimIn(2), new Map()), [undefined, 0])
  const again: LocalEntity = { claim: claimIn(2) + 1, state: 'booting', superseded: 0, supersededBy: null }
  assert.deepEqual(remember('on-failure', claimIn(2), new Map([['a', again]])), [undefined, 0])
})
