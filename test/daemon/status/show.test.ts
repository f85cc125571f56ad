/** Where an entity is shown, and in which state, from the answers and records of its hosts. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId } from '#core/base/ids.ts'
import type { RunState } from '#core/records/format/bodies.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { RestartPolicy } from '#core/spec/words.ts'
import { entityState } from '#daemon/status/show.ts'
import type { EntityStatus } from '#slice/status.ts'
import type { HostStatus } from '#daemon/status/statuses.ts'

const A = 'A' as HostId
const B = 'B' as HostId
const C = 'C' as HostId
type Says = readonly [HostId, number, RunState]

/** An entity whose hosts are A, B and C. */
const entity = (restart: RestartPolicy = 'failover'): SpecEntity =>
  ({ name: 'x', hosts: [A, B, C], generation: 0, restart }) as unknown as SpecEntity

/** Returns a VIOLIN with these claims in the records of its hosts. */
function violin(...rows: readonly Says[]): ViolinView {
  const runs = rows.map(([host, claim, state]) => [
    host,
    { body: { entities: [{ name: 'x', claim, state, reason: '' }] } }
  ])
  return { version: 1, runs: new Map(runs as never) } as unknown as ViolinView
}

/** Returns the answer of a host that has the entity with this claim, or does not have it (0). */
function answer(claim = 0, state: EntityStatus['state'] = 'running'): HostStatus {
  const own = { name: 'x', claim, state, reason: '', again: false, superseded: null, bootMs: 1, nics: [] }
  return { holds: 1, runs: 1, trouble: '', entities: claim === 0 ? [] : [own], switches: [], digest: '' }
}

function stateOf(
  answers: readonly (readonly [HostId, HostStatus | null])[],
  known: ViolinView,
  restart: RestartPolicy = 'failover'
): readonly unknown[] {
  const { host, state, reason } = entityState(known, entity(restart), new Map(answers))
  return [host, state, reason]
}

const away = 'its host does not answer'

test('an entity is shown as unreachable if the host that claims it does not answer', () => {
  for (const restart of ['failover', 'on-failure', 'never'] as const)
    for (const host of [A, B, C]) {
      const answers = [A, B, C].map((one) => [one, one === host ? null : answer()] as const)
      assert.deepEqual(stateOf(answers, violin([host, 1, 'running']), restart), [host, 'unreachable', away])
    }
})

test('a former host does not hide the unreachable one that runs the entity now', () => {
  const known = violin([A, 1, 'stopped'], [B, 2, 'running'])
  const answers = [
    [A, answer(1, 'stopped')],
    [B, null],
    [C, answer()]
  ] as const
  assert.deepEqual(stateOf(answers, known), [B, 'unreachable', away])
})

test('a host that runs or starts an entity outranks the claim of an unreachable one', () => {
  const known = violin([A, 1, 'running'])
  for (const state of ['running', 'booting', 'pending'] as const)
    assert.deepEqual(
      stateOf(
        [
          [A, null],
          [B, answer(2, state)],
          [C, answer()]
        ],
        known
      ),
      [B, state, '']
    )
})

test('an unclaimed entity is expected on the next host if the first does not answer', () => {
  const next = 'its host does not answer; the next host will start it'
  const answers = [
    [A, null],
    [B, answer()],
    [C, answer()]
  ] as const
  assert.deepEqual(stateOf(answers, violin()), [B, 'pending', next])
  assert.deepEqual(stateOf(answers, violin(), 'never'), [A, 'unreachable', away])
})

test('a failure is final only when the next hosts have failed too, or do not answer', () => {
  const failed = [A, answer(1, 'failed')] as const
  assert.equal(stateOf([failed], violin())[1], 'pending')
  assert.equal(stateOf([failed, [B, null], [C, null]], violin())[1], 'failed')
})

test('shows the warnings of the host that runs the entity only', () => {
  const warned = (claim: number, warning: string): HostStatus => {
    const status = answer(claim)
    return { ...status, entities: status.entities.map((one) => ({ ...one, warnings: [warning] })) }
  }
  const answers = [
    [A, warned(1, 'former')],
    [B, warned(2, 'current')]
  ] as const
  assert.deepEqual(entityState(violin(), entity(), new Map(answers)).warnings, ['current'])
})

test('a host that was not asked yet is not shown as unreachable', () => {
  const known = violin([B, 1, 'running'])
  assert.deepEqual(stateOf([], known), [B, 'pending', 'its host has not answered yet'])
  assert.deepEqual(stateOf([[A, answer()]], known), [B, 'pending', 'its host has not answered yet'])
  assert.deepEqual(stateOf([], violin()), [A, 'pending', 'its host has not answered yet'])
})

test('the failed target of a move does not count while the former host applies a version', () => {
  const answers = [
    [A, answer(2, 'failed')],
    [B, { ...answer(1), runs: 0 }],
    [C, answer()]
  ] as const
  assert.equal(stateOf(answers, violin([B, 1, 'running']), 'on-failure')[1], 'pending')
})
