/**
 * Compares links with netem and the queues of a guest kernel, with the formula of Mathis et al., and with a trace. A
 * virtual machine routes between two namespaces. Either its kernel or the link of its vNIC shapes the way to `b`.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { apply, exec, inside, meshOf } from '../support/world.ts'
import { giveRouterImage } from '../images/router-image.ts'
import { printReport, type Row, row } from './report.ts'
import { json, numberOption, readOptions } from './usage.ts'

const options = readOptions({
  command: 'npm run bench -- links',
  measures: 'Queues, losses and delays of links against those of Linux, a formula and a trace. Needs root.',
  options: { json, seconds: numberOption('seconds', 30, 1, 120) }
})
const { seconds } = options

await using lab = await meshOf('p1')
const host = lab.host('p1')
await giveRouterImage(host.folder)
await apply(
  host,
  `name: net
defaults: { driver: netns, image: router }
lans: { left: { subnet: 10.0.1.0/24 }, right: { subnet: 10.0.2.0/24 } }
hosts:
  a: { lan: left, link: { delay: 20ms } }
  b: { lan: right, ip: 10.0.2.2, run: iperf3 -s -D }
routers:
  r: { driver: uml, memory: 256M, nics: [{ lan: left }, { lan: right }] }
`
)
await inside(host, 'net/a', 'ping', '-c', '1', '-w', '30', '10.0.2.2')
// The guest's queues would count several combined frames as one packet.
await inside(host, 'net/r', 'ethtool', '-K', 'eth0', 'gro', 'off')

/** Sets the flags of the link, and the queues of the guest's kernel from the root down. */
async function shape(flags: string, ...qdiscs: readonly string[]): Promise<void> {
  await host.violin('link', 'reset', 'net/r:eth1')
  if (flags !== '')
    await host.violin('link', 'set', 'net/r:eth1', '--direction', 'send', ...flags.split(/ (?=--)/))
  const added = qdiscs.map(
    (one, at) => `tc qdisc add dev eth1 ${at === 0 ? 'root handle 1:' : 'parent 1:1'} ${one}`
  )
  await inside(host, 'net/r', 'sh', '-ec', ['tc qdisc del dev eth1 root || true', ...added].join('\n'))
}

async function pings(count: number, everyMs: number): Promise<{ sequence: number; ms: number }[]> {
  const { stdout } = await exec(
    host,
    'net/a',
    ...`ping -n -W 1 -c ${count} -i ${everyMs / 1_000} 10.0.2.2`.split(' ')
  )
  return Array.from(stdout.matchAll(/seq=(\d+) .*time=([\d.]+) ms$/gm), ([, sequence, ms]) => ({
    sequence: Number(sequence),
    ms: Number(ms)
  }))
}

interface Iperf {
  readonly start: { readonly tcp_mss_default: number }
  readonly end: {
    readonly sum_sent: { readonly retransmits: number }
    readonly sum_received: { readonly bits_per_second: number }
  }
}

async function iperf(flags: string): Promise<Iperf> {
  return JSON.parse(await inside(host, 'net/a', ...`iperf3 -J -c 10.0.2.2 ${flags}`.split(' '))) as Iperf
}

const mean = (values: readonly number[]): number => values.reduce((sum, one) => sum + one, 0) / values.length
/** Slow start is left out. */
const startSeconds = 5
const reno = `-C reno -O ${startSeconds} -t ${seconds}`
const rows: Row[] = []
const add = (name: string, unit: string, value: number): void => void rows.push(row(name, unit, [value]))

async function measureQueue(name: string): Promise<void> {
  const [{ end }, replies] = await Promise.all([iperf(reno), pings(10 * (startSeconds + seconds), 100)])
  add(`${name}: rate`, 'Mb/s', end.sum_received.bits_per_second / 1e6)
  add(`${name}: round trip`, 'ms', mean(replies.slice(10 * startSeconds).map(({ ms }) => ms)))
  add(`${name}: retransmissions`, 'frames', end.sum_sent.retransmits)
}

for (const [flags, qdisc] of [
  ['droptail --queue=100', 'pfifo limit 100'],
  ['codel', 'codel'],
  ['fq_codel', 'fq_codel noecn'],
  ['pie', 'pie'],
  ['red --queue=300kB', 'red limit 300000 avpkt 1514 bandwidth 10mbit']
] as const) {
  const name = flags.replace(/ .*/, '')
  await shape(`--rate=10mbit --discipline=${flags}`)
  await measureQueue(`${name}, link`)
  // The bucket covers a tick of the guest's timer.
  await shape('', 'tbf rate 10mbit burst 6000 limit 1', qdisc)
  await measureQueue(`${name}, Linux`)
}

async function measureLoss(name: string): Promise<void> {
  const count = 500 * seconds
  const replies = await pings(count, 2)
  const gaps = replies.map(({ sequence }, at) => sequence - (replies[at - 1]?.sequence ?? 0) - 1)
  add(`${name}: loss`, '%', 100 * (1 - replies.length / count))
  add(`${name}: burst`, 'frames', mean(gaps.filter((lost) => lost > 0)))
}

async function measureDelay(name: string): Promise<void> {
  const times = (await pings(20 * seconds, 50)).map(({ ms }) => ms)
  const average = mean(times)
  add(`${name}: round trip`, 'ms', average)
  add(`${name}: deviation`, 'ms', Math.sqrt(mean(times.map((ms) => (ms - average) ** 2))))
}

for (const [name, flags, netem, measure] of [
  ['bursts', '--bursts=2% 25%', 'loss gemodel 2% 25%', measureLoss],
  [
    'normal',
    '--delay=30ms --jitter=5ms --distribution=normal',
    'delay 30ms 5ms distribution normal',
    measureDelay
  ],
  [
    'pareto',
    '--delay=30ms --jitter=5ms --distribution=pareto',
    'delay 30ms 5ms distribution pareto',
    measureDelay
  ]
] as const) {
  await shape(flags)
  await measure(`${name}, link`)
  await shape('', `netem ${netem}`)
  await measure(`${name}, Linux`)
}

for (const percent of [0.5, 1, 2]) {
  await shape(`--loss=${percent}%`)
  const roundTripMs = mean((await pings(20, 20)).map(({ ms }) => ms))
  const { start, end } = await iperf(reno)
  const formula = ((8 * start.tcp_mss_default) / (roundTripMs / 1_000)) * Math.sqrt(1.5 / (percent / 100))
  add(`Reno at ${percent} % loss: rate`, 'Mb/s', end.sum_received.bits_per_second / 1e6)
  add(`Reno at ${percent} % loss: Mathis et al.`, 'Mb/s', formula / 1e6)
}

// Each second has 500 ms with one packet in each, 250 ms without any, and 250 ms with one in every second.
const times = Array.from({ length: 1_000 }, (_, ms) => ms + 1).filter(
  (ms) => ms <= 500 || (ms > 750 && ms % 2 === 0)
)
const work = mkdtempSync(join(tmpdir(), 'violin-links-'))
try {
  writeFileSync(join(work, 'trace'), times.join('\n'))
  await shape(`--trace=${join(work, 'trace')} --queue=1000`)
} finally {
  rmSync(work, { recursive: true })
}
const { end } = await iperf(`-u -l 1472 -b 15M -t ${seconds}`)
add('trace: delivered', 'Mb/s', end.sum_received.bits_per_second / 1e6)
add('trace: its capacity', 'Mb/s', (times.length * 1_472 * 8) / 1e6)

printReport(rows, options.json)
