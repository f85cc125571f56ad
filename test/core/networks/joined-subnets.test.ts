import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  addressRefusal,
  asJoinedLan,
  joinedSubnets,
  withJoinedAddresses
} from '#core/networks/joined-subnets.ts'
import { routesToOtherLans } from '#core/layout/networks.ts'
import type { SpecEntity, SpecLan } from '#core/spec/spec.ts'
import { specEntity } from '../topologies.ts'

const joined = ['10.70.2.0/24']
const lan = (subnet: string, ipv6: string): SpecLan => ({ name: 'lan', subnet, ipv6, hosts: [] })
const member = (...ips: string[]): SpecEntity =>
  specEntity('a', { driver: 'tap', nics: [{ name: 'eth0', lan: 'lan', ips }] })

test('a later version adds at most one unique local /64 to the joined subnets', () => {
  for (const ipv6 of ['2001:db8::/64', 'fd00::/8', '::/0'])
    assert.deepEqual(joinedSubnets(joined, lan('8.0.0.0/6', ipv6)), joined, ipv6)
  const both = joinedSubnets(joined, lan('8.0.0.0/6', 'fd00:1::/64'))
  assert.deepEqual(both, [...joined, 'fd00:1::/64'])
  assert.deepEqual(joinedSubnets(both, lan('10.70.2.0/24', 'fd00:2::/64')), both)
})

test('a membership of release 0.3.0 has the subnets of its record', () => {
  assert.deepEqual(joinedSubnets(undefined, lan('198.51.100.0/24', 'fd00::/64')), [
    '198.51.100.0/24',
    'fd00::/64'
  ])
})

test('a member gets only addresses of the joined subnets, with their prefix lengths', () => {
  const { nics } = withJoinedAddresses(member('10.70.2.2/6', '198.51.100.2/24', '2001:db8::2/64'), joined)
  assert.deepEqual(nics[0]?.ips, ['10.70.2.2/24'])
  assert.deepEqual(asJoinedLan(lan('8.0.0.0/6', '2001:db8::/64'), joined), {
    name: 'lan',
    subnet: joined[0],
    hosts: []
  })
  assert.equal(addressRefusal('home', member('10.70.2.2/6'), joined), null)
  assert.match(addressRefusal('home', member('198.51.100.2/24'), joined)?.message ?? '', /outside the subnet/)
})

test('a member can accept only private networks behind a router', () => {
  const networks = ['default', '0.0.0.0/1', '10.0.0.0/7', '198.51.100.0/24', '2000::/3', '192.168.9.0/24']
  const routes = networks.map((to) => ({ to, via: '10.70.2.3' }))
  assert.deepEqual(routesToOtherLans({ ...member('10.70.2.2/24'), routes }), routes.slice(-1))
})
