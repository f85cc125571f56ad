/** The frames with which a member could try to get around the access rules. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Access } from '#core/spec/access/words.ts'
import { flowIdleMs } from '#frame/filter/connections.ts'
import { fragmentTimeoutMs } from '#frame/filter/filter.ts'
import { maxExtensionHeaders } from '#frame/filter/headers.ts'
import {
  addressBytes,
  addressOf,
  broadcast,
  bytesOf,
  ethernet,
  FilteredLan,
  icmp,
  ip,
  macOf,
  type Name,
  tcp,
  tcpFlags,
  udp
} from './frames.ts'

const a = addressOf('a')
const b = addressOf('b')
const a6 = addressOf('a', true)
const b6 = addressOf('b', true)
const web: Access = { rules: [{ from: ['a'], to: ['b', 'internet'], ports: ['80', '53/udp'] }] }
const open: Access = { rules: [{ from: ['members'], to: ['members'] }] }
const syn = (port: number): Buffer => tcp(40_000, port, tcpFlags.syn)

test('ARP passes without a rule, but only with the address and the MAC of its sender', () => {
  const lan = new FilteredLan({})
  const arp = (from: Name, address: string, mac = macOf(from)): string => {
    const packet = Buffer.concat(
      [Buffer.from('0001080006040002', 'hex'), bytesOf(mac, 6), addressBytes(address)],
      28
    )
    return lan.passFrame('b', ethernet(macOf(from), broadcast, packet, 0x0806))
  }
  assert.deepEqual([arp('a', a), arp('a', '0.0.0.0')], ['pass', 'pass'])
  const forged = [
    arp('a', addressOf('exit')),
    arp('router', a),
    arp('router', '192.168.7.9'),
    arp('a', a, macOf('exit'))
  ]
  assert.deepEqual(new Set(forged), new Set(['forged']))
})

test('neighbour discovery is bound like ARP, also behind extension headers', () => {
  const lan = new FilteredLan({})
  const discovery = (type: number, source: string, target: string, mac: Name = 'a', options = {}): string => {
    const message = icmp(type, 0, addressBytes(target), Buffer.of(type - 134, 1), bytesOf(macOf(mac), 6))
    return lan.pass('a', 'b', ip(source, b6, 58, message, options))
  }
  const other = addressOf('exit', true)
  assert.deepEqual(
    [discovery(135, a6, b6), discovery(135, 'fe80::1', b6), discovery(136, a6, a6)],
    ['pass', 'pass', 'pass']
  )
  const forged = [
    discovery(135, other, b6),
    discovery(136, a6, other),
    discovery(136, 'fe80::1', other, 'a', { extensions: [60] }),
    discovery(136, a6, a6, 'exit')
  ]
  assert.deepEqual(new Set(forged), new Set(['forged']))
  assert.equal(discovery(136, a6, a6, 'a', { fragment: { id: 1, offset: 0, hasMore: true } }), 'unsupported')
})

test('frames that rules cannot describe are dropped, even if the rules allow everything', () => {
  const lan = new FilteredLan(open)
  const packet = ip(a, b, 6, syn(80))
  const tagged = (type: number): Buffer =>
    ethernet(macOf('a'), macOf('b'), Buffer.concat([Buffer.from('00000800', 'hex'), packet]), type)
  const first = { fragment: { id: 1, offset: 0, hasMore: true } }
  assert.equal(lan.pass('a', 'b', ip(a, b, 6, Buffer.concat([syn(80)], 24), first)), 'pass')
  const packets = {
    'IPv4 options': Buffer.concat([Buffer.of(0x46), packet.subarray(1)]),
    'a routing header': ip(a6, b6, 6, syn(80), { extensions: [43] }),
    'too many headers': ip(a6, b6, 6, syn(80), {
      extensions: Array<number>(maxExtensionHeaders + 1).fill(60)
    }),
    'a mapped address': ip('::1', b6, 6, syn(80)).fill(
      Buffer.concat([bytesOf(0xffff, 12), addressBytes(a)]),
      8,
      24
    ),
    'a link-local source': ip('fe80::1', b6, 6, syn(80)),
    'a tiny first fragment': ip(a, b, 6, syn(80).subarray(0, 8), first),
    'a fragment over the flags': ip(a, b, 6, syn(80), { fragment: { id: 1, offset: 8, hasMore: false } }),
    'a fragment in a fragment': ip(a6, b6, 6, syn(80), { ...first, extensions: [44] }),
    'a router advertisement': ip(a6, b6, 58, icmp(134, 0)),
    'a redirect': ip(a, b, 1, icmp(5, 0))
  }
  for (const [what, one] of Object.entries(packets))
    assert.equal(lan.pass('a', 'b', one), 'unsupported', what)
  for (const type of [0x8100, 0x88a8]) assert.equal(lan.passFrame('b', tagged(type)), 'unsupported')
})

test('later fragments pass only from the sender of the first, and not for long', () => {
  const lan = new FilteredLan(web)
  const part = (offset: number): Buffer =>
    ip(a, b, 17, udp(1, 53), { fragment: { id: 9, offset, hasMore: true } })
  assert.deepEqual([lan.pass('a', 'b', part(8)), lan.pass('a', 'b', part(0))], ['unsupported', 'pass'])
  assert.deepEqual([lan.pass('exit', 'b', part(8)), lan.pass('a', 'b', part(8))], ['unsupported', 'pass'])
  lan.nowMs += fragmentTimeoutMs
  assert.equal(lan.pass('a', 'b', part(16)), 'unsupported')
})

test('offload cannot place a checksum on an address or a port, or segment at another header', () => {
  const lan = new FilteredLan(web)
  const offload = (segmentation: number, start: number, field: number): Buffer =>
    Buffer.of(1, segmentation, 0, 0, 100, 0, start, 0, field, 0, 0, 0)
  const long = (port: number): Buffer => Buffer.concat([syn(port), syn(22)], 1_000)
  assert.equal(lan.pass('a', 'b', ip(a, b, 6, long(80)), offload(0, 34, 16)), 'pass')
  assert.equal(lan.pass('a', 'b', ip(a, b, 6, long(80)), offload(1, 34, 16)), 'pass')
  assert.equal(lan.pass('a', 'b', ip(a, b, 6, long(22)), offload(1, 34, 16)), 'denied')
  assert.equal(lan.pass('a', 'b', ip(a, b, 6, long(80)), offload(0, 34, 2)), 'unsupported')
  assert.equal(lan.pass('a', 'b', ip(a, b, 6, long(80)), offload(0, 14, 14)), 'unsupported')
  assert.equal(lan.pass('a', 'b', ip(a6, b6, 6, long(80)), offload(4, 54, 16)), 'pass')
  assert.equal(lan.pass('a', 'b', ip(a6, b6, 6, long(80)), offload(4, 74, 16)), 'unsupported')
  assert.equal(lan.pass('a', 'b', ip(a6, b6, 6, long(80)), offload(5, 54, 6)), 'unsupported')
})

test('an answer needs its connection, the port behind its source, and recent traffic', () => {
  const lan = new FilteredLan(web)
  const answer = (from: Name, port = 40_000): string => lan.pass(from, 'a', ip(b, a, 17, udp(53, port)))
  assert.equal(answer('b'), 'denied')
  lan.pass('a', 'b', ip(a, b, 17, udp(40_000, 53)))
  assert.deepEqual([answer('b'), answer('router'), answer('b', 22)], ['pass', 'forged', 'denied'])
  lan.nowMs += flowIdleMs
  assert.equal(answer('b'), 'denied')
  lan.pass('a', 'b', ip(a, b, 6, syn(80)))
  assert.equal(lan.pass('b', 'a', ip(b, a, 6, tcp(80, 40_000, tcpFlags.syn))), 'denied')
  assert.equal(lan.pass('b', 'a', ip(b, a, 6, tcp(80, 40_000, tcpFlags.synAck))), 'pass')
  lan.nowMs += 10
  lan.pass('a', 'b', ip(a, b, 6, tcp(40_000, 80, tcpFlags.ack)))
  lan.nowMs += 100 * flowIdleMs
  assert.equal(lan.pass('b', 'a', ip(b, a, 6, tcp(80, 40_000, tcpFlags.ack))), 'pass')
})

test('a TCP connection that is older than the filter continues only if its client may open it', () => {
  const lan = new FilteredLan({ rules: [...(web.rules ?? []), { from: ['b'], to: ['a'] }] })
  const exchange = (port: number): string => {
    lan.pass('b', 'a', ip(b, a, 6, tcp(port, 40_000, tcpFlags.ack)))
    return lan.pass('a', 'b', ip(a, b, 6, tcp(40_000, port, tcpFlags.ack)))
  }
  assert.deepEqual([exchange(80), exchange(22)], ['pass', 'denied'])
})

test('an ICMP error passes only from the way of an allowed connection', () => {
  const lan = new FilteredLan(web)
  const sent = ip(a, '198.51.100.7', 6, syn(80))
  const error = (from: Name): string =>
    lan.pass(from, 'a', ip('192.168.1.1', a, 1, icmp(3, 0, sent.subarray(0, 28))))
  assert.equal(error('exit'), 'unsupported')
  lan.pass('a', 'exit', sent)
  assert.deepEqual([error('exit'), error('b')], ['pass', 'forged'])
})

test('broadcast follows the rules for its receiver, and cannot carry unicast', () => {
  const lan = new FilteredLan(web)
  const send = (to: Name, address: string, port: number): string =>
    lan.passFrame(to, ethernet(macOf('a'), broadcast, ip(a, address, 17, udp(1, port))))
  assert.deepEqual([send('b', '10.0.0.255', 53), send('b', '224.0.0.251', 53)], ['pass', 'pass'])
  assert.deepEqual([send('b', '10.0.0.255', 54), send('router', '10.0.0.255', 53)], ['denied', 'denied'])
  assert.equal(send('b', '192.168.7.9', 53), 'unsupported')
})

test('a flood of allowed connections neither ends those of its receiver nor is refused', () => {
  const lan = new FilteredLan({ rules: [...(web.rules ?? []), { from: ['exit'], to: ['a'] }] }, 8)
  lan.pass('a', 'b', ip(a, b, 17, udp(40_000, 53)))
  // Their ports are those of servers, so the shared filter tracks them only at the receiver.
  for (let port = 1; port < 100; port++)
    assert.equal(lan.pass('exit', 'a', ip(addressOf('exit'), a, 6, tcp(port, 40_000, tcpFlags.ack))), 'pass')
  assert.equal(lan.pass('b', 'a', ip(b, a, 17, udp(53, 40_000))), 'pass')
})

test('the test of an exit passes without a rule', () => {
  const lan = new FilteredLan({})
  assert.equal(lan.pass('a', 'exit', ip(a, '198.19.255.1', 6, syn(9))), 'pass')
  assert.equal(lan.pass('exit', 'a', ip('198.19.255.1', a, 6, tcp(9, 40_000, 0x14))), 'pass')
  assert.equal(lan.pass('a', 'exit', ip(a, '198.19.255.1', 6, syn(80))), 'denied')
})
