import assert from 'node:assert/strict'
import { test } from 'node:test'
import { carriedFrom, withCarriedFiles, withoutFormerHosts } from '#core/files/carried-files.ts'
import type { RunState } from '#core/records/format/bodies.ts'
import type { RunsRecord } from '#core/records/record.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import { entity, host, id, lan, settle, topology } from '../topologies.ts'

const a = id('A')
const b = id('B')
const c = id('C')
const base = settle(topology([lan('l', '10.0.0.0/24')], [entity('m', ['l'], { driver: 'netns' })]), [
  host('A')
])
const specOf = (fields: Partial<SpecEntity>): Spec => ({
  ...base,
  entities: base.entities.map((one) => ({ ...one, pinned: true, ...fields }))
})
const secondGeneration = 2 ** 16 + 1

/** Returns the hosts, the generation and the source of the files after a change. `rows`: the claims, by host. */
function planned(
  before: Partial<SpecEntity>,
  after: Partial<SpecEntity>,
  rows: Record<string, readonly [number, RunState]> = { A: [1, 'running'] },
  gone: readonly string[] = []
): unknown[] {
  const former = specOf(before)
  const runs = new Map(
    Object.entries(rows).map(([name, [claim, state]]) => [
      id(name),
      { body: { entities: [{ name: 'm', claim, state }] } } as unknown as RunsRecord
    ])
  )
  const wanted = specOf({ generation: before.generation ?? 0, ...after })
  const spec = withCarriedFiles(wanted, new Map(), { former, runs, gone: new Set(gone.map(id)) })
  const [next] = spec.entities as [SpecEntity]
  return [next.hosts, next.generation, carriedFrom(former.entities[0] as SpecEntity, next, runs)]
}

test('a new `on:` lists the host that runs the machine, until the move has ended', () => {
  assert.deepEqual(planned({}, { hosts: [b] }), [[b, a], 1, a])
  assert.deepEqual(planned({}, { hosts: [b] }, {}), [[b, a], 1, a])
  const moving = { hosts: [b, a], generation: 1 }
  const fetching = { A: [1, 'running'], B: [secondGeneration, 'pending'] } as const
  assert.deepEqual(planned(moving, { hosts: [b] }, fetching), [[b, a], 1, a])
  assert.deepEqual(planned(moving, { hosts: [c] }, fetching), [[c, a, b], 2, a])
  assert.deepEqual(planned(moving, { hosts: [a] }, fetching), [[a], 1, null])
  assert.deepEqual(planned(moving, { hosts: [b] }, { B: [secondGeneration, 'running'] }), [[b], 1, null])
  assert.deepEqual(withoutFormerHosts(specOf(moving)).entities[0]?.hosts, [b])
})

test('a failed move begins again, also if it has added `keep:`', () => {
  const failed = { A: [1, 'running'], B: [secondGeneration, 'failed'] } as const
  const moving = { hosts: [b, a], generation: 1, keptSince: 2 }
  assert.deepEqual(planned(moving, { hosts: [b], keptSince: 2 }, failed), [[b, a], 2, a])
})

test('a machine without files to copy starts on its new host at once', () => {
  const direct = [[b], 0, null]
  assert.deepEqual(planned({ stopped: true }, { hosts: [b] }, {}), direct)
  assert.deepEqual(planned({}, { hosts: [b] }, { A: [1, 'failed'] }), direct)
  assert.deepEqual(planned({}, { hosts: [b] }, undefined, ['A']), direct)
  assert.deepEqual(planned({}, { hosts: [b], users: true }), direct)
  assert.deepEqual(planned({}, { hosts: [b], keptSince: 2, driver: 'uml' }), direct)
  assert.deepEqual(planned({ keptSince: 1 }, { hosts: [b], keptSince: 1 }), direct)
})

test('a machine that has failed over gets its kept files where it runs', () => {
  const free = { pinned: false, hosts: [a, b] }
  assert.deepEqual(planned(free, { ...free, keptSince: 2 }, { B: [2, 'running'] }), [[b, a], 0, b])
})
