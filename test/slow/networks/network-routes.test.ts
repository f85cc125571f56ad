/** r1 and r2 route the LAN of `till`, and `lap` routes the LAN of `desk`. Names, filters and routers fail in turn. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { carriedMark } from '#core/doors/exit-rules.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { Device } from '../../support/nat/device.ts'
import { end, seenAs, sh } from '../../support/exit-world.ts'
import { arrives, greet, plugInto } from './site.ts'
import { apply, nearMs, succeeded, until } from '../../support/world.ts'

const lab = await Lab.create(
  ['lap', 'r1', 'r2', 'till', 'desk', 'phone'].map((name) => ({ name, delayMs: nearMs }))
)
after(() => lab[Symbol.asyncDispose]())
const lap = lab.host('lap')
const r1 = lab.host('r1')
const r2 = lab.host('r2')
const till = lab.host('till')
const desk = lab.host('desk')
const lan = '192.168.5.0/24'
const atTill = '192.168.5.9'
const atDesk = '192.168.6.9'
const viaR1 = /via 10\.84\.3\.2 /
const viaR2 = /via 10\.84\.3\.3 /

const unwrapped = (text: string) => text.replaceAll(/\s+/g, ' ')
const enter = async (host: LabHost, ...flags: string[]) =>
  unwrapped(succeeded(await host.runViolin(['network', 'join', 'net', ...flags])).stderr)
const status = async (host: LabHost) => unwrapped((await host.runViolin(['status'])).stdout)
const routeTo = async (address: string) => (await lap.run(['ip', 'route', 'get', address])).stdout
const matches = (ask: () => Promise<string>, pattern: RegExp) =>
  until(pattern.source, ask, (text) => pattern.test(text), 30_000)
const appears = (host: LabHost, to: string, as: string) =>
  until(
    `${host.name} at ${to} as ${as}`,
    () => seenAs(host, to),
    (seen) => seen === as,
    30_000
  )

before(async () => {
  await plugInto(lap, desk, '192.168.6')
  await plugInto(r1, till, '192.168.5')
  // Only r2 has a default route, so the routers answer probes in different ways.
  await sh(r1, 'ip route flush exact 0/0')
  await sh(
    r2,
    `sysctl -qw net.ipv4.ip_forward=1; ip link add lan0 up type veth peer name second netns ${till.namespace}
    ip address add 192.168.5.2/24 dev lan0; ip route replace default dev lan0`
  )
  await sh(
    till,
    `ip address flush dev site; ip link add lan up type bridge; ip link set site master lan; ip link set second up master lan
    ip address add ${atTill}/24 dev lan; ip route replace default via 192.168.5.2`
  )
  await Promise.all([till, desk].map(greet))
  for (const { folder } of [lap, r1, r2]) {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    writeFileSync(join(folder, 'settings.json'), JSON.stringify({ hostsFile: null }))
  }
  const created = await lap.violin('network', 'create', 'net', '--name', 'lap', '--subnet', '10.84.3.0/24')
  const token = /violin1-\S+/.exec(created)?.[0] ?? ''
  for (const host of [r1, r2])
    await host.violin('network', 'join', token, '--name', host.name, '--route', lan, '--site-to-site')
  const sources = '[members, 192.168.0.0/16]'
  const access = `{ sites: { r1: ${lan}, r2: ${lan}, lap: 192.168.6.0/24 }, rules: [{ from: ${sources}, to: [members, 192.168.0.0/16, 10.16.0.0/12] }] }`
  await apply(lap, `${await lap.violin('network', 'export', 'net')}access: ${access}`)
})

test('a device leaves a router that does not forward, and stays with the other after a restart of its portal', async () => {
  const phone = new Device(lab.host('phone'))
  await using cleanup = new AsyncDisposableStack()
  await phone.up(await lap.violin('network', 'device', 'add', 'net', 'phone'))
  cleanup.defer(() => phone.down())
  await appears(phone.host, atTill, '192.168.5.1')
  await sh(r1, 'sysctl -qw net.ipv4.ip_forward=0')
  await appears(phone.host, atTill, '192.168.5.2').finally(() => sh(r1, 'sysctl -qw net.ipv4.ip_forward=1'))
  await lap.stopDaemon()
  await lap.startDaemon()
  await appears(phone.host, atTill, '192.168.5.2')
  await lap.violin('network', 'device', 'remove', 'net', 'phone')
  await lap.violin('network', 'portal', 'close', 'net')
  await matches(() => sh(lap, 'ip route show table 4800'), /^$/)
})

test('a device leaves a router that does not forward for the host of its own portal', async () => {
  const phone = new Device(lab.host('phone'))
  await using cleanup = new AsyncDisposableStack()
  await sh(r2, 'sysctl -qw net.ipv4.ip_forward=0')
  await r2.violin('network', 'portal', 'open', 'net')
  await phone.up(await lap.violin('network', 'device', 'add', 'net', 'phone', '--portal', 'r2'))
  cleanup.defer(() => phone.down())
  await appears(phone.host, atTill, '192.168.5.1').finally(() => sh(r2, 'sysctl -qw net.ipv4.ip_forward=1'))
  await sh(r1, 'sysctl -qw net.ipv4.ip_forward=0')
  await appears(phone.host, atTill, '192.168.5.2').finally(() => sh(r1, 'sysctl -qw net.ipv4.ip_forward=1'))
  assert.match(await r2.violin('events'), /the route of devices to \S+ moved from r1 to r2/)
  await lap.violin('network', 'device', 'remove', 'net', 'phone')
  await r2.violin('network', 'portal', 'close', 'net')
})

test('a read-only hosts file stops no route, and is reported', async () => {
  const file = join(lap.folder, 'hosts')
  await sh(lap, `touch ${file}; mount --bind -o ro ${file} ${file}`)
  await using _mount = {
    [Symbol.asyncDispose]: async () => {
      await sh(lap, `umount ${file}`)
    }
  }
  await lap.violin('settings', 'set', 'hostsFile', file)
  try {
    const joined = await enter(lap, '--accept-routes', '--route', '192.168.6.0/24', '--site-to-site')
    assert.match(await routeTo(atTill), viaR1)
    for (const text of [joined, await status(lap)])
      assert.match(text, /cannot write names to the hosts file.*read-only.*settings set hostsFile null/)
  } finally {
    await lap.violin('settings', 'set', 'hostsFile', 'null')
  }
  assert.doesNotMatch(await enter(lap), /hosts file/)
})

test('connections between sites enter by one router and leave by the other', async () => {
  await appears(desk, atTill, atDesk)
  await appears(till, atDesk, atTill)
  assert.match(await routeTo(atTill), viaR1)
})

test('a route leaves a router that does not forward, and stays on one that does', async () => {
  const traffic = lap.spawn(['ping', '-q', atTill])
  await using _traffic = { [Symbol.asyncDispose]: () => end(traffic) }
  for (const [router, other, source] of [
    [r1, viaR2, '192.168.5.2'],
    [r2, viaR1, '192.168.5.1']
  ] as const) {
    await sh(router, 'sysctl -qw net.ipv4.ip_forward=0')
    try {
      await appears(lap, atTill, source)
      assert.match(await status(lap), new RegExp(`${router.name}, a router of ${lan}, answers no probe`))
      assert.match(await status(router), /IP forwarding is disabled/)
    } finally {
      await sh(router, 'sysctl -qw net.ipv4.ip_forward=1')
    }
    await until(
      'answered probes',
      () => status(lap),
      (text) => !text.includes('no probe')
    )
    assert.match(await routeTo(atTill), other)
  }
})

test('a route stays on a healthy router without a default route, and leaves one whose cable is pulled', async () => {
  const traffic = lap.spawn(['ping', '-q', atTill])
  await using _traffic = { [Symbol.asyncDispose]: () => end(traffic) }
  const routes = await sh(lap, `for _ in $(seq 20); do ip route get ${atTill}; sleep 1; done`)
  assert.doesNotMatch(routes, viaR2)
  for (const [cable, other] of [
    ['site', viaR2],
    ['second', viaR1]
  ] as const) {
    await sh(till, `ip link set ${cable} down`)
    await matches(() => routeTo(atTill), other).finally(() => sh(till, `ip link set ${cable} up`))
  }
})

test('probes end with the traffic', async () => {
  const count = `nft 'table ip seen { chain out { type filter hook output priority 0; tcp dport 9 counter; }; }'
    sleep 6; nft list table ip seen; nft delete table ip seen`
  await matches(() => sh(lap, count), /packets 0 /)
})

test('the longest prefix wins, and a local subnet stays local', async () => {
  await enter(r1, '--route', lan, '--route', '10.20.0.0/16')
  assert.doesNotMatch(await enter(r2, '--route', lan, '--route', '10.20.7.0/24'), /only one of them/)
  await matches(() => routeTo('10.20.7.9'), viaR2)
  await sh(lap, 'ip link add own up type bridge')
  for (const subnet of ['10.20.200', '10.20.201']) {
    await sh(lap, `ip address flush dev own; ip address add ${subnet}.1/24 dev own`)
    await matches(() => routeTo(`${subnet}.9`), /dev own/)
  }
  await matches(() => routeTo('10.20.200.9'), viaR1)
  assert.doesNotMatch(await enter(lap), /cannot/)
  await appears(desk, atTill, atDesk)
})

test('a filter that cannot be loaded closes the site, stops no route, and is reported', async () => {
  // No other process can replace a table that has an owner.
  const table = 'table inet violin_violin0_fwd'
  const owner = lap.spawn(['nft', '-i'])
  try {
    owner.stdin?.write(`delete ${table}; add ${table} { flags owner; }\n`)
    await matches(() => status(lap), /cannot load the filter/)
    assert.equal(await arrives(desk, till, atTill), false)
    await sh(lap, 'ip route flush table 4800')
    await appears(lap, atTill, '192.168.5.1')
  } finally {
    await end(owner)
  }
  await appears(desk, atTill, atDesk)
})

test('an outdated filter that cannot be removed closes the interface until it can', async () => {
  const table = 'inet violin_violin0_fwd'
  const owner = lap.spawn(['nft', '-i'])
  try {
    const chain = `chain forward { type filter hook forward priority -30; meta mark set ${carriedMark}; }`
    owner.stdin?.write(`delete table ${table}; add table ${table} { flags owner; ${chain}; }\n`)
    await matches(() => sh(lap, `nft list table ${table}`), /flags owner/)
    assert.equal(await arrives(desk, till, atTill), true)
    // The filter of `lap` names the routes that it accepts.
    await enter(r1, '--route', lan, '--route', '10.30.0.0/16')
    await matches(() => status(lap), /nft rejected the rules/)
    assert.equal(await arrives(desk, till, atTill), false)
  } finally {
    await end(owner)
  }
  await appears(desk, atTill, atDesk)
})
