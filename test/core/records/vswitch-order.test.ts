import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId, Mac } from '#core/base/ids.ts'
import { attachedEntity } from '#core/layout/attached-entity.ts'
import { withEntity } from '#core/layout/doors.ts'
import { topologyOfSpec } from '#core/layout/editable-topology.ts'
import { networkLan, networkTopology } from '#core/layout/networks.ts'
import { vswitchOrder } from '#core/records/vswitch-order.ts'
import { localPart } from '#core/run/reconcile.ts'
import { announcements, type HostCapability } from '#core/spec/capabilities.ts'
import type { Spec } from '#core/spec/spec.ts'
import { host, settle, specEntity } from '../topologies.ts'

/** The name of a host describes it: `last` is a last choice, `old` runs 0.6.0, and `pub` has a public IPv4 address. */
const members = {
  get(host: HostId) {
    const lacking: HostCapability[] = host.includes('last') ? [] : ['lastChoice']
    if (host.includes('old')) lacking.push('thisRelease')
    const ipv4 = host.includes('pub') ? '203.0.113.1' : '192.168.1.2'
    const addresses = ['/ip6/2001:db8::1/tcp/4780', `/ip4/${ipv4}/tcp/4780`]
    return host === 'expired' ? undefined : { body: { protocols: announcements(lacking), addresses } }
  }
}

function networkOf(names: string): Spec {
  const hosts = names.split(' ') as HostId[]
  const nics = [{ name: 'eth0', lan: 'lan', ips: [] }]
  const entities = hosts.map((host) => specEntity(host, { driver: 'tap', hosts: [host], nics }))
  return { name: 'home', admit: 'members', lans: [{ name: 'lan', subnet: '10.0.0.0/24', hosts }], entities }
}

const orderOf = (spec: Spec): string | undefined => vswitchOrder(spec, members)?.hosts.join(' ')

test('last choices follow the other hosts, but a public one only follows public ones', () => {
  for (const [record, expected] of [
    ['last1 a last2 b last3', 'a b last1 last2 last3'],
    ['last expired a', 'expired a last'],
    ['publast a b', 'publast a b'],
    ['a publast b', 'a publast b'],
    ['publast last pub a', 'pub publast a last']
  ] as const)
    assert.equal(orderOf(networkOf(record)), expected)
})

test('the order of the record stays with `vswitch:`, beside release 0.6.0, and in other VIOLINs', () => {
  const spec = networkOf('last a b')
  const { admit: _, ...violin } = spec
  const listed = spec.lans.map((lan) => ({ ...lan, hosts: lan.hosts.slice(0, 2) }))
  const access = { vswitch: ['last', 'a'] } as unknown as NonNullable<Spec['access']>
  for (const one of [{ ...spec, access }, { ...spec, lans: listed }, networkOf('last a old'), violin])
    assert.equal(orderOf(one), undefined)
})

test('a last choice of a large network is no candidate, and keeps trunks only to the candidates', () => {
  const spec = networkOf('last a b c d e f g h')
  const macOf = (): Mac => '02:00:00:00:00:01' as Mac
  const order = vswitchOrder(spec, members)
  const part = localPart('last' as HostId, { version: 1, hash: '' }, spec, new Map(), macOf, order)
  assert.deepEqual(part?.peers, ['a', 'b', 'c'])
  assert.deepEqual(part.lans[0]?.lastChoices, ['last'])
})

test('a `vswitch:` that lists every member keeps its order, until the file omits it', () => {
  const hosts = ['last', 'a', 'b'].map((name) => host(name))
  const ids = hosts.map(({ id }) => id)
  const empty = settle(networkTopology('home', '10.0.0.0/24', 'members'), hosts)
  const joined = hosts.reduce(
    (spec, { id, name }) =>
      withEntity(spec, attachedEntity(spec, { name, host: id, by: id, lan: networkLan })),
    empty
  )
  const up = (previous: Spec, vswitch: readonly string[]): Spec => {
    const topology = topologyOfSpec(previous)
    return settle({ ...topology, lans: topology.lans.map((lan) => ({ ...lan, vswitch })) }, hosts, previous)
  }
  const written = up(joined, ['last', 'a', 'b'])
  assert.deepEqual(written.lans[0]?.hosts, ids)
  assert.equal(orderOf(written), undefined)
  assert.deepEqual(topologyOfSpec(written).lans[0]?.vswitch, ids)
  assert.deepEqual(vswitchOrder(up(written, []), members)?.hosts, [...ids.slice(1), ids[0]])
})
