import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withKeptPlaces } from '#core/files/kept-files.ts'
import { movingWith, withReset } from '#core/layout/edits.ts'
import { placeEntities } from '#core/layout/placement/placement.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { withImageVolumes } from '#core/layout/volumes.ts'
import type { Spec, TopologyEntity } from '#core/spec/spec.ts'
import { entity, host, lan, rank, topology } from '../topologies.ts'

const hosts = [host('A'), host('B'), host('C')]
const lans = [lan('l', '10.0.0.0/24')]

/** An empty name stands for an anonymous volume. */
function machine(name: string, mounts: Record<string, string>, driver = 'netns'): TopologyEntity {
  const volumes = Object.entries(mounts).map(([path, volume]) => (volume ? { path, name: volume } : { path }))
  return { ...entity(name, ['l'], { driver: driver as 'netns' }), keep: 'until-change', volumes }
}

function signed(version: number, previous: Spec | null, ...machines: TopologyEntity[]): Spec {
  const written = topology(lans, machines)
  const spec = resolveTopology(written, placeEntities(written, hosts, previous, rank), previous)
  return withKeptPlaces(spec, version, { spec: previous, runs: new Map() })
}

function mountsOf({ entities }: Spec): string[] {
  return entities.flatMap(({ volumes = [] }) =>
    volumes.map(({ path, name, since }) => `${path} ${name} ${since}`)
  )
}

test('a named volume keeps its files at another path of another machine, and an anonymous one does not', () => {
  const first = signed(1, null, machine('db', { '/data': 'rows', '/tmp/a': '' }))
  assert.deepEqual(mountsOf(first), ['/data rows 1', '/tmp/a db+1 1'])
  assert.deepEqual(
    mountsOf(signed(2, first, machine('db', { '/tmp/a': '', '/data': 'rows' }))),
    mountsOf(first)
  )
  assert.deepEqual(mountsOf(signed(2, first, machine('db', { '/tmp/b': '' }))), ['/tmp/b db+2 2'])
  assert.deepEqual(mountsOf(signed(2, first, machine('store', { '/new': 'rows' }))), ['/new rows 1'])
})

test('`reset` gives up only anonymous volumes', () => {
  const first = signed(1, null, machine('db', { '/data': 'rows', '/tmp/a': '' }))
  const reset = withKeptPlaces(withReset(first, 'db'), 2, { spec: first, runs: new Map() })
  assert.deepEqual(mountsOf(reset), ['/data rows 1', '/tmp/a db+1 2'])
})

test('a chain of volumes puts its machines on one host, and moves them together', () => {
  const machines = [
    machine('a', { '/x': 'x' }),
    machine('c', { '/y': 'y' }),
    machine('b', { '/x': 'x', '/y': 'y' }),
    machine('alone', { '/x': '' })
  ]
  const spec = signed(1, null, ...machines)
  const group = movingWith(spec, 'a')
  assert.deepEqual(group.map(({ name }) => name).toSorted(), ['a', 'b', 'c'])
  assert.equal(new Set(group.map((one) => one.hosts[0])).size, 1)
})

test('the disk of one virtual machine is refused to a second machine, and to a namespace', () => {
  const first = signed(1, null, machine('db', { '/data': 'rows' }, 'uml'))
  const message = /cannot mount the volume rows, which needs one virtual machine alone/
  const second = machine('backup', { '/data': 'rows' }, 'uml')
  assert.throws(() => signed(2, first, machine('db', { '/data': 'rows' }, 'uml'), second), { message })
  assert.throws(() => signed(2, first, machine('other', { '/data': 'rows' })), { message })
})

test('a `VOLUME` of an image gets an anonymous volume unless its path has a mount', () => {
  const written = topology(lans, [machine('db', { '/data': 'rows' })])
  const { entities } = withImageVolumes(written, new Map([['db', ['/data/', '/logs', '/proc/x']]]))
  assert.deepEqual(entities[0]?.volumes, [{ path: '/data', name: 'rows' }, { path: '/logs' }])
})
