import assert from 'node:assert/strict'
import { test } from 'node:test'
import { routePassages } from '#core/doors/firewalls/network-passages.ts'
import { candidatesAt, type Passage } from '#core/doors/firewalls/passages.ts'
import { findBlocker, foreignTables } from '#core/doors/firewalls/probes.ts'
import { describeBlocker, withUfw } from '#core/doors/firewalls/remedies.ts'

const nat: Passage = { hook: 'forward', what: 'it', from: { device: 'vj0' }, to: {} }
const bridged: Passage = { hook: 'bridge', what: 'it', from: { device: 'vj0' }, bridge: 'br0' }

test('finds the rule that drops a probe, also if the kernel reuses the id of a trace', () => {
  const visit = (id: number, chain: string, event: string): string =>
    `trace id 01 ${chain} packet: iif "vj0" ip id ${id} ip length 32\ntrace id 01 ${chain} ${event}\n`
  const trace = [
    ...[5, 6, 7].map((id) => visit(id, 'inet violin_p before_forward', 'policy accept')),
    visit(5, 'ip filter FORWARD', 'rule meta l4proto udp counter packets 1 bytes 32 drop (verdict drop)'),
    visit(6, 'inet violin_vj0 forward', 'rule drop (verdict drop)')
  ].join('')
  const [dropped, own, vanished, unseen] = [5, 6, 7, 8].map((id) => findBlocker(trace, 'violin_p', id))
  assert.deepEqual([dropped?.location, dropped?.rule], ['ip filter FORWARD', 'meta l4proto udp drop'])
  assert.deepEqual([own, vanished?.location, unseen], [null, null, null])
})

test('prints the commands for jetways in the program that manages the rule', () => {
  const remedy = (passage: Passage, location: string | null, ...chains: string[]): string =>
    describeBlocker(passage, { location, rule: 'policy drop', chains }).remedy.replace('allow it: ', '')
  const iptables = 'ip filter FORWARD'
  const firewalld = 'inet firewalld filter_FORWARD'
  assert.equal(remedy(nat, iptables, 'DOCKER-USER', 'ufw-user-forward'), 'ufw route prepend allow in on vj+')
  assert.match(remedy(bridged, iptables, 'ufw-user-forward'), /allow in on br0 out on br0$/)
  assert.match(remedy(nat, iptables, 'ufw-before-forward'), /^iptables -I FORWARD -i vj\+ -j ACCEPT; /)
  assert.match(remedy(nat, firewalld), /^firewall-cmd --zone=trusted --add-interface=vj\+; /)
  assert.match(remedy(bridged, firewalld), /^firewall-cmd -q --add-interface=br0; .*--add-forward$/)
  assert.match(remedy(nat, 'inet fw pass'), /^nft 'insert rule inet fw pass iifname "vj\*" accept'; /)
  assert.equal(remedy(bridged, null), 'iptables-legacy -I FORWARD -i br0 -o br0 -j ACCEPT')
})

test('a site needs both directions to the members and to each other site', () => {
  const routes = [{ local: '10.1.0.0/24', offered: '10.9.0.0/24' }]
  const side = { device: 'violin0', routes, site: ['10.1.0.0/24'], accepted: ['10.2.0.0/24'] }
  assert.deepEqual(
    routePassages('net', '10.0.0.0/24', side).map((one) => withUfw(one).split('allow ')[1]),
    [
      'in on violin0 from 10.0.0.0/24 to 10.1.0.0/24',
      'out on violin0 from 10.1.0.0/24 to 10.0.0.0/24',
      'in on violin0 from 10.2.0.0/24 to 10.1.0.0/24',
      'out on violin0 from 10.1.0.0/24 to 10.2.0.0/24'
    ]
  )
  assert.deepEqual(candidatesAt({ network: '10.1.0.7/32' }), ['10.1.0.7'])
})

test('only a filter of another program causes probes', () => {
  const table = (name: string, type: string): string =>
    `table inet ${name} {\n\tchain c {\n\t\ttype ${type} hook input\n\t}\n}\n`
  assert.equal(
    foreignTables(table('violin_x', 'filter') + table('a', 'nat') + table('b', 'filter')),
    table('b', 'filter')
  )
})
