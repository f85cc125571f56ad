import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId } from '#core/base/ids.ts'
import { withMove, withReset } from '#core/layout/edits.ts'
import { placeEntities } from '#core/layout/placement/placement.ts'
import {
  type KeptState,
  laterRunner,
  locateKeptFiles,
  strandedMachines,
  usageProblem,
  withKeptPlaces
} from '#core/files/kept-files.ts'
import type { RunsRecord } from '#core/records/record.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { entity, host, id, lan, rank, settle, topology } from '../topologies.ts'

const [a, b, c] = ['A', 'B', 'C'].map(id) as [HostId, HostId, HostId]
const none = { kind: 'none' } as const

function locate(states: readonly [HostId, KeptState | null][], expected?: HostId, left?: HostId): unknown {
  return locateKeptFiles(new Map(states), expected, (one) => one === left)
}

test('a machine gets new files only if no member can have its former ones', () => {
  assert.deepEqual(
    locate([
      [a, none],
      [b, none]
    ]),
    { kind: 'create', lostOn: null }
  )
  assert.deepEqual(
    locate(
      [
        [a, none],
        [b, null],
        [c, { kind: 'here', bytes: 1 }]
      ],
      b
    ),
    { kind: 'fetch', from: c, bytes: 1 }
  )
  assert.deepEqual(
    locate([
      [a, none],
      [b, null]
    ]),
    { kind: 'wait', hosts: [b] }
  )
  assert.deepEqual(locate([[a, { kind: 'moved', to: c }]], a), { kind: 'wait', hosts: [c] })
  assert.deepEqual(
    locate([
      [a, { kind: 'received', from: b }],
      [b, null]
    ]),
    { kind: 'wait', hosts: [b, a] }
  )
  assert.deepEqual(
    locate(
      [
        [a, none],
        [b, null]
      ],
      b,
      b
    ),
    { kind: 'create', lostOn: b }
  )
  assert.deepEqual(
    locate(
      [
        [a, none],
        [b, none]
      ],
      b
    ),
    { kind: 'create', lostOn: b }
  )
})

test('a move remembers the host with the files even without its claim, and a reset forgets it', () => {
  const wanted = topology([lan('a', '10.0.0.0/24')], [{ ...entity('x', ['a']), keep: true }])
  const runs = new Map<never, never>()
  const first = withKeptPlaces(settle(wanted, [host('A')]), 1, null)
  const moved = withKeptPlaces(withMove(first, 'x', b), 2, { spec: first, runs })
  const reset = withKeptPlaces(withReset(moved, 'x'), 3, { spec: moved, runs })
  assert.deepEqual(
    [first, moved, reset].map(({ entities: [x] }) => [x?.keptSince, x?.keptOn, x?.generation]),
    [
      [1, undefined, 0],
      [1, a, 1],
      [3, undefined, 2]
    ]
  )
})

test('a machine stays on the host with its files while that is off', () => {
  const wanted = topology([lan('a', '10.0.0.0/24')], [{ ...entity('x', ['a']), keep: true }])
  const runs = new Map<never, never>()
  const first = withKeptPlaces(settle(wanted, [host('A')]), 1, null)
  const stranded = strandedMachines(
    { ...first, entities: first.entities.map((x) => ({ ...x, keptOn: a })) },
    runs,
    { answers: () => false, isLost: () => true }
  )
  const hosts = [{ ...host('A'), available: false }, host('B')]
  const place = placeEntities(wanted, hosts, first, rank, undefined, stranded).entities.get('x')
  assert.deepEqual([place?.hosts, place?.away], [[a, b], true])
})

test('the host that runs a machine stays in its list during a move', () => {
  const spec = settle(
    topology([lan('a', '10.0.0.0/24')], [entity('x', ['a'])]),
    ['A', 'B', 'C'].map((name) => host(name))
  )
  const [first, , last = null] = spec.entities[0]?.hosts ?? []
  assert.deepEqual(withMove(spec, 'x', id('D'), last).entities[0]?.hosts, [id('D'), first, last])
})

test('a machine above a limit may run while it does not grow', () => {
  const problem = (usedMiB: number, freeMiB: number, atStartMiB: number): string =>
    usageProblem({ usedMiB, freeMiB }, atStartMiB, 100) ?? ''
  assert.equal(problem(100, 1_000, 0), '')
  assert.match(problem(101, 1_000, 0), /101 MiB, above the limit of 100 MiB/)
  assert.equal(problem(150, 10, 140), '')
  assert.match(problem(50, 10, 0), /only 10 MiB free/)
  assert.match(problem(201, 1_000, 201), /raise keptMiB/)
})

test('only one of two hosts with files finds a later run on the other', () => {
  const machine = { name: 'm', generation: 0, hosts: [a, b] } as unknown as SpecEntity
  const rivals = (rows: [HostId, number, string][], ownClaim = 1) => {
    const runs = new Map(
      rows.map(([one, claim, state]) => [
        one,
        { body: { entities: [{ name: 'm', claim, state }] } } as unknown as RunsRecord
      ])
    )
    return [a, b].map((self) => laterRunner(machine, runs, self, ownClaim)?.host)
  }
  const first: [HostId, number, string] = [a, 1, 'running']
  assert.deepEqual(rivals([first, [b, 2, 'running']]), [b, undefined])
  assert.deepEqual(rivals([[b, 1, 'running'], first]), [undefined, a], 'equal claims')
  assert.deepEqual(rivals([first, [b, 2, 'pending']]), [undefined, a], 'the target of a move')
  assert.deepEqual(rivals([first], 2), [undefined, undefined], 'a run before the files')
  assert.deepEqual(rivals([[c, 9, 'running']]), [undefined, undefined], 'a host that is not listed')
})

test('the recorded keeper counts as the last runner after it has withdrawn its claim', () => {
  const moved = { name: 'm', generation: 0, hosts: [a], keptOn: b } as unknown as SpecEntity
  assert.equal(laterRunner(moved, new Map(), a, 1)?.host, b)
  assert.equal(laterRunner(moved, new Map(), b, 1), undefined)
})
