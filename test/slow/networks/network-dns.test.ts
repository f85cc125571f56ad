/**
 * Names and IPv6 in a private network. h1 runs the name server of the LAN, h2 systemd-resolved, and h3 has IPv6 disabled.
 * h4 runs no daemon: it is a device, and the name server of the exit h3.
 */
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import type { NetworkShow } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { Device } from '../../support/nat/device.ts'
import { ResolvedHost, startExampleServer } from './resolved.ts'
import { nearMs, refused, succeeded, until } from '../../support/world.ts'

const lab = await Lab.create(['h1', 'h2', 'h3', 'h4'].map((name) => ({ name, delayMs: nearMs })))
after(() => lab[Symbol.asyncDispose]())
const h1 = lab.host('h1')
const h2 = lab.host('h2')
const h3 = lab.host('h3')
const h4 = lab.host('h4')
const hostsFile = join(h1.folder, 'hosts')
for (const host of lab.hosts) {
  mkdirSync(host.folder, { recursive: true, mode: 0o700 })
  const settings = {
    hostsFile: host === h1 ? hostsFile : null,
    dnsServers: [(host === h3 ? h4 : h1).address],
    exit: true
  }
  writeFileSync(join(host.folder, 'settings.json'), JSON.stringify(settings))
}
const lanServer = await startExampleServer(h1, '0.0.0.0', '192.0.2.1')
const exitServer = await startExampleServer(h4, h4.address, '192.0.2.2')
const corpServer = await startExampleServer(h3, '0.0.0.0', '192.0.2.3')
after(() => [lanServer, exitServer, corpServer].forEach((server) => server.close()))
const system = await ResolvedHost.create(h2, h1.address)
await system.startResolved()

const sh = async (host: LabHost, script: string): Promise<string> =>
  succeeded(await host.run(['sh', '-ec', script])).stdout.trim()
const shown = (name = 'home'): Promise<NetworkShow> =>
  h1.json('network', 'show', name) as Promise<NetworkShow>
const finds = (name: string, addresses: readonly string[]): Promise<unknown> =>
  until(
    `${name} at ${addresses.join()}`,
    () => system.addressesOf(name),
    (all) => isDeepStrictEqual(all, addresses)
  )
const reaches = (host: LabHost, address: string): Promise<unknown> =>
  until(
    `an answer of ${address}`,
    () => host.run(['ping', '-c1', '-W2', address]),
    ({ status }) => status === 0
  )
const traces = (): Promise<string> =>
  system.sh(
    'resolvectl dns; resolvectl domain; cat /etc/hosts /etc/resolv.conf; ls /run/systemd/resolve/netif || :'
  )
const clean = await traces()

let prefix = ''
const both = (last: number): string[] => [`10.84.3.${last}`, `${prefix}${last}`]

test('members of a new network reach each other by IPv6, and a host with IPv6 disabled by IPv4', async () => {
  await sh(h3, 'echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6')
  const created = await h1.violin('network', 'create', 'home', '--name', 'h1', '--subnet', '10.84.3.0/24')
  const [, token = ''] = /^violin network join (\S+)$/m.exec(created) ?? []
  await system.violin('network', 'join', token, '--name', 'h2', '--via', h1.address)
  await h3.violin('network', 'join', token, '--name', 'h3', '--via', h1.address)
  const { ipv6 = '', members } = await shown()
  assert.match(ipv6, /^fd[\da-f]{2}(:[\da-f]+){0,2}::\/64$/)
  prefix = ipv6.replace('/64', '')
  assert.deepEqual(
    members.map((member) => [member.address, member.ipv6]),
    [both(1), both(2), ['10.84.3.3', undefined]]
  )
  await reaches(h2, `${prefix}1`)
  await reaches(h3, '10.84.3.2')
  assert.equal(await sh(h3, 'ip -6 address'), '')
  assert.deepEqual(readFileSync(hostsFile, 'utf8').match(/^\S+ h[23]\..*/gm), [
    ...both(2).map((address) => `${address} h2.home.violin h2`),
    '10.84.3.3 h3.home.violin h3'
  ])
})

test('systemd-resolved finds members by DNS, and asks the usual server for other names', async () => {
  assert.deepEqual(await system.addressesOf('h1'), both(1))
  assert.deepEqual(await system.addressesOf('h1.home.violin'), both(1))
  await finds('h3', ['10.84.3.3'])
  assert.deepEqual(await system.addressesOf('nobody.home.violin'), [])
  for (const address of both(1)) assert.equal(await system.sh(`dig +short -x ${address}`), 'h1.home.violin.')
  assert.deepEqual(await system.addressesOf('www.example'), ['192.0.2.1'])
  assert.deepEqual([...new Set(lanServer.asked)], ['www.example'])
  await system.sh('ping -c1 -w20 h1')
})

test('a member leaves port 53 to others, and resolves nothing for strangers', async () => {
  await system.sh('test "$(dig +short @10.84.3.1 www.example)" = 192.0.2.1')
  assert.equal(await sh(h3, 'dig +short +tcp -p 253 @10.84.3.1 h2.home.violin'), '10.84.3.2')
  assert.match(await sh(h3, 'dig -p 253 @10.84.3.1 www.example'), /status: REFUSED/)
  // The source address is a member's, but the query arrives on the interface to the LAN.
  await sh(h3, `ip route add 10.84.3.1 via ${h1.address}`)
  const { stdout } = await h3.run('dig +tries=1 +time=2 -b 10.84.3.3 -p 253 @10.84.3.1 h2'.split(' '))
  await sh(h3, 'ip route del 10.84.3.1')
  assert.match(stdout, /no servers could be reached/)
})

test('the names are back after systemd-resolved has lost its settings', async () => {
  await system.stopResolved()
  await system.sh('rm -r /run/systemd/resolve')
  await system.startResolved()
  await finds('h1', both(1))
  await system.sh('resolvectl revert violin0')
  await finds('h1', both(1))
})

test('another program cannot remove the IPv6 address for good', async () => {
  await sh(h1, `ip address del ${prefix}1/64 dev violin0`)
  await reaches(h2, `${prefix}1`)
})

test('the hosts file has the names while the daemon restarts; a busy port is reported and taken later', async () => {
  await system.violin('settings', 'set', 'hostsFile', '/etc/hosts')
  await h2.killDaemon()
  const serve = `require('node:net').createServer().listen(253, () => console.log('listening'))`
  const other = h2.spawn([process.execPath, '-e', serve])
  await new Promise((resolve) => void other.stdout?.once('data', resolve))
  await system.startDaemon()
  await until(
    'a warning',
    () => h2.violin('network', 'show', 'home'),
    (text) => text.replaceAll(/\s+/g, ' ').includes('another program uses port 253 of 10.84.3.2')
  )
  await finds('h1', both(1))
  other.kill()
  await until(
    'the name server',
    () => h2.run('dig +short +tries=1 -p 253 @10.84.3.2 h1'.split(' ')),
    ({ stdout }) => stdout === '10.84.3.1\n'
  )
  await h2.killDaemon()
  assert.deepEqual(await system.addressesOf('h1'), both(1))
  assert.equal(await system.sh('dig +short h1.home.violin'), '10.84.3.1')
  assert.deepEqual(await system.addressesOf('www.example'), ['192.0.2.1'])
  await system.startDaemon()
})

test("members use the owner's records, and other domains only if they have named them", async () => {
  const file = join(h1.folder, 'home.yaml')
  const names = `dns:
  records: { "*.h1.home.violin": h1, git.home.violin: 10.84.3.3, shop.example: h3 }
  servers: { corp.example: h3, bank.example: h3, site.example: 192.168.77.4 }`
  writeFileSync(file, `${await h1.violin('network', 'export', 'home')}\n${names}`)
  assert.match(await h1.violin('plan', file), /record git\.home\.violin.*10\.84\.3\.3/)
  await h1.violin('up', file)
  writeFileSync(file, await h1.violin('network', 'export', 'home'))
  assert.doesNotMatch(await h1.violin('plan', file), /dns/)
  await finds('app.h1.home.violin', both(1))
  assert.match(readFileSync(hostsFile, 'utf8'), /^10\.84\.3\.3 git\.home\.violin git$/m)
  assert.deepEqual(await system.addressesOf('shop.example'), ['192.0.2.1'])
  assert.match(await h2.violin('network', 'show', 'home', '--json'), /--accept-domain corp\.example/)
  await system.violin(
    ...'network join home --accept-domain corp.example --accept-domain shop.example'.split(' ')
  )
  const answers = await system.sh('dig +short a.corp.example shop.example www.shop.example bank.example')
  assert.equal(answers, '192.0.2.3\n10.84.3.3\n192.0.2.1\n192.0.2.1')
  assert.match(await sh(h3, 'dig -p 253 @10.84.3.2 a.corp.example'), /status: REFUSED/)
})

test('a host with an exit sends no query to its LAN, also without a daemon', async () => {
  await sh(h3, `sysctl -qw net.ipv4.ip_forward=1; ip route add default via ${h4.address}`)
  await h3.violin('network', 'exit', 'offer', 'home')
  await h1.violin('network', 'exit', 'allow', 'home', 'h3')
  // As DHCP would.
  await system.sh(`resolvectl dns eth0 ${h1.address}; resolvectl domain eth0 lan`)
  await system.violin('network', 'exit', 'use', 'home')
  const before = lanServer.asked.length
  await finds('first.example', ['192.0.2.2'])
  await finds('b.corp.example', ['192.0.2.3'])
  assert.equal(await sh(h2, `dig +short @${h1.address} app.h1.home.violin`), '10.84.3.1')
  assert.equal(await sh(h2, `dig +short @${h1.address} direct.example`), '192.0.2.2')
  assert.equal(await sh(h2, 'dig +short +tcp -p 253 @10.84.3.2 own.example'), '192.0.2.2')
  assert.match(await sh(h3, 'dig -p 253 @10.84.3.2 other.example'), /status: REFUSED/)
  await system.run('dig', '+tries=1', '+time=1', 'printer.lan')
  await h2.killDaemon()
  await finds('second.example', ['192.0.2.2'])
  await system.startDaemon()
  assert.deepEqual(lanServer.asked.slice(before), [])
  await system.violin('network', 'exit', 'off')
  await finds('third.example', ['192.0.2.1'])
  await system.sh('resolvectl revert eth0')
})

test('members and devices find each other, and a portal or an exit resolves other names', async (t) => {
  await using phone = new Device(h4)
  await phone.up(await h1.violin('network', 'device', 'add', 'home', 'phone'))
  const answers = (words: string, expected: string): Promise<unknown> =>
    until(
      `${expected} for ${words}`,
      () => phone.run('dig', '+short', '+tries=1', ...words.split(' ')),
      ({ stdout }) => stdout === `${expected}\n`
    )
  await answers('h2', '10.84.3.2')
  await answers('+tcp h2.home.violin AAAA', `${prefix}2`)
  await answers('h3.home.violin ANY', '10.84.3.3')
  await answers('-x 10.84.3.4', 'phone.home.violin.')
  await answers('www.example', '192.0.2.1')
  await answers('app.h1.home.violin', '10.84.3.1')
  await answers('a.corp.example', '192.0.2.1')
  await sh(
    h1,
    'sysctl -qw net.ipv4.ip_forward=1; ip link add site type veth; ip address add 192.168.77.4/24 dev site; ip link set site up'
  )
  t.after(() => sh(h1, 'ip link del site'))
  await h1.violin(...'network join home --accept-domain example --route 192.168.77.0/24'.split(' '))
  for (const transport of ['+notcp', '+tcp']) {
    await answers(`${transport} a.corp.example`, '192.0.2.3')
    assert.match((await phone.run('dig', transport, 'device.site.example')).stdout, /SERVFAIL/)
  }
  // The portal asks a server of its site only for itself.
  assert.equal(await sh(h1, 'dig +short -p 253 @10.84.3.1 own.site.example'), '192.0.2.1')
  assert.ok(!lanServer.asked.includes('device.site.example'))
  await finds('phone', both(4))
  assert.equal(await sh(h3, 'dig +short -p 253 @10.84.3.3 phone.home.violin'), '10.84.3.4')
  await h1.violin('network', 'device', 'set', 'home', 'phone', '--exit', 'h3')
  await answers('private.example', '192.0.2.2')
  assert.ok(!lanServer.asked.includes('private.example'))
  await h1.violin('network', 'device', 'remove', 'home', 'phone')
  await finds('phone', [])
})

test('the owner gives IPv6 to a network without it, and the IPv4 addresses stay', async () => {
  await h1.violin('network', 'create', 'old', '--no-ipv6', '--subnet', '10.84.4.0/24')
  await system.violin('network', 'join', 'old')
  assert.equal((await shown('old')).ipv6, undefined)
  assert.equal(await sh(h2, 'ip -6 address show dev violin1'), '')
  refused(await h2.runViolin(['network', 'ipv6', 'old']), /owner/)
  await h1.violin('network', 'ipv6', 'old')
  const { members } = await shown('old')
  for (const { ipv6 = '' } of members) await reaches(h1, ipv6)
  await until(
    'the new address',
    () => h2.run('dig +short +tries=1 -p 253 @10.84.4.2 h1.old.violin ANY'.split(' ')),
    ({ stdout }) => stdout === `10.84.4.1\n${members[0]?.ipv6}\n`
  )
})

test('leaving removes every trace from systemd-resolved', async () => {
  assert.match(await traces(), /10\.84\.3\.2:253.*home\.violin/s)
  for (const name of ['old', 'home']) await system.violin('network', 'leave', name)
  assert.equal(await traces(), clean)
  assert.equal(await sh(h2, 'ss -Htuln sport = 253'), '')
  assert.deepEqual(await system.addressesOf('h1'), [])
})
