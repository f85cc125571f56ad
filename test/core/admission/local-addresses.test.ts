import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findDefaultRoute, type LocalAddress, rankAddresses } from '#core/admission/local-addresses.ts'

const on = (device: string, ...cidrs: string[]): LocalAddress[] =>
  cidrs.map((cidr) => ({ device, cidr, ip: cidr.split('/')[0] as string }))
const route = (device: string, destination: string, router: string, mask: string): string =>
  [device, destination, router, '0003', 0, 0, 100, mask, 0, 0, 0].join('\t')
const table = (...routes: string[]): string => ['Iface\tDestination\tGateway ', ...routes].join('\n')

test('the default route leaves from the address in the network of its router', () => {
  const vpn = route('tun0', '00000000', '0100080A', '00000080')
  const lan = route('wlan', '0001A8C0', '00000000', '00FFFFFF')
  const addresses = [...on('tun0', '10.8.0.2/24'), ...on('wlan', '10.1.1.1/24', '192.168.1.7/24')]
  assert.deepEqual(
    findDefaultRoute(table(vpn, route('wlan', '00000000', '0101A8C0', '00000000'), lan), addresses),
    {
      gateway: '192.168.1.1',
      local: '192.168.1.7'
    }
  )
  assert.equal(findDefaultRoute(table(lan), addresses), null)
})

test('a server with a /32 has a default route, too', () => {
  const routes = table(route('eth0', '00000000', '01011FAC', '00000000'))
  assert.deepEqual(findDefaultRoute(routes, on('eth0', '44.1.2.3/32')), {
    gateway: '172.31.1.1',
    local: '44.1.2.3'
  })
})

test('public addresses come first, then the address of the default route, then those of bridges', () => {
  const addresses = [
    ...on('docker0', '172.17.0.1/16', 'fd00::1/64'),
    ...on('eth0', '2a02:44::2/64', '192.168.1.7/24'),
    ...on('eth1', '44.1.2.3/24')
  ]
  assert.deepEqual(rankAddresses(addresses, { gateway: '192.168.1.1', local: '192.168.1.7' }, ''), [
    '44.1.2.3',
    '2a02:44::2',
    '192.168.1.7',
    '172.17.0.1',
    'fd00::1'
  ])
})

test('temporary and deprecated IPv6 addresses are used only on a device without a stable one', () => {
  const row = (last: number, flags: string): string =>
    `2a02004400000000000000000000000${last} 02 40 00 ${flags}     eth0\n`
  const flags = row(1, '01') + row(2, '20') + row(3, '00')
  const addresses = on('eth0', '2a02:44::1/64', '2a02:44::2/64', '2a02:44::3/64', 'fd00::4/64')
  assert.deepEqual(rankAddresses(addresses, null, flags), ['2a02:44::3', 'fd00::4'])
  assert.deepEqual(rankAddresses(addresses.toSpliced(1, 2), null, flags), ['2a02:44::1', 'fd00::4'])
})
