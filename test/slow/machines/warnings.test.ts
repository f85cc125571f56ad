/** Checks that a router runs although a part of its configuration fails, and that the failure is reported. */
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { giveRouterImage } from '../../images/router-image.ts'
import { testedDrivers, vmDriver } from '../../support/drivers.ts'
import { inside, meshOf, remove, show, succeeded } from '../../support/world.ts'

const lab = await meshOf('home')
const work = mkdtempSync(join(tmpdir(), 'violin-e2e-'))
after(async () => {
  await lab[Symbol.asyncDispose]()
  rmSync(work, { recursive: true, force: true })
})
const home = lab.host('home')
await giveRouterImage(home.folder)

const frr = `no such command of FRR
router nonsense
 network eth0
exit
router rip
 network eth0
 netwrok eth1
exit
`
const refused = [
  'FRR refused /etc/frr/frr.conf line 1: % Unknown command: no such command of FRR',
  'FRR refused /etc/frr/frr.conf line 2: % Unknown command: router nonsense',
  'FRR refused /etc/frr/frr.conf line 3: % Unknown command:  network eth0',
  'FRR refused /etc/frr/frr.conf line 7: % Unknown command:  netwrok eth1'
]

for (const driver of testedDrivers)
  test(`a router (${driver}) runs without rejected configuration lines, and reports them`, async () => {
    writeFileSync(join(work, 'frr.conf'), frr)
    writeFileSync(join(work, 'dnsmasq.conf'), 'user=root\nport=0\nno-such-option\n')
    writeFileSync(
      join(work, 'net.violin.yaml'),
      `name: ${driver}
driver: ${driver}
lans: { a: { subnet: 10.60.0.0/24 } }
routers:
  r: { frr: frr.conf, files: { /etc/dnsmasq.conf: dnsmasq.conf }, nics: [{ lan: a }] }
`
    )
    const warnings = [
      ...refused,
      'no DHCP, DNS or router advertisements: dnsmasq: bad option at line 3 of /etc/dnsmasq.conf'
    ]
    const applied = succeeded(await home.runViolin(['apply'], { cwd: work }))
    assert.deepEqual(applied.stderr.match(/(?<=^! r: ).*$/gm), warnings)
    const [router] = (await show(home, driver)).entities
    assert.deepEqual([router?.state, router?.warnings], ['running', warnings])
    const text = await home.violin('show', driver)
    assert.ok(text.includes(warnings.map((warning) => `\n  ! ${warning}`).join('')), text)
    const events = await home.violin('events', driver)
    for (const warning of warnings) assert.equal(events.split(`r: ${warning}\n`).length, 2, events)
    const running = await inside(home, `${driver}/r`, 'vtysh', '-c', 'show running-config')
    assert.match(running, /^router rip\n network eth0\nexit$/m)
    await remove(home, driver)
  })

test('an invalid address and a surplus `exit` are reported, and cost a router no other line', async () => {
  const addresses = 'interface lo\n ip address 224.0.0.1/8\n ip address 10.9.0.1/32\nexit\n'
  writeFileSync(
    join(work, 'frr.conf'),
    `router ospf\nexit\nexit\n${addresses}ip route 10.7.0.0/16 blackhole\n`
  )
  const input = `name: invalid
driver: netns
lans: { a: { subnet: 10.1.0.0/24 } }
routers: { r: { lan: a, frr: frr.conf } }
`
  const { stderr } = succeeded(await home.runViolin(['apply', '-'], { input, cwd: work }))
  assert.match(stderr, /^! r: \S+ line 3: this `exit` is one too many/m)
  assert.match(stderr, /^! r: FRR refused \S+ line 5: +ip address 224\.0\.0\.1\/8 \(invalid address/m)
  const running = await inside(home, 'invalid/r', 'vtysh', '-c', 'show running-config')
  for (const line of ['ip address 10.9.0.1/32', 'ip route 10.7.0.0/16'])
    assert.ok(running.includes(line), running)
  await remove(home, 'invalid')
})

test('routers keep their valid lines although an invalid one crashes mgmtd now and then', async () => {
  const addresses = 'interface lo\n ip address 224.0.0.1/8\n ip address 10.9.0.1/32\nexit\n'
  writeFileSync(join(work, 'frr.conf'), `${addresses}ip route 10.7.0.0/16 blackhole\n`)
  const names = Array.from({ length: 12 }, (_, index) => `r${index}`)
  const routers = Object.fromEntries(names.map((name) => [name, { lan: 'a', frr: 'frr.conf' }]))
  const lans = { a: { subnet: '10.1.0.0/24', gateway: 'none' } }
  const input = JSON.stringify({ name: 'crash', driver: 'netns', lans, routers })
  succeeded(await home.runViolin(['apply', '-'], { input, cwd: work }))
  for (const name of names)
    assert.match(
      await inside(home, `crash/${name}`, 'vtysh', '-c', 'show running-config'),
      /ip address 10\.9\.0\.1\/32/
    )
  await remove(home, 'crash')
})

test('a router reports that vtysh failed without refusing a line', async () => {
  writeFileSync(join(work, 'vtysh'), '#!/bin/sh\necho "cannot connect"; exit 3\n', { mode: 0o755 })
  const input = `name: mute
lans: { a: { subnet: 10.1.0.0/24 } }
routers: { r: { lan: a, routing: ospf, files: { /usr/bin/vtysh: vtysh } } }
`
  const applied = succeeded(await home.runViolin(['apply', '-'], { input, cwd: work }))
  assert.match(applied.stderr, /^! r: FRR did not load \S+: vtysh failed with status 3 \(cannot connect\)$/m)
  await remove(home, 'mute')
})

test('a router reports missing multicast support of the kernel, with the remedy', async () => {
  const input = `name: pim
driver: netns
lans: { a: { subnet: 10.1.0.0/24 }, b: { subnet: 10.2.0.0/24 } }
routers:
  r: { multicast: pim, nics: [{ lan: a }, { lan: b }] }
  s: { multicast: pim, nics: [{ lan: a }, { lan: b }], driver: ${vmDriver} }
`
  succeeded(await home.runViolin(['apply', '-'], { input }))
  const [r, s] = (await show(home, 'pim')).entities
  const lacks =
    'no IPv4 multicast is forwarded: the kernel of this host is built without CONFIG_IP_MROUTE; use driver: uml'
  assert.deepEqual(r?.warnings, existsSync('/proc/net/ip_mr_vif') ? [] : [lacks])
  assert.deepEqual(s?.warnings, [])
  await remove(home, 'pim')
})

test('save puts a changed generated configuration beside a file that has its name, and loses no daemon', async () => {
  const file = join(work, 'saved.yaml')
  const routers = 'routers: { r: { lan: a, routing: ospf } }'
  writeFileSync(file, `name: saved\ndriver: netns\nlans: { a: { subnet: 10.60.0.0/24 } }\n${routers}\n`)
  writeFileSync(join(work, 'r.frr.conf'), 'of another topology')
  await home.violin('apply', file)
  await inside(home, 'saved/r', 'sh', '-c', 'echo ip route 10.7.0.0/16 blackhole >>/etc/frr/frr.conf')
  await home.violin('save', 'saved', file)
  assert.equal(readFileSync(join(work, 'r.frr.conf'), 'utf8'), 'of another topology')
  assert.match(readFileSync(file, 'utf8'), /frr: r\.2\.frr\.conf/)
  assert.match(readFileSync(join(work, 'r.2.frr.conf'), 'utf8'), /blackhole/)

  const own = join(work, 'r.2.frr.conf')
  writeFileSync(own, '! daemons: bgpd\nrouter ospf\n ospf router-id 1.1.1.1\n')
  await home.violin('apply', file, '--yes')
  await inside(home, 'saved/r', 'vtysh', '-c', 'configure', '-c', 'router ospf', '-c', 'distance 99')
  await home.violin('save', 'saved', file)
  assert.match(readFileSync(own, 'utf8'), /distance 99[^]*^! daemons: bgpd$/m)
  await inside(home, 'saved/r', 'killall', '-9', 'ospfd')
  assert.match((await home.runViolin(['save', 'saved', file])).stderr, /not saved: .* ospfd is not running/)
  assert.match(readFileSync(own, 'utf8'), /distance 99/)
  await remove(home, 'saved')
})

test('apply prints the warning of each of many scripts that end at once', async () => {
  const input = `name: many
lans: { a: { subnet: 10.60.0.0/24 } }
hosts: { h: { lan: a, driver: netns, count: 12, run: 'echo violin: look' } }
`
  const { stderr } = succeeded(await home.runViolin(['apply', '-'], { input }))
  assert.equal(stderr.match(/^! h\d+: look$/gm)?.length, 12, stderr)
  await remove(home, 'many')
})

test('scripts that wait for a later machine do not keep it from booting', async () => {
  const input = `name: waiting
driver: netns
lans: { a: { subnet: 10.1.0.0/24 } }
hosts:
  client: { lan: a, count: 4, run: "until ping -c 1 -W 1 server; do :; done\\n" }
  server: { lan: a }
`
  succeeded(await home.runViolin(['apply', '-'], { input }))
  await remove(home, 'waiting')
})
