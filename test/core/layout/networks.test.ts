import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId } from '#core/base/ids.ts'
import { attachedRules } from '#core/doors/jetway-rules.ts'
import {
  checkOfferedRoutes,
  checkSubnet,
  networkTopology,
  offeredRoutes,
  subnetOf,
  withOfferedRoutes
} from '#core/layout/networks.ts'
import { attachedEntity } from '#core/layout/attached-entity.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { withEntity } from '#core/layout/doors.ts'
import { formatOwnRoutes, parseOwnRoutes } from '#core/networks/mapped-routes.ts'
import { acceptableRoutes, besideOwnRoutes, chooseRoutes, hasDeadRouter } from '#core/networks/routers.ts'
import type { Spec } from '#core/spec/spec.ts'

const empty = (): Spec =>
  resolveTopology(
    networkTopology('home', '10.84.3.0/24', 'members'),
    { entities: new Map(), lans: new Map() },
    null,
    new Map()
  )

/** A network with these members, each with the routes that it offers. */
function networkOf(members: Readonly<Record<string, readonly string[]>>): Spec {
  return Object.entries(members).reduce((spec, [name, routes]) => {
    const entity = attachedEntity(spec, { name, driver: 'tap', lan: 'lan', host: name as HostId })
    return withEntity(spec, withOfferedRoutes(entity, routes))
  }, empty())
}

test('new networks have subnets of 10.64.0.0 to 10.254.255.0', () => {
  assert.deepEqual([0, 1, 191 * 256 - 1, 191 * 256].map(subnetOf), [
    '10.64.0.0/24',
    '10.64.1.0/24',
    '10.254.255.0/24',
    '10.64.0.0/24'
  ])
})

test('a subnet has room for two hosts', () => {
  assert.equal(checkSubnet('172.20.1.0/30'), '172.20.1.0/30')
  for (const text of ['172.20.1.0/31', '172.20.1.1/24', '172.20.1.0', 'fd00::/64'])
    assert.throws(() => checkSubnet(text), /is not a subnet/, text)
})

test('a host can offer only private networks', () => {
  assert.deepEqual(checkOfferedRoutes(['192.168.7.0/24', '10.1.2.3/32', '192.168.7.0/24']), [
    '192.168.7.0/24',
    '10.1.2.3/32'
  ])
  for (const text of [
    '8.8.8.0/24',
    '0.0.0.0/0',
    '10.0.0.0/7',
    '192.168.7.1/24',
    '192.168.7.1',
    'fd00::/8',
    'lan'
  ])
    assert.throws(() => checkOfferedRoutes([text]), /is not the subnet of a site/, text)
})

test('members take the routes of the others, also those within a wider one', () => {
  const spec = networkOf({ a: ['192.168.7.0/24'], b: [], c: ['192.168.7.128/25', '172.16.0.0/16'] })
  assert.deepEqual(spec.entities.map(offeredRoutes), [
    ['192.168.7.0/24'],
    [],
    ['192.168.7.128/25', '172.16.0.0/16']
  ])
  assert.deepEqual(acceptableRoutes(spec, 'b'), [
    { to: '192.168.7.0/24', via: '10.84.3.1' },
    { to: '192.168.7.128/25', via: '10.84.3.3' },
    { to: '172.16.0.0/16', via: '10.84.3.3' }
  ])
  assert.deepEqual(
    acceptableRoutes(spec, 'a').map(({ to }) => to),
    ['192.168.7.128/25', '172.16.0.0/16']
  )
})

test('a record cannot redirect public traffic, or that of the network itself', () => {
  const spec = networkOf({ a: ['8.8.8.0/24', '0.0.0.0/0', '10.84.0.0/16', 'default'], b: [] })
  assert.deepEqual(acceptableRoutes(spec, 'b'), [])
})

test('an attached host forwards to the networks that it offers, what it marks as an exit, and nothing else', () => {
  const rules = attachedRules({
    table: 't',
    device: 'd',
    reach: ['192.168.7.0/24'],
    subnet: '10.84.3.0/24',
    ownPorts: ['4780']
  })
  const forward = rules.filter((rule) => rule.includes(' forward ') && rule.startsWith('add rule'))
  assert.deepEqual(
    forward.map((rule) => rule.slice('add rule inet t forward '.length)),
    [
      'iifname "d" ip saddr 10.84.3.0/24 ip daddr 192.168.7.0/24 ct state != invalid accept',
      'iifname "d" meta mark 119 accept',
      'oifname "d" meta mark 119 accept',
      'iifname "d" drop',
      'oifname "d" ct state established,related accept',
      'oifname "d" drop'
    ]
  )
})

test('a mapped route has two private subnets of one size, which no other route overlaps', () => {
  const texts = ['192.168.1.0/24=10.9.0.0/24', '192.168.2.0/24']
  assert.deepEqual(parseOwnRoutes(texts).routes, ['10.9.0.0/24', '192.168.2.0/24'])
  assert.deepEqual(formatOwnRoutes(parseOwnRoutes(texts)), texts)
  assert.throws(() => parseOwnRoutes([...texts, '10.0.0.0/8']), /overlaps the route 10.0.0.0\/8/)
  assert.throws(() => parseOwnRoutes(['192.168.1.0/24=10.9.0.0/16']), /differ in size/)
  for (const other of ['', '8.8.8.0/24', '10.9.0.0/24=10.8.0.0/24', '10.9.0.0/24; flush ruleset'])
    assert.throws(() => parseOwnRoutes([`192.168.1.0/24=${other}`]), /is not the subnet of a site/)
})

test('each subnet keeps its own router while that offers it', () => {
  const kept = '192.168.7.0/24'
  const moved = '192.168.8.0/24'
  const routes = [
    { to: kept, via: 'b' },
    { to: moved, via: 'a' }
  ]
  const current = [kept, moved].map((to) => ({ to, via: 'b' }))
  assert.deepEqual(chooseRoutes([{ to: kept, via: 'a' }, ...routes], current), {
    routes,
    moves: [{ subnet: moved, from: 'b', to: 'a', reason: 'offer-ended' }]
  })
})

test('a dead router in use is a reason for probes only while another one lives', () => {
  const to = '192.168.7.0/24'
  const withDead = (...dead: string[]) =>
    hasDeadRouter(
      [{ to, via: 'a' }],
      ['a', 'b'].map((via) => ({ to, via, isDead: dead.includes(via) }))
    )
  assert.deepEqual([withDead('a'), withDead('b'), withDead('a', 'b')], [true, false, false])
})

test('local subnets and narrower routes of other networks keep their traffic', () => {
  const offers = ['10.20.0.0/16', '10.20.200.128/25', '10.20.7.0/24'].map((to) => ({ to, via: 'a' }))
  assert.deepEqual(
    besideOwnRoutes(offers, ['10.20.200.0/24', '10.20.200.1/32'], ['10.20.7.0/24', '10.0.0.0/8']),
    { usable: [offers[0]], excepted: ['10.20.200.0/24', '10.20.7.0/24'] }
  )
})
