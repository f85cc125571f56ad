/**
 * Tests a VIOLIN at two sites: one host is 25 ms away from three others, which are 1 ms apart. Its uplink has 20 Mbit/s.
 */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import type { HostPing, Stats } from '#api/results.ts'
import { Lab } from '#test-mesh/lab.ts'
import { recordTime } from '../../support/time-limits.ts'
import { apply, inside, nearMs, remove, show, succeeded, until } from '../../support/world.ts'

const lab = await Lab.create([
  { name: 'far', delayMs: 12 },
  ...['n1', 'n2', 'n3'].map((name) => ({ name, delayMs: nearMs }))
])
after(() => lab[Symbol.asyncDispose]())
const far = lab.host('far')
/** Time in ms after which something moves to shorter paths. */
const adaptAfterMs = 10_000
writeFileSync(join(far.folder, 'settings.json'), JSON.stringify({ adaptAfter: `${adaptAfterMs}ms` }))
/** The hosts of the other site that no test has killed. */
let neighbours = ['n1', 'n2', 'n3']
succeeded(await far.run(['tc', ...'qdisc add dev eth0 root tbf rate 20mbit burst 4k limit 1mb'.split(' ')]))
await lab.foundMesh()

const topology = `
name: net
driver: netns
placement: fixed
lans:
  lan1: { subnet: 10.0.0.0/24, vswitch: [far, n1, n2, n3] }
hosts:
  a: { lan: lan1, on: far }
  b: { lan: lan1, on: n1 }
  c: { lan: lan1, on: n2 }
  d: { lan: lan1, on: n3 }
`
/** Size and interval of the pings, and the longest time without them. */
const bytes = 1_400
const everyMs = 10
const maxGapMs = 500

/** Returns the number of frames that each host has sent to others. */
async function sentFrames(): Promise<Map<string, number>> {
  const { trunks } = (await far.json('show', 'net', '--stats')) as Stats
  const rows = Map.groupBy(trunks, ({ host }) => host)
  return new Map(
    Array.from(rows, ([host, all]) => [host, all.reduce((sum, { txFrames }) => sum + txFrames, 0)])
  )
}

/** Returns the measured rate of the path to a host; null: none yet. */
async function rateTo(host: string): Promise<number | null> {
  return ((await far.json('ping', host)) as HostPing).frames?.[0]?.rate ?? null
}

/** Pings all machines at once; returns the sequence numbers that each other machine answered, in order of arrival. */
async function pingAll(count: number): Promise<number[][]> {
  const options = ['-c', String(count), '-i', String(everyMs / 1_000), '-s', String(bytes)]
  const { stdout } = await far.runViolin(['exec', 'net/a', '--', 'ping', ...options, 'ff02::1%eth0'])
  const answers = [...stdout.matchAll(/from ([\da-f:]+): seq=(\d+)/g)]
  const byMachine = Map.groupBy(answers, ([, address]) => address)
  return [...byMachine.values()].slice(1).map((all) => all.map(([, , number]) => Number(number)))
}

/** Returns the number of answers to IPv6 pings that the distant machine has received, also from itself. */
async function receivedReplies(): Promise<number> {
  return Number(await inside(far, 'net/a', 'awk', '/Icmp6InEchoReplies/ { print $2 }', '/proc/net/snmp6'))
}

/** Returns the longest time without an answer of a machine. */
function longestGapMs(numbers: readonly number[]): number {
  return everyMs * Math.max(...numbers.slice(1).map((number, i) => number - (numbers[i] as number)))
}

/** Pings a machine from the distant site until `end`, and returns the numbers of the pings without an answer. */
async function missingAnswers(machine: string, end: Promise<unknown>): Promise<number[]> {
  const ping = far.spawn(
    far.violinArgv('exec', 'net/a', '--', 'ping', '-i', String(everyMs / 1_000), machine)
  )
  const output = text(ping.stdout as Readable)
  await end
  ping.kill('SIGINT')
  const answers = new Set(Array.from((await output).matchAll(/seq=(\d+) .*time=/g), ([, one]) => Number(one)))
  return Array.from({ length: Math.max(...answers) }, (_, i) => i).filter((number) => !answers.has(number))
}

/** Pings a machine from the distant site, and returns the number of missing answers. */
async function lostAnswers(violin: string, machine: string, count: number): Promise<number> {
  const options = ['-q', '-c', String(count), '-i', String(everyMs / 1_000)]
  const { stdout } = await far.runViolin(['exec', `${violin}/a`, '--', 'ping', ...options, machine])
  return count - Number(/(\d+) packets received/.exec(stdout)?.[1] ?? 0)
}

test('a multicast frame crosses a long path once, also after the host that sends it on has failed', async (t) => {
  await apply(far, topology)
  await far.violin('migrate', 'net/lan1', '--to', 'far')
  await until(
    'answers of all machines',
    () => pingAll(20),
    (machines) => machines.length === 3
  )
  const near = lab.hosts.filter((host) => host !== far)
  const before = await sentFrames()
  const count = 200
  const repliesBefore = await receivedReplies()
  const answers = await pingAll(count)
  const sent = new Map(Array.from(await sentFrames(), ([host, all]) => [host, all - (before.get(host) ?? 0)]))
  t.diagnostic(`frames sent: ${JSON.stringify([...sent])}`)
  assert.ok((sent.get('far') ?? Infinity) < 2 * count)
  // The program ends before the last answers arrive, and its socket drops answers when it is late. The kernel counts all.
  const expected = repliesBefore + count * lab.hosts.length
  assert.equal(await until('all answers', receivedReplies, (all) => all >= expected, 10_000), expected)
  for (const numbers of answers)
    assert.deepEqual(
      numbers,
      [...new Set(numbers)].toSorted((a, b) => a - b)
    )
  const replicator = near.toSorted((a, b) => (sent.get(b.name) ?? 0) - (sent.get(a.name) ?? 0))[0]
  const pinging = pingAll(count)
  await new Promise((resolve) => setTimeout(resolve, (count * everyMs) / 2))
  await replicator?.killAll()
  neighbours = near.flatMap((host) => (host === replicator ? [] : [host.name]))
  const survivors = (await pinging).filter((numbers) => (numbers.at(-1) as number) > 0.75 * count)
  const gaps = survivors.map(longestGapMs)
  t.diagnostic(`longest times without answers after ${replicator?.name} was killed: ${gaps.join(', ')} ms`)
  assert.equal(gaps.length, 2)
  recordTime('multicast, the host that replicates it killed', Math.max(...gaps), maxGapMs)
})

test('the hosts have measured the rate of the path', async () => {
  const rate = await until(
    'the rate',
    () => rateTo(neighbours[0] as string),
    (measured) => measured !== null
  )
  assert.ok(Number(rate) > 14e6 && Number(rate) < 27e6, `${rate}`)
  await remove(far, 'net')
})

test('a vSwitch and a router follow the paths between running hosts, unless the file fixes them', async (t) => {
  const [slow, other] = neighbours as [string, string]
  const topologyWith = (placement: string): string => `
name: net
driver: netns
placement: ${placement}
lans:
  lan1: { subnet: 10.1.0.0/24, vswitch: [${slow}, ${other}, far] }
  lan2: { subnet: 10.2.0.0/24 }
hosts:
  a: { lan: lan1, on: far }
  b: { lan: lan1, on: far }
  c: { lan: lan1, on: ${slow} }
  d: { lan: lan1, on: ${other} }
  e: { lan: lan2, on: ${slow} }
  f: { lan: lan2, on: ${other} }
routers:
  r: { nics: [{ lan: lan1 }, { lan: lan2 }] }
`
  /** Returns the hosts of the vSwitch and of the router. */
  const places = async (): Promise<(string | null | undefined)[]> => {
    const { lans, entities } = await show(far, 'net')
    return [lans[0]?.vswitch.active, entities.find(({ name }) => name === 'r')?.host]
  }
  await apply(far, topologyWith('fixed'))
  assert.notEqual((await places())[1], 'far')
  await far.violin('migrate', 'net/lan1', '--to', slow)
  await far.violin('migrate', 'net/r', '--to', slow)
  await far.violin('lab', 'link', slow, '--delay', '40ms', '--lab', lab.plan.name)
  await pause(1.5 * adaptAfterMs)
  assert.deepEqual(await places(), [slow, slow])
  // Pings that wait for ARP are answered at once, and the socket of busybox's ping holds only 20 answers.
  for (const machine of ['d', 'f']) await inside(far, 'net/a', 'ping', '-c', '1', machine)
  await apply(far, topologyWith('adaptive'))
  const moved = until(
    'the move',
    () => pause(1_000).then(places),
    (hosts) => hosts.every((host) => host === other)
  )
  const [inLan, behindRouter] = await Promise.all([missingAnswers('d', moved), missingAnswers('f', moved)])
  t.diagnostic(`without an answer: ${inLan.join()} in the vLAN, ${behindRouter.join()} behind the router`)
  assert.deepEqual(inLan, [])
  recordTime('silence behind a router that follows the paths', behindRouter.length * everyMs, maxGapMs)
  await remove(far, 'net')
  await far.violin('lab', 'link', slow, '--delay', '250us', '--lab', lab.plan.name)
})

test('error correction replaces lost datagrams', async () => {
  const rules = `table inet lossy {
    chain input { type filter hook input priority 0; udp dport 4790-4889 numgen random mod 20 == 0 drop; }
  }`
  succeeded(await far.run(['nft', '-f', '-'], { input: rules }))
  await apply(
    far,
    `
name: lossy
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24, reliability: fec } }
hosts: { a: { lan: lan1, on: far }, b: { lan: lan1, on: ${neighbours[0]} } }
`
  )
  const count = 500
  await until(
    'at most 1 % of lost answers',
    () => lostAnswers('lossy', 'b', count),
    (lost) => lost <= 0.01 * count
  )
  await remove(far, 'lossy')
})
