/** The kernel forwards between the `netns` machines of one host, and nothing else changes. Each test begins with cached flows. */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, beforeEach, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { flowLeaseMs } from '#core/shortcuts/flow-cache.ts'
import { readPcapng } from '../../frame/pcapng-reader.ts'
import { assertCached, cacheNetwork, inNetwork, networkOf, sliceOf } from '../../support/cache-namespace.ts'
import { isAnswered } from '../../support/failures.ts'
import { apply, clientOf, exec, inside, meshOf, remove, show, until } from '../../support/world.ts'

const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const host = lab.host('p1')
const net = clientOf(host).violin('net')
const topology = `
name: net
defaults: { driver: netns, on: p1 }
lans: { lan: { subnet: 10.0.0.0/24 } }
hosts: { a: { lan: lan, ip: 10.0.0.1 }, b: { lan: lan, ip: 10.0.0.2 }, c: { lan: lan, users: true } }
`
await apply(host, topology)

const sh = (machine: string, script: string) => inside(host, `net/${machine}`, 'sh', '-ec', script)
const answers = async () => isAnswered(await exec(host, 'net/a', 'ping', '-c1', '-W1', 'b'))
/** Returns the number of pings that a machine has received. */
const echoesAt = async (machine: string) =>
  Number(await sh(machine, "awk '/^Icmp: [0-9]/ { print $10 }' /proc/net/snmp"))

async function countersOf(machine: string) {
  return (await net.stats()).nics.find(({ entity }) => entity === machine) ?? assert.fail()
}

beforeEach(async () => {
  await until('an answer', answers, Boolean)
  await assertCached(host, 'net/a', 'b')
})

test('a machine with users of its own gets cached flows', () => assertCached(host, 'net/c', 'b'))

test('counters include cached frames, also those of a removed flow', async () => {
  for (const end of [() => net.show(), () => net.setLink('a:eth0', { delay: '1ms' })]) {
    const sender = await countersOf('a')
    const receiver = await countersOf('b')
    await sh('a', 'ping -qAc1000 -s958 b')
    await end()
    const frames = (await countersOf('a')).txFrames - sender.txFrames
    const bytes = (await countersOf('b')).rxBytes - receiver.rxBytes
    // The machines also send a few solicitations.
    assert.ok(frames >= 1_000 && frames < 1_020, `${frames} frames`)
    assert.ok(bytes >= 1e6 && bytes < 1e6 + 3_000, `${bytes} bytes`)
  }
  await net.resetLink('a:eth0')
})

const obstacles: Record<string, [begin: () => Promise<unknown>, end: () => Promise<unknown>]> = {
  'a cut': [() => net.linkDown('b:eth0'), () => net.linkUp('b:eth0')],
  'a lost carrier': [() => net.linkDown('b:eth0', { carrier: true }), () => net.linkUp('b:eth0')],
  'a loss at the sender': [() => net.setLink('a:eth0', { loss: '100%' }), () => net.resetLink('a:eth0')],
  'an access rule': [
    () => apply(host, `${topology}admit: members\naccess: { rules: [{ from: c, to: a }] }`),
    () => apply(host, `${topology}admit: members\naccess: { default: allow }`)
  ]
}
for (const [name, [begin, end]] of Object.entries(obstacles))
  test(`${name} stops a running stream before the command returns`, async () => {
    await using _stream = await net.spawn('a', ['ping', '-q', '-i', '0.002', '-w', '60', 'b'])
    await begin()
    const before = await echoesAt('b')
    assert.equal(await answers(), false)
    assert.equal(await echoesAt('b'), before)
    await end()
  })

test('no frame is lost or doubled while flows enter and leave the cache', async () => {
  const sent = async () =>
    Number(
      await sh(
        'a',
        'awk \'/^Icmp: [A-Z]/ { while ($i != "OutEchos") i++ } /^Icmp: [0-9]/ { print $i }\' /proc/net/snmp'
      )
    )
  const sentBefore = await sent()
  const receivedBefore = await echoesAt('b')
  const stream = await net.spawn('a', ['ping', '-q', '-i', '0.002', '-w', '60', 'b'])
  for (let i = 0; i < 10; i++) {
    await net.setLink('b:eth0', { delay: '1ms' })
    await net.resetLink('b:eth0')
  }
  await stream[Symbol.asyncDispose]()
  await sh('a', 'while killall -q ping; do sleep 0.1; done; ping -c1 b')
  assert.equal((await echoesAt('b')) - receivedBefore, (await sent()) - sentBefore)
})

for (const target of ['b:eth0', 'lan'])
  test(`a capture of ${target} has every frame`, async () => {
    const file = join(host.folder, '..', 'frames.pcapng')
    const capture = await net.capture(target, file)
    await sh('a', 'ping -qAc50 -s958 b')
    await capture.stop()
    assert.equal(
      readPcapng(readFileSync(file)).frames.filter(({ data }) => data.length === 1_000).length,
      100
    )
  })

test('a trace sees its probe', async () => {
  assert.match(await host.violin('trace', 'net/a', 'b'), /b:eth0/)
})

test('a hub floods the frames of a former flow', async () => {
  await apply(host, topology.replace('/24 }', '/24, switching: hub }'))
  const before = (await countersOf('c')).rxFrames
  await sh('a', 'ping -qAc50 b')
  assert.ok((await countersOf('c')).rxFrames - before >= 100)
  await apply(host, topology)
})

test('a machine cannot use the flow of another by its MAC', async () => {
  const macOf = (machine: string) => sh(machine, 'cat /sys/class/net/eth0/address')
  const [a, b, c] = await Promise.all(['a', 'b', 'c'].map(macOf))
  const before = await echoesAt('b')
  await sh(
    'c',
    `ip link set eth0 address ${a}; arp -s 10.0.0.2 ${b}; ping -c1 -W1 b || :; ip link set eth0 address ${c}`
  )
  assert.equal(await echoesAt('b'), before)
})

test('frames to an interface that is down count as dropped', async () => {
  await sh('b', 'ip link set eth0 down')
  await until(
    'a drop',
    async () =>
      (await answers()) || (await countersOf('b')).drops.some(({ reason }) => reason === 'interface-down'),
    Boolean
  )
  assert.equal(await answers(), false)
  await sh('b', 'ip link set eth0 up')
})

test('flows outlast the daemon, but not a frozen slice', async () => {
  const network = await networkOf(host, 'net/a')
  const ping = () => inNetwork(network, 'ping', '-c1', '-W2', '10.0.0.2')
  // ARP would need the forwarder.
  await sh('a', `arp -s 10.0.0.2 ${await sh('b', 'cat /sys/class/net/eth0/address')}`)
  await host.stopDaemon()
  await sleep(flowLeaseMs)
  process.kill(sliceOf(host), 'SIGSTOP')
  try {
    ping()
    await sleep(flowLeaseMs)
    assert.throws(ping, { stdout: / 100% packet loss/ })
  } finally {
    process.kill(sliceOf(host), 'SIGCONT')
    await host.startDaemon()
  }
})

/** Sends 2,000 frames over an emulated link while the forwarder does not run. Its queue takes 500. */
async function assertOverflowsCounted() {
  await net.setLink('a:eth0', { delay: '1ms' })
  await sh('a', `arp -s 10.0.0.2 ${await sh('b', 'cat /sys/class/net/eth0/address')}`)
  const network = await networkOf(host, 'net/a')
  process.kill(sliceOf(host), 'SIGSTOP')
  try {
    inNetwork(network, 'bash', '-c', 'for _ in {1..2000}; do echo >/dev/udp/10.0.0.2/9; done')
  } finally {
    process.kill(sliceOf(host), 'SIGCONT')
  }
  await until('an answer', answers, Boolean)
  const { frames = 0 } = (await countersOf('a')).drops.find(({ reason }) => reason === 'forwarder-busy') ?? {}
  assert.ok(frames >= 1_400 && frames < 1_520, `${frames} frames`)
  await net.resetLink('a:eth0')
}

test('frames that the forwarder reads too late count as dropped', assertOverflowsCounted)

test('a flow follows a move, and nothing of its port stays', async () => {
  const leftovers = async () => [
    inNetwork(cacheNetwork(host), 'ip', '-o', 'link').split('\n').length,
    inNetwork(cacheNetwork(host), 'nft', 'list', 'chains').split('\n').length,
    readdirSync(`/proc/${sliceOf(host)}/fd`).length
  ]
  const before = await leftovers()
  for (const to of ['p2', 'p1']) {
    await apply(host, topology.replace('b: {', `b: { on: ${to},`))
    await sh('a', 'ping -c1 -W5 b')
  }
  await host.violin('nic', 'add', 'net/c', '--lan', 'lan')
  await host.violin('nic', 'remove', 'net/c', 'eth1')
  assert.doesNotMatch(await sh('c', 'ip link'), /eth1/)
  await until('the removal', leftovers, (now) =>
    now.every((count, index) => count <= (before[index] as number))
  )
})

test('a machine that deletes its veth fails, and starts again', async () => {
  await exec(host, 'net/c', 'ip', 'link', 'del', 'eth0')
  await until(
    'the failure',
    () => show(host, 'net'),
    ({ entities }) => entities.some(({ reason }) => reason.includes('a vNIC was lost'))
  )
  await until(
    'the restart',
    () => exec(host, 'net/c', 'ping', '-c1', 'b'),
    ({ status }) => status === 0
  )
})

test('VIOLIN_FLOW_CACHE=off gives machines TAPs', async () => {
  await remove(host, 'net')
  await host.stopDaemon()
  await host.startDaemon({ VIOLIN_FLOW_CACHE: 'off' })
  await apply(host, topology)
  await sh('a', 'ls /sys/class/net/eth0/tun_flags; ping -c1 -W5 b')
  await assertOverflowsCounted()
})
