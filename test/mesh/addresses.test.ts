import assert from 'node:assert/strict'
import { test } from 'node:test'
import { dialableAddresses, ownAddresses } from '#mesh/addresses.ts'
import { localAddresses } from '#mesh/interfaces.ts'

test('returns loopback addresses only if there are no others', () => {
  const near = '/ip4/127.0.0.1/tcp/4780'
  const far = '/ip6/2001:db8::1/tcp/4780'
  assert.deepEqual(dialableAddresses([near, far]), [far])
  assert.deepEqual(dialableAddresses([near, '/ip6/::1/tcp/4780']), [near, '/ip6/::1/tcp/4780'])
  assert.deepEqual(dialableAddresses([]), [])
})

test('names no addresses on interfaces of VIOLINs, through which others would reach this host by itself', () => {
  const one = (address: string): never => [{ address }] as never
  const interfaces = { eth0: one('192.0.2.1'), violin0: one('10.84.3.1'), vj12ab: one('169.254.0.1') }
  assert.deepEqual(
    localAddresses(interfaces).map(({ ip }) => ip),
    ['192.0.2.1']
  )
})

test('lists announced addresses first, then the listen addresses by rank, and at most 16', () => {
  const at = (ip: string): string => `/ip4/${ip}/tcp/4780`
  const bridges = Array.from({ length: 200 }, (_, i) => `10.${i}.0.1`)
  const listening = ['127.0.0.1', ...bridges, '10.255.0.1', '44.1.2.3'].map(at)
  const own = ownAddresses({ listen: [at('0.0.0.0')], announce: ['/dns/example.org/tcp/4780'] }, listening, [
    '44.1.2.3',
    ...bridges
  ])
  assert.deepEqual(own, ['/dns/example.org/tcp/4780', ...['44.1.2.3', ...bridges.slice(0, 14)].map(at)])
})
