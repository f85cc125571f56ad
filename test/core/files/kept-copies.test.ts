import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  failoverGroups,
  isCopyDue,
  isSuperseded,
  type KeptCopy,
  newestKeptCopy
} from '#core/files/kept-copies.ts'
import { keptOf } from '#core/files/kept-files.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import { id, specEntity } from '../topologies.ts'

function machine(name: string, volumes: readonly string[], snapshotSeconds = 60): SpecEntity {
  const mounts = volumes.map(
    (volume) => ({ path: `/${volume}`, name: volume, format: 'folder', since: 1 }) as const
  )
  return specEntity(name, { keptSince: 1, snapshotSeconds, volumes: mounts })
}

function copyOf(machines: readonly SpecEntity[], more: Partial<KeptCopy> = {}): KeptCopy {
  const files = machines.flatMap(keptOf).map(({ key, since }) => ({ key, since, bytes: 1, packedBytes: 1 }))
  return { id: '', host: id('A'), version: 1, claim: 1, at: 0, files, ...more }
}

const db = machine('db', ['rows'])
const web = machine('web', ['rows', 'pages'], 10)
const mail = machine('mail', ['letters'])

test('volumes connect the machines that fail over together', () => {
  const entities = [db, mail, web, machine('cache', ['pages']), specEntity('plain', { snapshotSeconds: 10 })]
  assert.deepEqual(
    failoverGroups({ entities } as unknown as Spec).map((group) => group.map(({ name }) => name).toSorted()),
    [['cache', 'db', 'web'], ['mail']]
  )
})

test('a copy of a later run is newer, whatever the clock of its host says', () => {
  const [early, late, afterFailover] = [{ at: 5 }, { at: 9 }, { at: 1, claim: 2 }].map((one) =>
    copyOf([db], one)
  )
  assert.equal(newestKeptCopy([early, late] as KeptCopy[]), late)
  assert.equal(newestKeptCopy([late, afterFailover] as KeptCopy[]), afterFailover)
})

test('a group is copied at its shortest interval, and at once if it has new files', () => {
  const files = [db, web].flatMap(keptOf)
  assert.equal(isCopyDue([db, web], files, copyOf([db, web]), 9_999), false)
  assert.equal(isCopyDue([db, web], files, copyOf([db, web]), 10_000), true)
  assert.equal(isCopyDue([db, web], files, copyOf([db]), 1), true)
})

test('a copy stays until a later one has all of its needed files', () => {
  const needed = [db, web].flatMap(keptOf)
  assert.equal(isSuperseded(copyOf([db, web]), needed, copyOf([db])), false)
  assert.equal(isSuperseded(copyOf([db, mail]), needed, copyOf([db])), true)
  assert.equal(isSuperseded(copyOf([mail]), needed), true)
})
