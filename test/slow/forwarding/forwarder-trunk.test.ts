import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import type { Readable } from 'node:stream'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'
import { maxTapMtu } from '#frame/ethernet.ts'
import type { Report } from '#slice/forwarder/base/contract.ts'
import { needs } from '../../support/abilities.ts'
import { recordTime } from '../../support/time-limits.ts'
import { inNamespace, run } from '../../slice/forwarder/underlay.ts'
import { World } from '../../slice/forwarder/world.ts'

const options = { ...needs('TAP devices'), timeout: 60_000 }
/** Stops a router from sending ICMP. */
const noIcmp =
  'add table ip t; add chain ip t o { type filter hook output priority 0; }; add rule ip t o ip protocol icmp drop'
/** Programs that send 8 MiB to port 9000 of an address, and receive them. */
const sends = `const socket = require('node:net').connect(9000, process.argv[1])
socket.end(Buffer.alloc(8 << 20))
socket.on('error', (error) => { throw error }).resume()`
const receives = `require('node:net').createServer((socket) => {
  socket.resume().on('end', () => { socket.end(); process.exit() })
}).listen(9000, () => console.log('ready'))`
const fixedRole = new URL('./fixed-role-worker.ts', import.meta.url)

test(
  'machines on three hosts reach one another through the vSwitch, at full MTU, unfragmented',
  options,
  async () => {
    await using world = new World('vb-', fixedRole)
    const first = world.add()
    const second = world.add()
    const third = world.add()
    world.connect(first, second)
    world.connect(first, third)
    world.configure()
    const ups = (): number =>
      world.hosts.flatMap((host) => host.reports).filter((report) => report.kind === 'trunk' && report.up)
        .length
    await world.until('the trunks', () => ups() === 4)
    const size = ['-M', 'do', '-s', '1472']
    // Between two edges, so through the switch, and from the switch itself.
    inNamespace(second.machine, 'ping', '-c', '3', '-i', '0.1', '-W', '2', ...size, third.ip)
    inNamespace(first.machine, 'ping', '-c', '3', '-i', '0.1', '-W', '2', ...size, second.ip)
    const fragments = inNamespace(second.host, 'sh', '-c', 'grep ^Ip: /proc/net/snmp | tail -1').split(' ')
    assert.equal(fragments[18], '0')
    assert.equal(fragments[16], '0')
  }
)

test('forwards frames of the largest MTU that a machine can set, also with a delay', options, async () => {
  await using world = new World('vb-', fixedRole)
  const first = world.add()
  const second = world.add()
  world.connect(first, second)
  world.configure()
  await world.until('the trunk', () => first.reports.some((report) => report.kind === 'trunk' && report.up))
  const setMtu = (machine: string, mtu: number): string =>
    run('ip', '-n', machine, 'link', 'set', 'eth0', 'mtu', String(mtu))
  for (const { machine } of [first, second]) {
    assert.throws(() => setMtu(machine, maxTapMtu + 1), /mtu greater than device maximum/)
    setMtu(machine, maxTapMtu)
  }
  const ping = [
    'ping',
    '-c',
    '5',
    '-i',
    '0.1',
    '-W',
    '2',
    '-M',
    'do',
    '-s',
    String(maxTapMtu - 28),
    second.ip
  ]
  inNamespace(first.machine, ...ping)
  first.forwarder.post({ kind: 'port-link', port: first.number, link: { delayMs: 5 } })
  inNamespace(first.machine, ...ping)
})

test('TCP segments travel together, but one by one over a link of 100 Mbit/s', options, async () => {
  await using world = new World('vb-', fixedRole)
  const first = world.add()
  const second = world.add()
  world.connect(first, second)
  world.configure()
  await world.until('the trunk', () => first.reports.some((report) => report.kind === 'trunk' && report.up))
  inNamespace(first.machine, 'ping', '-c', '3', '-i', '0.1', '-W', '2', second.ip)
  const sent = { frames: 0, bytes: 0 }
  /** Sends 8 MiB of TCP; returns the average length of the trunk's frames. */
  const frameBytes = async (id: number): Promise<number> => {
    const receiver = execFile('ip', ['netns', 'exec', second.machine, process.execPath, '-e', receives])
    await once(receiver.stdout as Readable, 'data')
    inNamespace(first.machine, process.execPath, '-e', sends, second.ip)
    first.forwarder.post({ kind: 'status', id })
    const isStatus = (report: Report): boolean => report.kind === 'status' && report.id === id
    await world.until('the status', () => first.reports.some(isStatus))
    const status = first.reports.find(isStatus) as Extract<Report, { kind: 'status' }>
    const { txFrames = 0, txBytes = 0 } = status.trunks[0] ?? {}
    const average = (txBytes - sent.bytes) / (txFrames - sent.frames)
    Object.assign(sent, { frames: txFrames, bytes: txBytes })
    return average
  }
  assert.ok((await frameBytes(1)) > 4000)
  first.forwarder.post({ kind: 'port-link', port: first.number, link: { delayMs: 1 } })
  assert.ok((await frameBytes(2)) > 4000)
  first.forwarder.post({ kind: 'port-link', port: first.number, link: { delayMs: 1, rateBps: 100e6 } })
  assert.ok((await frameBytes(3)) <= 1514)
})

test('detects a path MTU below 1,500 bytes without ICMP', options, async () => {
  await using world = new World('vb-', fixedRole)
  const first = world.add()
  const second = world.add()
  inNamespace(world.underlay.net, 'ip', 'link', 'set', 'v2', 'mtu', '1400')
  world.connect(first, second)
  world.configure()
  await world.until('the trunk', () => first.reports.some((report) => report.kind === 'trunk' && report.up))
  inNamespace(first.machine, 'ping', '-c', '5', '-i', '0.1', '-W', '2', '-M', 'do', '-s', '1472', second.ip)
})

for (const icmp of [true, false])
  test(
    `full-size frames pass again within 2 s after the path MTU drops, ${icmp ? 'with' : 'without'} ICMP`,
    options,
    async () => {
      await using world = new World('vb-', fixedRole)
      const first = world.add()
      const second = world.add()
      const router = world.underlay.router(second)
      if (!icmp) inNamespace(router, 'nft', noIcmp)
      world.connect(first, second)
      world.configure()
      await world.until('the trunk', () =>
        first.reports.some((report) => report.kind === 'trunk' && report.up)
      )
      const ping = (bytes: number, ...more: string[]): string[] => [
        'ping',
        '-D',
        '-i',
        '0.05',
        '-W',
        '2',
        '-M',
        'do',
        '-s',
        String(bytes),
        ...more,
        second.ip
      ]
      inNamespace(first.machine, ...ping(1472, '-c', '10'))
      const pinging = [1472, 56].map((bytes) => inNamespaceLater(first.machine, ...ping(bytes, '-c', '100')))
      for (const mtu of ['1400', '1280']) {
        await setTimeout(500)
        run('ip', '-n', router, 'link', 'set', 'far', 'mtu', mtu)
        await setTimeout(2_000)
      }
      // Short frames measure the delays of this machine.
      const [full, short] = (await Promise.all(pinging)).map(longestGap) as [number, number]
      recordTime('full-size frames after a path lost MTU', 1_000 * (full - short), 2_000)
      inNamespace(first.machine, ...ping(1472, '-c', '1', '-w', '30'))
      const unreachable = /IcmpInDestUnreachs +(\d+)/.exec(inNamespace(first.host, 'nstat', '-asz'))?.[1]
      assert.equal(Number(unreachable) > 0, icmp)
    }
  )

test('reports a lost peer, its refusals, and the need of a new session', options, async () => {
  await using world = new World('vb-', fixedRole)
  const first = world.add()
  const second = world.add()
  world.connect(first, second)
  world.configure()
  await world.until('the trunk', () => first.reports.some((report) => report.kind === 'trunk' && report.up))
  inNamespace(second.host, 'ip', 'link', 'set', 'eth0', 'down')
  await world.until('its loss', () => first.reports.some((report) => report.kind === 'trunk' && !report.up))
  await world.until('a trunk request', () => first.reports.some((report) => report.kind === 'trunk-wanted'))
  inNamespace(second.host, 'ip', 'link', 'set', 'eth0', 'up')
  const healed = (): boolean => {
    const last = first.reports.findLast((report) => report.kind === 'trunk')
    return last?.kind === 'trunk' && last.up
  }
  await world.until('its return', healed)
})

test('a session expires unless it is renewed', options, async () => {
  await using world = new World('vb-', fixedRole)
  const first = world.add()
  const second = world.add()
  world.configure()
  world.connect(first, second, 5_000)
  await world.until('the trunk', () => first.reports.some((report) => report.kind === 'trunk' && report.up))
  await world.until('its end', () => first.reports.some((report) => report.kind === 'trunk-wanted'))
  const last = first.reports.findLast((report) => report.kind === 'trunk')
  assert.ok(last?.kind === 'trunk' && !last.up)
  // A new session replaces it.
  world.connect(first, second)
  const again = (): boolean =>
    first.reports.filter((report) => report.kind === 'trunk' && report.up).length === 2
  await world.until('a new trunk', again)
})

test('a new session replaces a working one without losing a ping', options, async () => {
  await using world = new World('vb-', fixedRole)
  const first = world.add()
  const second = world.add()
  world.connect(first, second)
  world.configure()
  await world.until('the trunk', () => first.reports.some((report) => report.kind === 'trunk' && report.up))
  inNamespace(first.machine, 'ping', '-c', '1', '-W', '2', second.ip)
  const ping = inNamespaceLater(first.machine, 'ping', '-c', '60', '-i', '0.02', '-W', '2', '-q', second.ip)
  world.connect(first, second)
  assert.match(await ping, / 0% packet loss/)
})

async function inNamespaceLater(namespace: string, ...command: string[]): Promise<string> {
  return (await promisify(execFile)('ip', ['netns', 'exec', namespace, ...command])).stdout
}

/**
 * Returns the longest time without an answer in the output of `ping -D -c 100`, in seconds, or Infinity if the last
 * answers are missing.
 */
function longestGap(answers: string): number {
  if (!/icmp_seq=(9\d|100) /.test(answers)) return Infinity
  const answeredAt = Array.from(answers.matchAll(/^\[([\d.]+)\].*icmp_seq/gm), ([, at]) => Number(at))
  return Math.max(...answeredAt.slice(1).map((at, index) => at - (answeredAt[index] as number)))
}
