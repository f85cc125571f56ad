import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  blockedDirections,
  findBlocker,
  probeFrame,
  describeBlocker
} from '#core/doors/firewall-conflicts.ts'

const entered = (id: string, at: string, from: string): string =>
  `trace id ${id} ${at} packet: iif "${from}" oif "wan" ip saddr 169.254.1.2 ip daddr 198.51.100.1 `

test('finds the foreign firewall chain that drops the packets of a jetway', () => {
  const trace = [
    entered('01', 'ip filter FORWARD', 'eth1'),
    'trace id 01 ip filter FORWARD policy drop ',
    entered('02', 'inet violin_vj0 forward', 'vj0'),
    'trace id 02 inet violin_vj0 forward rule ip daddr @own drop (verdict drop)',
    entered('03', 'inet violin_vj0 before', 'vj0'),
    'trace id 03 inet violin_vj0 before policy accept ',
    entered('03', 'ip filter FORWARD', 'vj0'),
    'trace id 03 ip filter FORWARD rule counter packets 1 bytes 30 jump X (verdict jump X)',
    'trace id 03 ip filter X rule iifname "vj0"  counter packets 1 bytes 30 drop (verdict drop)'
  ]
  assert.deepEqual(findBlocker(trace.join('\n'), 'vj0'), {
    family: 'ip',
    table: 'filter',
    chain: 'FORWARD',
    rule: 'iifname "vj0" counter packets 1 bytes 30 drop',
    frontend: null
  })
  assert.equal(findBlocker(trace.slice(0, 8).join('\n'), 'vj0'), null)
  assert.equal(findBlocker('', 'vj0'), null)
})

test('suggests a rule in the syntax of the firewall that drops the packets', () => {
  const own = { family: 'inet', table: 'fw', chain: 'pass', rule: 'policy drop', frontend: null }
  assert.match(
    describeBlocker(own, null),
    /\(inet fw pass: policy drop\); allow it: nft insert rule inet fw pass iifname "vj\*" accept; nft insert rule inet fw pass oifname "vj\*" accept$/
  )
  assert.match(describeBlocker(own, 'br0'), /: nft insert rule inet fw pass iifname br0 oifname br0 accept$/)
  const ip6 = { ...own, family: 'ip6', table: 'filter', chain: 'FORWARD' }
  assert.match(describeBlocker(ip6, 'br0'), /: ip6tables -I FORWARD -i br0 -o br0 -j ACCEPT$/)
  assert.match(
    describeBlocker('legacy', null),
    /: iptables-legacy -I FORWARD -i vj\+ -j ACCEPT; iptables-legacy /
  )
})

test('suggests the commands of firewalld and of an enabled ufw', () => {
  const describe = (at: string, events: readonly string[], bridge: string | null = null): string => {
    const trace = [entered('01', at, 'vj0'), ...events.map((event) => `trace id 01 ${event}`)]
    return describeBlocker(findBlocker(trace.join('\n'), 'vj0') ?? assert.fail('no blocker'), bridge)
  }
  const firewalld = 'inet firewalld filter_FORWARD'
  const rejected = [`${firewalld}_POLICIES rule reject with icmpx admin-prohibited (verdict drop)`]
  assert.match(describe(firewalld, rejected), /allow it: firewall-cmd --zone=trusted --add-interface=vj\+; /)
  assert.match(
    describe(firewalld, rejected, 'br0'),
    /allow it: firewall-cmd -q --add-interface=br0; .*--add-forward$/
  )
  const jump = (from: string, to: string): string => `ip filter ${from} rule jump ${to} (verdict jump ${to})`
  const disabled = [jump('FORWARD', 'ufw-before-forward'), 'ip filter FORWARD policy drop']
  const enabled = disabled.toSpliced(1, 0, jump('ufw-before-forward', 'ufw-user-forward'))
  assert.match(describe('ip filter FORWARD', enabled), /allow it: ufw route prepend allow in on vj\+$/)
  assert.match(describe('ip filter FORWARD', enabled, 'br0'), /allow in on br0 out on br0$/)
  assert.match(describe('ip filter FORWARD', disabled), /allow it: iptables /)
})

test('a direction is blocked if several packets arrived and none passed', () => {
  const counts = (...[out, outPassed, back, backPassed]: readonly number[]): Map<string, number> =>
    new Map(
      Object.entries({ out, out_passed: outPassed, back, back_passed: backPassed }) as [string, number][]
    )
  const former = counts(10, 10, 10, 10)
  assert.deepEqual([...blockedDirections(former, counts(12, 10, 10, 10))], [])
  assert.deepEqual([...blockedDirections(former, counts(13, 10, 10, 10))], [['out', true]])
  assert.deepEqual(
    [...blockedDirections(former, counts(90, 11, 30, 10))],
    [
      ['out', false],
      ['back', true]
    ]
  )
})

test('the probe for a bridge is a valid IPv4 packet', () => {
  const frame = probeFrame('02:00:00:00:00:07')
  assert.equal(frame.length, 14 + 28)
  const header = new DataView(frame.buffer, 14, 20)
  const sum = Array.from({ length: 10 }, (_, word) => header.getUint16(2 * word)).reduce((a, b) => a + b)
  assert.equal((sum & 0xffff) + (sum >> 16), 0xffff)
})
