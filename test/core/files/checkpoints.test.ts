import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { withLink, withMove, withPower, withReset } from '#core/layout/edits.ts'
import {
  assertCanRollBack,
  assertCanSave,
  isCommitted,
  isUndecided,
  topologyDigest,
  withCheckpoint,
  withRollback
} from '#core/files/checkpoints.ts'
import { withKeptPlaces } from '#core/files/kept-files.ts'
import { restartCauses } from '#core/run/machine-change.ts'
import { specLimits } from '#core/spec/limits.ts'
import type { Checkpoint, Spec, SpecEntity, TopologyEntity } from '#core/spec/spec.ts'
import { entity, host, id, lan, settle, topology } from '../topologies.ts'

const runs = new Map<never, never>()

function applied(words: Partial<TopologyEntity>, before: Spec | null = null, subnet = '10.0.0.0/24'): Spec {
  const wanted = topology([lan('a', subnet)], [entity('x', ['a'], words), entity('y', ['a'])])
  return withKeptPlaces(
    settle(wanted, [host('A')], before),
    before === null ? 1 : 9,
    before && { spec: before, runs }
  )
}

const spec = applied({ keep: true })
const checkpoint: Checkpoint = {
  name: 'clean',
  id: '1-0123456789abcdef',
  at: 0,
  topology: '',
  stopped: [],
  parts: [{ host: id('A'), bytes: 1, machines: ['x'] }]
}
const saved = withCheckpoint(spec, checkpoint)
const rolledBack = withKeptPlaces(withRollback(saved, runs, checkpoint, '2-0123456789abcdef'), 3, {
  spec: saved,
  runs
})

test('the digest of a topology changes with its machines and addresses, but not with their hosts, links or power', () => {
  const digest = (one: Spec): string =>
    topologyDigest(one, (bytes) => createHash('sha256').update(bytes).digest())
  const cut = withLink(spec, { entity: 'x', nic: 'eth0', down: true })
  for (const same of [
    rolledBack,
    cut,
    withMove(spec, 'x', id('B')),
    withPower(spec, 'x', false),
    withReset(spec, 'x')
  ])
    assert.equal(digest(same), digest(spec))
  for (const other of [
    applied({}),
    applied({ keep: true, run: 'é' }),
    applied({ keep: true }, null, '10.0.1.0/24')
  ])
    assert.notEqual(digest(other), digest(spec))
})

test('a rollback restarts every machine, and expects its new files on the host of the checkpoint', () => {
  assert.deepEqual(
    rolledBack.entities.map((one, index) => [
      one.keptSince,
      one.keptOn,
      restartCauses(spec.entities[index] as SpecEntity, one).includes('rollback')
    ]),
    [
      [3, id('A'), true],
      [undefined, undefined, true]
    ]
  )
})

test('the same file changes nothing after a rollback, but new files do not come from it', () => {
  assert.deepEqual(applied({ keep: true }, rolledBack), rolledBack)
  assert.equal(withReset(rolledBack, 'x').entities[0]?.rollback, undefined)
  assert.equal(applied({}, rolledBack).entities[0]?.rollback, undefined)
})

const hosts = { nameOf: (): string => 'A', hasLeft: (): boolean => false }

test('a machine is not sent back to a host that has left', () => {
  const moved = { spec: withMove(saved, 'x', id('B')), runs }
  assert.throws(() => assertCanRollBack(moved, checkpoint, '', { ...hosts, hasLeft: () => true }), {
    remedy: /^use another checkpoint/
  })
})

test('a stopped machine that has moved must also start, because only then its files move back', () => {
  const entities = withPower(saved, 'x', false).entities.map((one) => ({ ...one, keptOn: id('B') }))
  assert.throws(() => assertCanRollBack({ spec: { ...saved, entities }, runs }, checkpoint, '', hosts), {
    remedy: 'move it back: violin migrate net/x --to A, then violin start net/x'
  })
})

test('a host needs a part until it has a later version that does not list it', () => {
  const isNeeded = (one: Spec | null, version: number): boolean =>
    isCommitted({ spec: one }, checkpoint.id) || isUndecided({ spec: one, version }, checkpoint.id)
  assert.deepEqual(
    [isNeeded(spec, 1), isNeeded(saved, 2), isNeeded(spec, 2), isNeeded(null, 1)],
    [true, true, false, false]
  )
})

test('a machine that waits because of `after:` is not saved as stopped', () => {
  const entities = withPower(spec, 'y', false).entities.map((one) =>
    one.name === 'y' ? { ...one, waitsFor: ['x'] } : one
  )
  assert.throws(() => assertCanSave({ ...spec, entities }, 'new', false), /y has not started yet/)
  assertCanSave(withPower(spec, 'y', false), 'new', false)
})

test('a checkpoint is refused without state to save, and above the limit unless it replaces one', () => {
  assert.throws(() => assertCanSave(applied({}), 'new', false), /no machine of net has files or memory/)
  const full = {
    ...spec,
    checkpoints: Array.from({ length: specLimits.checkpoints }, (_, at) => ({
      ...checkpoint,
      name: `c${at}`
    }))
  }
  assert.throws(() => assertCanSave(full, 'new', true), /already has 8 checkpoints/)
  assertCanSave(full, 'c0', true)
})
