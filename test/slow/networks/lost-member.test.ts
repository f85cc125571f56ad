/** A member finds its mesh again after the only host that it can dial has got another address. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { spareMs } from '#frame/paths/underlay-paths.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { sh } from '../../support/exit-world.ts'
import { emptyHosts } from '../../support/joining.ts'
import { succeeded, until } from '../../support/world.ts'

const lab = await emptyHosts(3)
after(() => lab[Symbol.asyncDispose]())
const [server, member, stranger] = lab.hosts as [LabHost, LabHost, LabHost]

const invite = async (): Promise<string> => ((await server.json('invite')) as { token: string }).token
const notices = async (...command: readonly string[]): Promise<string> =>
  succeeded(await member.runViolin(command)).stderr

async function moveServer(port: number): Promise<void> {
  await server.violin('daemon', '--stop')
  await server.violin('daemon', '--detach', '--listen', `0.0.0.0:${port}`)
}

async function isConnectedTo(port: number): Promise<boolean> {
  const { stdout } = succeeded(await member.run(['ss', '-Htn', 'state', 'established', `dport = :${port}`]))
  return stdout.trim() !== ''
}

for (const host of lab.hosts) host.presetSettings({ mdns: false })
await server.violin('network', 'create', 'home', '--name', 'server')
const usedInvite = await invite()
// As behind a NAT, the server cannot dial the member.
await member.violin('join', usedInvite, '--name', 'member', '--listen', '127.0.0.1:4700')
await member.violin('network', 'join', usedInvite)

test('a used invite warns if nobody answers, and connects with --via', async () => {
  await moveServer(5001)
  assert.match(await notices('join', usedInvite), /warning: no member answers at .*4780/)
  assert.match((await member.runViolin(['doctor', '--network'])).stdout, /--via\s+ADDRESS/)
  const via = `${server.address}:5001`
  assert.doesNotMatch(await notices('network', 'join', usedInvite, '--via', via), /no member answers/)
  assert.ok(await isConnectedTo(5001))
})

test('--via needs no invite', async () => {
  await moveServer(5002)
  await member.violin('network', 'join', 'home', '--via', `${server.address}:5002`)
  assert.ok(await isConnectedTo(5002))
})

test('a daemon that starts later dials the addresses of a new invite', async () => {
  await member.violin('daemon', '--stop')
  await moveServer(5003)
  assert.match(await notices('join', await invite()), /already a member.*violin rejoin/s)
  await member.violin('daemon', '--detach')
  await until('a connection to the server', () => isConnectedTo(5003), Boolean)
})

test('an expired invite gives its addresses', async () => {
  await moveServer(5004)
  const { token } = (await server.json('invite', '--expires', '1s')) as { token: string }
  await setTimeout(2_000)
  assert.match((await stranger.runViolin(['join', token])).stderr, /expired/)
  await member.violin('join', token)
  assert.ok(await isConnectedTo(5004))
})

test('an invite that another host has used up gives its addresses', async () => {
  await moveServer(5005)
  const { token } = (await server.json('invite', '--uses', '1')) as { token: string }
  await stranger.violin('join', token, '--name', 'stranger')
  await member.violin('join', token)
  assert.ok(await isConnectedTo(5005))
})

/** Returns whether `stranger` sends a datagram to the private address of `server`, during an action or a ping after it. */
async function probesPrivateAddress(action: () => Promise<unknown>): Promise<boolean> {
  await sh(
    stranger,
    `nft 'table ip seen { chain out { type filter hook output priority 0; ip daddr 192.168.78.1 meta l4proto udp counter; }; }'`
  )
  await action()
  await stranger.violin('ping', 'server')
  return /packets [1-9]/.test(await sh(stranger, 'nft list table ip seen; nft delete table ip seen'))
}

/** Keeps the trunk from resting for longer than the pause between two probes of a spare address. */
async function pingOften(): Promise<void> {
  const endMs = performance.now() + 1.2 * spareMs
  while (performance.now() < endMs) await stranger.violin('ping', 'server')
}

test('with dialPrivate false, a trunk probes no private address through the default route', async () => {
  await sh(
    server,
    'ip link add own up type veth peer name far; ip link set far up; ip address add 192.168.78.1/24 dev own'
  )
  await sh(
    stranger,
    'ip link add uplink up type veth peer name sink; ip link set sink up; ip route replace default dev uplink'
  )
  await stranger.violin('daemon', '--detach')
  await stranger.violin('settings', 'set', 'dialPrivate', 'false')
  assert.equal(await probesPrivateAddress(() => stranger.violin('network', 'join', 'home')), false)
})

test('a running trunk follows a change of dialPrivate', async () => {
  await stranger.violin('settings', 'set', 'dialPrivate', 'true')
  assert.ok(await probesPrivateAddress(pingOften))
  await stranger.violin('settings', 'set', 'dialPrivate', 'false')
  await until(
    'no probes',
    () => probesPrivateAddress(pingOften),
    (probes) => !probes,
    40_000
  )
  await stranger.violin('network', 'leave', 'home')
})

for (const [ip, own] of [
  ['192.168.77.1', '192.168.76.1/24'],
  ['fd77::1', 'fd76::1/64']
] as const)
  test(`with dialPrivate false, ${ip} is dialled only by a specific route`, async () => {
    const shell = async (script: string): Promise<string> =>
      succeeded(await member.run(['sh', '-ec', script])).stdout
    const family = ip.includes(':') ? '-6' : '-4'
    // The uplink ends in this host's namespace. A dial leaves an entry in its neighbour table.
    await shell(`ip link add uplink type veth peer name sink; ip link set uplink up; ip link set sink up
      ip address add ${own} dev uplink; ip ${family} route replace default dev uplink`)
    const isDialled = async (): Promise<boolean> => {
      await member.violin('join', usedInvite, '--via', ip)
      return (await shell(`ip ${family} neighbour show dev uplink nud all`)).includes(ip)
    }
    await member.violin('settings', 'set', 'dialPrivate', 'false')
    assert.equal(await isDialled(), false)
    await shell(`ip route add ${ip} dev uplink`)
    assert.equal(await isDialled(), true)
    await shell('ip link delete uplink')
  })
