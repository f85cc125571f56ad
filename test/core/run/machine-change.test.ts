import assert from 'node:assert/strict'
import { test } from 'node:test'
import { frrPath, resolvPath } from '#core/routing/config-paths.ts'
import type { SliceEntity } from '#slice/contract.ts'
import { isLiveChange, nicChanges, needsSameMachine } from '#core/run/machine-change.ts'
import { id, specEntity } from '../topologies.ts'

const file = (path: string, text: string): SliceEntity['files'][number] => ({
  path,
  mode: 0o644,
  data: Buffer.from(text)
})
const nic = (name: string, lan: string): SliceEntity['nics'][number] => ({ name, lan, ips: [] })
const eth0 = nic('eth0', 'lan1')
const eth1 = nic('eth1', 'lan2')
const frr = file(frrPath, 'one')
const vtysh = file('/etc/frr/vtysh.conf', 'one')
const motd = file('/etc/motd', 'one')
const runs: SliceEntity = {
  ...specEntity('x', {
    kind: 'router',
    nics: [eth0, eth1],
    hosts: [id('A'), id('B')],
    files: [frr, vtysh, motd]
  }),
  claim: 1,
  start: 'one',
  generated: [frr.path, vtysh.path],
  services: ['frr zebra ospfd']
}
const effectOf = (more: Partial<SliceEntity>): 'none' | 'live' | 'restart' => {
  const desired = { ...runs, ...more }
  if (needsSameMachine(runs, desired)) return 'none'
  return isLiveChange(runs, desired) ? 'live' : 'restart'
}

test('changes of hosts, claims and links do not affect a running machine', () => {
  assert.equal(effectOf({ claim: 7, generation: 2 }), 'none')
  assert.equal(effectOf({ hosts: [id('C')], pinned: true, restart: 'never' }), 'none')
  assert.equal(effectOf({ nics: [{ ...eth0, link: { delayUs: 5_000 } }, eth1] }), 'none')
})

test('vNICs, routes and reloadable files change while the machine runs', () => {
  assert.equal(effectOf({ nics: [eth0] }), 'live')
  assert.equal(effectOf({ routes: [{ to: '10.9.0.0/16', via: '10.0.0.9' }] }), 'live')
  assert.equal(effectOf({ files: [file(frr.path, 'two'), vtysh, motd] }), 'live')
  const resolv = file(resolvPath, 'nameserver 10.0.0.1')
  const files = [frr, vtysh, motd, resolv]
  assert.equal(effectOf({ files, generated: [frr.path, vtysh.path, resolvPath] }), 'live')
})

test('a change of the services, the user’s files or the machine restarts it', () => {
  assert.equal(effectOf({ services: ['frr zebra bgpd'] }), 'restart')
  assert.equal(effectOf({ files: [frr, vtysh, file(motd.path, 'two')] }), 'restart')
  assert.equal(effectOf({ files: [frr, vtysh, motd, file(resolvPath, 'nameserver 10.0.0.1')] }), 'restart')
  assert.equal(effectOf({ memoryMiB: runs.memoryMiB + 1 }), 'restart')
  assert.equal(effectOf({ run: 'sleep 1' }), 'restart')
})

test('text that another release generates for the same services restarts nothing', () => {
  assert.equal(effectOf({ start: 'two' }), 'none')
  assert.equal(effectOf({ files: [frr, file(vtysh.path, 'two'), motd] }), 'none')
  const more = file('/etc/frr/daemons', 'one')
  assert.equal(
    effectOf({ files: [frr, vtysh, motd, more], generated: [frr.path, vtysh.path, more.path] }),
    'none'
  )
})

test('fields of a later release restart nothing', () => {
  const later = { claim: 2, priority: 5 }
  assert.equal(effectOf(later), 'none')
})

test('a vNIC with the same name on another vLAN counts as new', () => {
  const moved = { ...eth1, lan: 'lan3' }
  assert.deepEqual(nicChanges(runs, { nics: [eth0, moved] }), { removed: [eth1], added: [moved] })
  assert.deepEqual(nicChanges(runs, runs), { removed: [], added: [] })
})
