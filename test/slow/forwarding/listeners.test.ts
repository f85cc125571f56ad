/**
 * IPv6 works on a vLAN that is too large to flood announcements. No command runs in the machines `near1`… and `far1`…, so they
 * get only the announcements for their own addresses.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { readPcapng } from '../../frame/pcapng-reader.ts'
import { apply, clientOf, exec, inside, sharedMesh, show, until } from '../../support/world.ts'
import { Listening } from './listening.ts'

const host = (await sharedMesh()).host('p1')
const net = clientOf(host).violin('net')
const topology = `
name: net
defaults: { driver: netns }
lans: { lan: { subnet: 10.0.0.0/24, ipv6: "fd00::/64" } }
hosts:
  near: { lan: lan, on: p1, count: 14 }
  far: { lan: lan, on: p2, count: 14 }
  sender: { lan: lan, on: p1 }
  reader: { lan: lan, on: p2, image: router }
  receiver: { lan: lan, on: p2, image: router }
  bridge: { lan: lan, on: p1, image: router }
  changed: { lan: lan, on: p1, ipv6: "fd00::c:1" }
  recorder:
    lan: lan
    on: p1
    image: router
    run: |
      tcpdump -plni eth0 ip6 >/tmp/frames 2>&1 &
      for _ in $(seq 300); do grep -qs listening /tmp/frames && break; sleep 0.1; done
`
await apply(host, topology)

const sh = (machine: string, script: string) => inside(host, `net/${machine}`, 'sh', '-ec', script)
await sh('sender', 'sysctl -w net.ipv6.conf.eth0.accept_dad=1')

async function addressesOf(machine: string): Promise<string[]> {
  const { entities } = await show(host, 'net')
  const { mac, ips } = entities.find(({ name }) => name === machine)?.nics[0] ?? assert.fail()
  const [, b, c, d, e, f] = mac.split(':')
  const global = ips.find((ip) => ip.includes(':')) ?? assert.fail()
  // The first byte of the MAC is 02, and becomes 00.
  return [`fe80::${b}:${c}ff:fe${d}:${e}${f}`, global.replace('/64', '')]
}

async function framesAt(machine: string): Promise<number> {
  return (await net.stats()).nics.find(({ entity }) => entity === machine)?.rxFrames ?? assert.fail()
}

function reaches(address: string): Promise<unknown> {
  const ping = () => exec(host, 'net/sender', 'ping', '-c1', '-W1', '-Ieth0', address)
  return until(`an answer of ${address}`, ping, ({ status }) => status === 0)
}

/** Gives the sender an address until the kernel has checked it. */
async function isDuplicate(address: string): Promise<boolean> {
  await sh('sender', `ip addr add ${address}/128 dev eth0`)
  const state = await until(
    `the check of ${address}`,
    () => sh('sender', 'ip -6 addr show dev eth0 | grep /128'),
    (line) => line.includes('dadfailed') || !line.includes('tentative')
  )
  await sh('sender', `ip addr del ${address}/128 dev eth0`)
  return state.includes('dadfailed')
}

/** The sender starts a further interface, which sends all kinds of announcements. */
async function announce(): Promise<AsyncDisposable> {
  await sh(
    'sender',
    'ip link add link eth0 name new0 address 02:aa:00:12:34:56 type macvlan; ip link set new0 up'
  )
  return {
    [Symbol.asyncDispose]: async () => {
      await sh('sender', 'ip link del new0')
    }
  }
}
const announcements = ['3333ff123456', '333300000002', '333300000016'].map((to) =>
  Buffer.from(`${to}02aa00123456`, 'hex')
)

for (const machine of ['near1', 'far1'])
  test(`${machine} answers at its addresses, and defends them`, async () => {
    for (const address of await addressesOf(machine)) {
      await reaches(address)
      assert.equal(await isDuplicate(address), true, address)
    }
  })

test('programs and captures get all announcements, and other machines none', async () => {
  const file = join(host.folder, '..', 'announcements.pcapng')
  await using reader = new Listening(host, 'net/reader')
  await reader.ready()
  const capture = await net.capture('near2:eth0', file)
  const before = [await framesAt('near3'), await framesAt('far3')]
  await using _interface = await announce()
  for (const start of announcements) await reader.frame('an announcement', start)
  const lines = [/who has fe80::aa:ff:fe12:3456/, /fe12:3456 > ff02::2:/, /fe12:3456 > ff02::16:/]
  // This is the machine's first session. Only its script can have made it a listener for the only probe.
  await until(
    'the lines of tcpdump',
    () => sh('recorder', 'cat /tmp/frames'),
    (text) => lines.every((line) => line.test(text))
  )
  await capture.stop()
  const { frames } = readPcapng(readFileSync(file))
  for (const start of announcements) assert.ok(frames.some(({ data }) => start.equals(data.subarray(0, 12))))
  assert.deepEqual([await framesAt('near3'), await framesAt('far3')], before)
})

test('an address that a command or a change of the topology adds is defended', async () => {
  assert.equal(await isDuplicate('fd00::a:1'), false)
  await sh('far4', 'ip addr add fd00::a:1/64 dev eth0')
  assert.equal(await isDuplicate('fd00::a:1'), true)
  await apply(host, topology.replace('fd00::c:1', 'fd00::c:2'))
  await reaches('fd00::c:2')
  assert.equal(await isDuplicate('fd00::c:2'), true)
})

test('a namespace behind a bridge answers at its address, and defends it', async () => {
  await sh(
    'bridge',
    `ip link add br0 up type bridge mcast_snooping 0
    ip link add outer up type veth peer name inner
    ip link set eth0 master br0
    ip link set outer master br0
    unshare -n sleep 600 >/dev/null 2>&1 &
    while [ "$(readlink /proc/$!/ns/net)" = "$(readlink /proc/$$/ns/net)" ]; do sleep 0.1; done
    ip link set inner netns $!
    nsenter -n -t $! sh -ec 'ip addr add fd00::b:1/64 dev inner; ip link set inner up'`
  )
  await reaches('fd00::b:1')
  assert.equal(await isDuplicate('fd00::b:1'), true)
})

test('a multicast receiver gets its group', async () => {
  await sh('receiver', "socat -u 'UDP6-RECV:5000,ipv6-join-group=[ff05::7]:eth0' - >/tmp/got 2>&1 &")
  const send = async (): Promise<string> => {
    await sh('reader', "echo hello | socat -u - 'UDP6-SENDTO:[ff05::7]:5000'")
    return sh('receiver', 'cat /tmp/got')
  }
  await until('the datagram', send, (text) => text.includes('hello'))
})
