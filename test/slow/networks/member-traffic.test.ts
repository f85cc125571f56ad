/** What the traffic of two members costs the others, and what must keep working although it bypasses the vSwitch. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { NetworkShow } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { nearMs, show, succeeded, until } from '../../support/world.ts'
import { listen, stream } from './group-lab.ts'
import { becomesSilent, firstReplyMs, foundHome, keepPinging, packetsOf } from './resting-lab.ts'

const lab = await Lab.create(['h1', 'h2', 'h3', 'h4', 'h5'].map((name) => ({ name, delayMs: nearMs })))
after(() => lab[Symbol.asyncDispose]())
const [vswitch, standby, idle, one, other] = lab.hosts as [LabHost, LabHost, LabHost, LabHost, LabHost]
const thirds = [vswitch, standby, idle]
const addressOf = await foundHome(lab)
const { members } = (await vswitch.json('network', 'show', 'home')) as NetworkShow
const ipv6Of = (host: LabHost): string => members.find(({ name }) => name === host.name)?.ipv6 as string
const freeAddress = (last: number): string => addressOf(one).replace(/\d+$/, `${last}`)

async function shell(host: LabHost, script: string): Promise<string> {
  return succeeded(await host.run(['bash', '-ec', script])).stdout
}

/** Waits until a host has had three seconds without a stream or fast heartbeats, which would be over 100 packets. */
const staysCalm = (host: LabHost): Promise<number> =>
  until(
    `a calm line at ${host.name}`,
    () => packetsOf(host),
    (packets) => packets < 50
  )

test('a pair that pings wakes neither the vSwitch nor its standby, slowly or fast', async () => {
  using _slow = keepPinging(one, addressOf(other))
  await Promise.all(thirds.map(becomesSilent))
  const packets = await until(
    'few packets',
    () => packetsOf(one),
    (count) => count < 20
  )
  assert.ok(packets >= 6, `${packets} packets`)
  const fast = other.spawn(['ping', '-q', '-i', '0.02', ipv6Of(one)])
  using _fast = { [Symbol.dispose]: () => void fast.kill() }
  await Promise.all(thirds.map(becomesSilent))
  assert.ok((await packetsOf(other)) > 200)
})

test('the requests of ARP and neighbour discovery for a member reach no other member', async () => {
  const received = (): Promise<string[]> =>
    Promise.all([idle, other].map((host) => shell(host, "awk '/violin0/ { print $3 }' /proc/net/dev")))
  const resolve = (address: string): Promise<string> =>
    shell(one, `ip neighbour flush dev violin0; ip neighbour replace ${address} dev violin0 use`)
  const mac = (await shell(other, 'ip -br link show violin0')).split(/ +/)[2] as string
  const before = await received()
  for (const address of [addressOf(other), ipv6Of(other)]) {
    await resolve(address)
    await until(
      `the MAC of ${address}`,
      () => shell(one, `ip neighbour show ${address}`),
      (entry) => entry.includes(`${mac} REACHABLE`)
    )
  }
  assert.deepEqual(await received(), before)
})

test('a floating address follows its holder, and a guest behind a member gets an address by DHCP', async () => {
  const floating = freeAddress(200)
  for (const holder of [other, idle]) {
    await shell(holder, `ip address add ${floating}/32 dev violin0`)
    await shell(holder, `busybox arping -U -c 1 -I violin0 -s ${floating} ${floating} || true`)
    await firstReplyMs(one, floating)
    await shell(holder, `ip address delete ${floating}/32 dev violin0`)
  }
  const guest = freeAddress(201)
  const configuration = join(one.folder, '..', 'udhcpd.conf')
  writeFileSync(configuration, `interface violin0\nstart ${guest}\nend ${guest}\nlease_file /dev/null\n`)
  const server = one.spawn(['busybox', 'udhcpd', '-f', '-a', '1', configuration])
  using _server = { [Symbol.dispose]: () => void server.kill() }
  const inGuest = `until ip link set guest0 up; do sleep 0.1; done
    busybox udhcpc -i guest0 -f -n -q -s /bin/true 2>&1
    ip address add ${guest}/24 dev guest0
    ping -c 1 -w 10 ${addressOf(idle)}`
  const output = await shell(
    other,
    `unshare --net bash -ec '${inGuest}' & sleep 0.5
    ip link add guest0 link violin0 netns $! type macvlan mode bridge
    wait $!`
  )
  assert.match(output, new RegExp(`lease of ${guest} obtained`))
})

for (const [family, group, ownAddress] of [
  ['IPv4', '239.7.7.7', addressOf],
  ['IPv6', 'ff05::7', ipv6Of]
] as const)
  test(`a multicast stream of ${family} reaches only the members that listen`, async () => {
    using _stream = stream(one, ownAddress(one), group)
    await Promise.all([...thirds, other].map(staysCalm))
    {
      using listener = listen(other, group)
      await listener.gets(200)
      await Promise.all(thirds.map(staysCalm))
    }
    await staysCalm(other)
  })

test('a member with a bridge or a capture gets every group', async () => {
  using _stream = stream(one, addressOf(one), '239.7.7.8')
  for (const [begin, end] of [
    ['ip link set violin0 promisc on', 'ip link set violin0 promisc off'],
    ['ip link set violin0 allmulticast on', 'ip link set violin0 allmulticast off'],
    ['ip link add br0 type bridge; ip link set violin0 master br0', 'ip link delete br0']
  ] as const) {
    await staysCalm(idle)
    await shell(idle, begin)
    await until(
      `the stream after \`${begin}\``,
      () => packetsOf(idle),
      (packets) => packets > 200
    )
    await shell(idle, end)
  }
})

test('the first query of SSDP and of mDNS reaches each listener', async () => {
  for (const group of ['239.255.255.250', '224.0.0.251']) {
    using first = listen(idle, group)
    using second = listen(vswitch, group)
    await Promise.all([first.joined, second.joined])
    await staysCalm(idle)
    using _query = stream(other, addressOf(other), group, { count: 1 })
    await Promise.all([first.gets(1), second.gets(1)])
  }
})

test('groups survive access rules, a restart of the daemon and the loss of the vSwitch', async () => {
  const group = '239.7.7.9'
  const rules = 'access:\n  rules:\n    - { from: members, to: members }\n'
  const input = `${await vswitch.violin('network', 'export', 'home')}${rules}`
  succeeded(await vswitch.runViolin(['apply', '-'], { input }))
  using _stream = stream(one, addressOf(one), group)
  using listener = listen(other, group)
  await listener.gets(100)
  await other.stopDaemon()
  await listener.gets(100)
  await other.startDaemon()
  await staysCalm(idle)
  vswitch.disconnect()
  using late = listen(idle, group)
  await late.gets(100)
  assert.equal((await show(one, 'home')).lans[0]?.vswitch.active, standby.name)
  await listener.gets(100)
  await staysCalm(standby)
})

test('a dead member is unreachable', async () => {
  await until(
    'the error of the kernel',
    () => one.run(['ping', '-c', '1', '-W', '5', addressOf(vswitch)]),
    ({ stdout }) => stdout.includes('Destination Host Unreachable')
  )
})
