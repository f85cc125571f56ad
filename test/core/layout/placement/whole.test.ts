import assert from 'node:assert/strict'
import { test } from 'node:test'
import { placeEntities, type PlacementHost } from '#core/layout/placement/placement.ts'
import { onHost, placeWhole } from '#core/layout/placement/whole.ts'
import type { Spec } from '#core/spec/spec.ts'
import { parseTopology } from '#topology/parse.ts'
import { host, id, rank, settle } from '../../topologies.ts'

const parse = (text: string) =>
  parseTopology(`name: ex\nlans: { l: { subnet: 10.0.0.0/24 } }\n${text}`, {
    file: 'ex.yaml',
    readFile: assert.fail
  })
const copy = parse('hosts: { m: { lan: l, count: 3, memory: 100M } }')

/** Returns all hosts that get a part of the VIOLIN, also for failover. */
function used(
  among: string[],
  hosts: PlacementHost[],
  previous: Spec | null = null,
  wanted = copy
): string[] {
  const { entities, lans } = placeWhole(among, hosts, previous, (some) =>
    placeEntities(wanted, some, previous, rank)
  )
  const ids = [...entities.values(), ...lans.values()].flatMap((one) => one.hosts)
  return hosts.flatMap(({ name }) => (ids.includes(id(name)) ? name : []))
}

test('a copy runs whole on the chosen host with the fewest entities on which it fits', () => {
  const hosts = [host('a', { load: 6 }), host('b', { load: 3 }), host('c', { freeMemoryMiB: 250 }), host('d')]
  assert.deepEqual(used(['a', 'b', 'c'], hosts), ['b'])
  assert.deepEqual(used(['a', 'b'], hosts, settle(copy, [host('a')])), ['a'])
  const pinned = parse('hosts: { m: { lan: l }, n: { lan: l, on: d } }')
  assert.deepEqual(used(['a'], hosts, null, pinned), ['a', 'd'])
})

test('a copy that fits on no host is divided among the chosen ones only', () => {
  const hosts = [host('a', { freeMemoryMiB: 250 }), host('b', { freeMemoryMiB: 250 }), host('c')]
  assert.deepEqual(used(['a', 'b'], hosts), ['a', 'b'])
  assert.throws(() => used(['a'], hosts), {
    code: 'no-placement',
    message: /c is not among the chosen hosts/
  })
})

test('`defaults: { on: … }` pins the machines without a host of their own, and --local pins all', () => {
  const hosts = [host('a'), host('b'), host('c')]
  const hostsOf = (wanted: typeof copy): unknown => settle(wanted, hosts).entities.map((one) => one.hosts)
  const pinned = parse('defaults: { on: b }\nhosts: { m: { lan: l }, n: { lan: l, on: c } }')
  assert.deepEqual(hostsOf(pinned), [[id('b')], [id('c')]])
  assert.deepEqual(hostsOf(onHost(pinned, 'a')), [[id('a')], [id('a')]])
  const failing = parse('hosts: { m: { lan: l, restart: failover, snapshot: 1m } }')
  assert.equal(settle(onHost(failing, 'a'), hosts).entities[0]?.restart, 'on-failure')
  assert.throws(() => parse('defaults: { on: b }\nhosts: { m: { lan: l, restart: failover } }'), {
    message: /pinned to b cannot fail over/
  })
})

test('a divided copy keeps the hosts of its machines, also those for failover', () => {
  const hosts = ['a', 'b', 'c'].map((name) => host(name))
  const settled = settle(copy, hosts)
  const entities = settled.entities.map((one, index) => ({
    ...one,
    hosts: [id(index === 0 ? 'a' : 'b'), id('c')]
  }))
  assert.deepEqual(used(['a', 'b', 'c'], hosts, { ...settled, entities }), ['a', 'b', 'c'])
})
