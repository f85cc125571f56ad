/** Real packets between the LANs of two members, a third member and a device, also with forged sources. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { Device } from '../../support/nat/device.ts'
import { seenAs, sh } from '../../support/exit-world.ts'
import { arrives, greet, plugInto } from './site.ts'
import { apply, nearMs, succeeded, until } from '../../support/world.ts'

const lab = await Lab.create(
  ['home', 'cafe', 'office', 'till', 'desk', 'guest', 'phone'].map((name) => ({ name, delayMs: nearMs }))
)
const home = lab.host('home')
const cafe = lab.host('cafe')
const office = lab.host('office')
const till = lab.host('till')
const desk = lab.host('desk')
const guest = lab.host('guest')
const phone = new Device(lab.host('phone'))
after(async () => {
  await phone.down()
  await lab[Symbol.asyncDispose]()
})
await plugInto(cafe, till, '192.168.1')
await plugInto(office, desk, '192.168.1')
await plugInto(cafe, guest, '192.168.2', 'br-guest')
await Promise.all([home, till, desk].map(greet))
for (const { folder } of [home, cafe, office]) {
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  writeFileSync(join(folder, 'settings.json'), JSON.stringify({ hostsFile: null }))
}
const traces = () => sh(cafe, 'nft list ruleset; ip rule; ip -4 route show table all')
await sh(
  cafe,
  `nft 'add table ip nat; add chain ip nat out { type nat hook postrouting priority 100; }; add rule ip nat out ip saddr 192.168.1.0/24 masquerade'`
)
const before = await traces()

const atHome = '10.84.3.1'
const enter = async (host: LabHost, ...flags: string[]) =>
  succeeded(await host.runViolin(['network', 'join', 'net', ...flags])).stderr.replaceAll(/\s+/g, ' ')
const appears = (host: LabHost, to: string, as: string) =>
  until(
    `${host.name} at ${to} as ${as}`,
    () => seenAs(host, to),
    (seen) => seen === as
  )
let file = ''
const permit = (sites: string, from: string) =>
  apply(
    home,
    `${file}access: { sites: { ${sites} }, rules: [{ from: [members, ${from}], to: [members, 10.200.0.0/14, 192.168.0.0/16], ports: [8080, 7/udp] }] }`
  )

test('the hosts of a site reach a member with their own addresses, once operator and owner agree', async () => {
  const created = await home.violin(
    'network',
    'create',
    'net',
    '--name',
    'home',
    '--subnet',
    '10.84.3.0/24',
    '--accept-routes'
  )
  for (const host of [cafe, office])
    await host.violin('network', 'join', /violin1-\S+/.exec(created)?.[0] ?? '', '--name', host.name)
  file = await home.violin('network', 'export', 'net')
  assert.match((await cafe.runViolin(['network', 'join', 'net', '--site-to-site'])).stderr, /as in --route/)
  assert.match(
    await enter(cafe, '--route', '192.168.1.0/24', '--site-to-site'),
    /an owner must add.*sites: \{ cafe: 192.168.1.0\/24 \}/
  )
  await appears(home, '192.168.1.9', '192.168.1.1')
  assert.equal(await arrives(till, home, atHome), false)
  await permit('cafe: 192.168.1.0/24', '192.168.1.9')
  await appears(till, atHome, '192.168.1.9')
  assert.equal(await arrives(till, home, atHome), true)
  assert.match(await home.violin('network', 'explain', '192.168.1.9', 'home', '8080'), /allowed by rule 1/)
  assert.match(
    await enter(cafe, '--no-site-to-site'),
    /to permit that: violin network join net --site-to-site/
  )
  assert.equal(await arrives(till, home, atHome), false)
  await enter(cafe, '--site-to-site')
})

test('no other host, LAN or member can pose as a host of the site, or as its router', async () => {
  assert.equal(await arrives(guest, till, '192.168.1.9'), true)
  assert.equal(await arrives(guest, till, '192.168.1.9', atHome), false)
  for (const source of ['192.168.1.10', '10.84.3.2', '10.84.3.3', '203.0.113.7'])
    assert.equal(await arrives(till, home, atHome, source), false, source)
  for (const source of ['192.168.2.9', '192.168.1.9'])
    assert.equal(await arrives(guest, home, atHome, source), false, source)
  assert.match(
    await enter(office, '--route', '192.168.1.0/24'),
    /cafe and office both route 192.168.1.0\/24.*--route 192.168.1.0\/24=/
  )
  assert.match(JSON.stringify(await home.json('network', 'show', 'net')), /both route/)
  assert.equal(await arrives(office, home, atHome), true)
  assert.equal(await arrives(office, home, atHome, '192.168.1.9'), false)
  assert.equal(await arrives(till, home, atHome), true)
})

test('two sites with one subnet reach each other under other prefixes', async () => {
  await assert.rejects(
    enter(office, '--route', '192.168.1.0/24=10.84.3.0/24'),
    /overlaps the private network/
  )
  assert.doesNotMatch(
    await enter(office, '--route', '192.168.1.0/24=10.202.0.0/24', '--site-to-site'),
    /both route/
  )
  await appears(home, '10.202.0.9', '192.168.1.1')
  assert.deepEqual(
    [await arrives(home, desk, '10.202.0.9'), await arrives(home, till, '192.168.1.9')],
    [true, true]
  )
  await enter(cafe, '--route', '192.168.1.0/24=10.201.0.0/24')
  await permit('cafe: 10.201.0.0/24, office: 10.202.0.0/24', '10.200.0.0/14')
  await appears(till, '10.202.0.9', '10.201.0.9')
  await appears(desk, '10.201.0.9', '10.202.0.9')
  await appears(desk, atHome, '10.202.0.9')
})

test('a device reaches a routed LAN, and its hosts reach the device', async () => {
  // Its own LAN has the subnet of a route, and keeps it.
  await sh(
    phone.host,
    'ip link add own up type veth peer name other; ip link set other up; ip address add 10.201.0.77/24 dev own'
  )
  await phone.up(await home.violin('network', 'device', 'add', 'net', 'phone'))
  await appears(phone.host, '10.202.0.9', '192.168.1.1')
  assert.match(await sh(phone.host, 'ip route get 10.201.0.9'), /dev own/)
  await greet(phone.host)
  await appears(desk, '10.84.3.4', '10.202.0.9')
})

test('the site passes while the daemon restarts and after a flush of the firewall; `leave` removes every trace', async () => {
  await office.stopDaemon()
  assert.equal(await seenAs(desk, atHome), '10.202.0.9')
  await office.startDaemon()
  assert.equal(await seenAs(desk, atHome), '10.202.0.9')
  await sh(office, 'nft flush ruleset')
  await appears(desk, '10.201.0.9', '10.202.0.9')
  await cafe.violin('network', 'leave', 'net')
  assert.equal(await traces(), before)
})
