/** Creates a private network of machines that are in no mesh yet, with one command on each, like a new user. */
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, renameSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { connectApi } from '#api/client.ts'
import type { NetworkShow } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { unanswered } from '../../support/failures.ts'
import { nearMs, refused, succeeded, until } from '../../support/world.ts'

const lab = await Lab.create(['h1', 'h2', 'h3'].map((name) => ({ name, delayMs: nearMs })))
after(() => lab[Symbol.asyncDispose]())
const h1 = lab.host('h1')
const h2 = lab.host('h2')
const h3 = lab.host('h3')
const ownNames = '127.0.0.1 localhost\n'
const hostsFile = (host: LabHost): string => join(host.folder, 'hosts')
for (const host of lab.hosts) {
  mkdirSync(host.folder, { recursive: true, mode: 0o700 })
  writeFileSync(hostsFile(host), ownNames)
  writeFileSync(join(host.folder, 'settings.json'), JSON.stringify({ hostsFile: hostsFile(host) }))
}

/** Returns the address that a host knows for a name. */
function addressOf(host: LabHost, name: string): string {
  const line = readFileSync(hostsFile(host), 'utf8')
    .split('\n')
    .find((one) => one.split(' ').includes(name))
  return line?.split(' ')[0] ?? assert.fail(`${host.name} does not know ${name}`)
}
const ping = async (host: LabHost, address: string): Promise<unknown> =>
  until(
    `an answer of ${address}`,
    () => host.run(['ping', '-c', '1', '-W', '2', address]),
    ({ status }) => status === 0
  )
const leftovers = async (host: LabHost): Promise<string> =>
  succeeded(await host.run(['sh', '-c', 'ip -brief link; ip route; ip rule'])).stdout.replaceAll(
    / <[^>]*>/g,
    ''
  )
const clean = await leftovers(h2)

test('one command on each machine connects them, by address and by name', async () => {
  // No address of the invite leads anywhere from here.
  const announced = ['192.0.2.1', '2001:db8::1', '192.0.2.2'].flatMap((address) => ['--announce', address])
  const created = succeeded(await h1.runViolin(['network', 'create', 'home', '--name', 'h1', ...announced]))
  const [, token = ''] = /^violin network join (violin1-\S+)$/m.exec(created.stdout) ?? []
  const joined = succeeded(
    await h2.runViolin(['network', 'join', token, '--name', 'h2', '--via', h1.address])
  )
  assert.match(joined.stdout + joined.stderr, /found the private network home of h1$/m)
  await ping(h1, addressOf(h1, 'h2'))
  await ping(h2, addressOf(h2, 'h1.home.violin'))
  const { members } = (await h2.json('network', 'show', 'home')) as NetworkShow
  assert.deepEqual(
    members.map(({ name, self, path }) => ({ name, self, path })),
    [
      { name: 'h1', self: false, path: 'direct' },
      { name: 'h2', self: true, path: null }
    ]
  )
  // Addresses inside a VIOLIN are not announced: they work only while the hosts reach each other in another way.
  const { listen } = await connectApi(h1.api).about({})
  const places = listen.map((address) => address.split('/')[2])
  assert.deepEqual(places, ['192.0.2.1', '2001:db8::1', '192.0.2.2', h1.address])
})

test('a host is back in the network after a reboot, with its address', async () => {
  const address = addressOf(h1, 'h2')
  await h2.killAll()
  await until(
    'no interface',
    () => leftovers(h2),
    (now) => now === clean
  )
  await h2.startDaemon()
  await ping(h2, addressOf(h2, 'h1'))
  assert.equal(addressOf(h1, 'h2'), address)
  await ping(h1, address)
})

test('the LAN of a site is reached only by members that accept its route', async () => {
  const site = `${lab.plan.name}-site`
  const commands = [
    `ip netns add ${site}`,
    `ip link add site type veth peer name eth0 netns ${site}`,
    'ip address add 192.168.7.1/24 dev site',
    'ip link set site up',
    `ip -n ${site} address add 192.168.7.9/24 dev eth0`,
    `ip -n ${site} link set eth0 up`
  ]
  succeeded(await h1.run(['sh', '-ec', commands.join('\n')]))
  try {
    refused(
      await h1.runViolin(['network', 'join', 'home', '--route', '192.168.7.0/24']),
      /IP forwarding is disabled/
    )
    succeeded(await h1.run(['sh', '-c', 'echo 1 >/proc/sys/net/ipv4/ip_forward']))
    succeeded(await h1.runViolin(['network', 'join', 'home', '--route', '192.168.7.0/24']))
    const astray = await h2.runViolin(['network', 'join', 'home', '--route', '8.8.8.0/24'])
    assert.match(astray.stderr, /"8\.8\.8\.0\/24" is not the subnet of a site; /)
    unanswered(await h2.run(['ping', '-c', '1', '-W', '1', '192.168.7.9']))
    succeeded(await h2.runViolin(['network', 'join', 'home', '--accept-routes']))
    await ping(h2, '192.168.7.9')
    // Without UDP, the address of h1 at its site answers only through the private network itself.
    const drop = `add table inet t; add chain inet t c { type filter hook output priority 0; }; add rule inet t c ip daddr ${h1.address} meta l4proto udp drop`
    succeeded(await h2.run(['nft', drop]))
    // The next session has that address as a candidate.
    await h2.killAll()
    await h2.startDaemon()
    await ping(h2, '192.168.7.9')
    const { stdout } = await h2.run(['ping', '-c', '80', '-i', '0.05', '192.168.7.9'])
    assert.match(stdout, / 0% packet loss/)
    assert.match(await h2.violin('ping', 'h1'), /^frames of home: over TCP/m)
  } finally {
    await h2.run(['nft', 'delete table inet t'])
    await h1.run(['ip', 'netns', 'delete', site])
  }
})

test('a route that contains the only address of its router carries all traffic but that of the mesh', async () => {
  const sh = async (host: LabHost, script: string) => succeeded(await host.run(['sh', '-ec', script]))
  const routeOfH1 = async () => (await sh(h2, `ip route get ${h1.address}`)).stdout
  const isAccepted = (route: string) => route.includes(' dev violin0 ')
  await sh(h2, 'ip route replace default dev eth0; ip route del 10.77.0.0/24')
  try {
    await h1.violin('network', 'join', 'home', '--route', `${h1.address}/32`)
    await until('the accepted route', routeOfH1, isAccepted)
    await h2.killAll()
    await h2.startDaemon()
    await until('the route after a reboot', routeOfH1, isAccepted)
    await ping(h2, h1.address)
    assert.match(await h2.violin('ping', 'h1'), /^h1: direct.*\nframes of home: direct/)
    // As systemd-networkd does when it restarts.
    await sh(h2, 'ip rule flush protocol 218')
    await until('the restored rules', routeOfH1, isAccepted)
    const { status, stdout } = await h2.run(['timeout', '1', 'ip', '-4', 'monitor', 'route'])
    assert.deepEqual({ status, stdout }, { status: 124, stdout: '' })
  } finally {
    await sh(h2, `ip route add 10.77.0.0/24 dev eth0 proto kernel src ${h2.address}; ip route del default`)
  }
  await until('the own route of h2', routeOfH1, (route) => !isAccepted(route))
})

test('root reaches the TCP ports of a member that have the numbers of trunk ports', async () => {
  const { stderr } = await h2.run(['busybox', 'nc', '-w', '5', addressOf(h2, 'h1'), '4822'])
  assert.match(stderr, /Connection refused/)
})

test('the owner can admit each host itself', async () => {
  const token = await lab.invite(1)
  succeeded(await h1.runViolin(['network', 'create', 'office', '--approve']))
  succeeded(await h2.runViolin(['network', 'leave', 'home']))
  refused(
    await h2.runViolin(['network', 'join', 'office']),
    /admits only hosts .* violin offer office\/lan --to h2/
  )
  await h1.violin('offer', 'office/lan', '--to', 'h2')
  succeeded(await h2.runViolin(['network', 'join', 'office']))
  await ping(h2, addressOf(h2, 'h1.office.violin'))
  refused(
    await h2.runViolin(['network', 'create', 'clash', '--subnet', '10.77.0.0/25']),
    /10\.77\.0\.0\/25 .*overlaps the route 10\.77\.0\.0\/24 \(eth0\) of this host/
  )
  // An invite leads to the only network that the host can join.
  succeeded(await h3.runViolin(['network', 'join', token, '--name', 'h3', '--via', h1.address]))
  await ping(h3, addressOf(h3, 'h1'))
})

test('nothing stays of a network that a host left, or that was deleted', async () => {
  const file = hostsFile(h2)
  renameSync(file, `${file}.away`)
  mkdirSync(file)
  const left = succeeded(await h2.runViolin(['network', 'leave', 'office']))
  assert.match(left.stdout + left.stderr, /are still here: EISDIR/)
  assert.equal(await leftovers(h2), clean)
  rmdirSync(file)
  renameSync(`${file}.away`, file)
  await until(
    'no names after a failed write',
    () => Promise.resolve(readFileSync(file, 'utf8')),
    (text) => text === ownNames
  )
  await h1.violin('delete', 'home', '--yes')
  await until(
    'no names',
    () => Promise.resolve(readFileSync(hostsFile(h3), 'utf8')),
    (text) => text === ownNames
  )
  await until(
    'no interface',
    () => leftovers(h3),
    (now) => !now.includes('violin')
  )
  // Its last member is its owner.
  succeeded(await h1.runViolin(['network', 'leave', 'office']))
  assert.deepEqual(await h1.json('list'), [])
  assert.equal(readFileSync(hostsFile(h1), 'utf8'), ownNames)
})
