import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeReachability, type OutsideView } from '#core/run/nat.ts'

const own = ['192.168.1.4', '203.0.113.9']
const view = (member: string, udp: string | null, rest: Partial<OutsideView> = {}): OutsideView => {
  const [ip = '', port] = udp?.split(':') ?? []
  return {
    member,
    isOutside: true,
    takesUdp: true,
    udp: udp === null ? null : { ip, port: Number(port) },
    acceptsTcp: false,
    ...rest
  }
}
const udp = (...views: readonly OutsideView[]): string =>
  describeReachability(views, own, 5000, 4780)[0]?.detail ?? ''

test('tells the kind of NAT from the outside ports of one socket', () => {
  assert.match(udp(view('a', '203.0.113.9:5000'), view('b', '203.0.113.9:5000')), /^no NAT/)
  assert.match(
    udp(view('a', '198.51.100.1:6000'), view('b', '198.51.100.1:6000')),
    /one outside port for all/
  )
  assert.match(udp(view('a', '198.51.100.1:6000'), view('b', '198.51.100.1:6001')), /^symmetric NAT/)
  assert.match(udp(view('a', '198.51.100.1:6000'), view('b', null)), /second member would show/)
  assert.match(udp(view('a', null), view('b', null)), /^no datagram reaches a member/)
  const behindNat = view('c', null, { takesUdp: false })
  assert.match(udp(view('a', null), behindNat), /^no datagram reaches a member/)
  assert.match(udp(behindNat), /^not measured/)
})

test('prefers members at other sites, and says where there are none', () => {
  const near = view('a', '192.168.1.4:5000', { isOutside: false })
  assert.match(udp(near), /^no NAT.*; all connected members have private addresses/)
  assert.match(udp(near, view('b', '198.51.100.1:6000')), /^NAT at 198\.51\.100\.1; a second member/)
})

test('tells whether a member reaches the daemon, and which port to open', () => {
  const tcp = (acceptsTcp: boolean): string =>
    Object.values(describeReachability([view('a', null, { acceptsTcp })], own, 5000, 443)[1] ?? {}).join(' ')
  assert.match(tcp(true), /^inbound TCP port 443 true a can connect/)
  assert.match(tcp(false), /closed for a: .* forward TCP port 443 and UDP ports 4780/)
  assert.equal(describeReachability([], own, 5000, 4780)[0]?.ok, false)
})
