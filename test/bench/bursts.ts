/** Compares one CUBIC flow on a fast link between two `netns` machines with one below `htb` on a veth pair. */
import { cpus } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { timingBetween, timingProblem } from '#core/status/timing.ts'
import { apply, clientOf, inside, meshOf } from '../support/world.ts'
import { giveRouterImage } from '../images/router-image.ts'
import { inNamespace, run } from '../slice/forwarder/underlay.ts'
import { iperf, type IperfReport } from './iperf.ts'
import { type Goal, printReport, type Row, row } from './report.ts'
import { json, numberOption, readOptions, words } from './usage.ts'

/** The conditions of each link, and its goals as ratios to `htb`. */
const cases = {
  // The forwarder without any condition bounds all links.
  plain: { rate: '0', delay: '0', queue: '0', rateGoal: 0 },
  '10gbit': { rate: '10gbit', delay: '0', queue: '10ms', rateGoal: 0.6 },
  '1gbit': { rate: '1gbit', delay: '0', queue: '20ms', rateGoal: 0.97, coresGoal: 3 },
  '20ms': { rate: '1gbit', delay: '10ms', queue: '20ms', rateGoal: 0.97 },
  '100ms': { rate: '1gbit', delay: '50ms', queue: '100ms', rateGoal: 0.97 }
}
type Name = keyof typeof cases

const options = readOptions({
  command: 'npm run bench -- bursts',
  measures: 'Rate and processor time of TCP on fast links, against `htb` on a veth pair. Needs root.',
  options: {
    json,
    only: words('links', Object.keys(cases)),
    runs: numberOption('runs', 3, 1),
    seconds: numberOption('seconds', 4, 1, 120)
  }
})

/** Slow start is left out. */
const startSeconds = 3
const flags = ['-C', 'cubic', '-O', `${startSeconds}`, '-t', `${options.seconds}`]
/** A window must cover the round trip and a full queue. Each namespace has these settings of its own. */
const enlargeBuffers = ['rmem', 'wmem']
  .map((name) => `echo 4096 131072 134217728 >/proc/sys/net/ipv4/tcp_${name}`)
  .join(' && ')

using cleanup = new DisposableStack()
const pair = { from: `vbb${process.pid}a`, to: `vbb${process.pid}b`, ip: '10.0.0.2' }
for (const namespace of [pair.from, pair.to]) {
  run('ip', 'netns', 'add', namespace)
  cleanup.defer(() => void run('ip', 'netns', 'del', namespace))
}
run('ip', '-n', pair.from, 'link', 'add', 'eth0', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', pair.to)
for (const [index, namespace] of [pair.from, pair.to].entries()) {
  const address = `ip addr add 10.0.0.${index + 1}/24 dev eth0 && ip link set eth0 up`
  inNamespace(namespace, 'sh', '-c', `${address} && ${enlargeBuffers}`)
  inNamespace(namespace, ...'tc qdisc add dev eth0 root handle 1: htb default 1'.split(' '))
}

await using lab = await meshOf('p1')
const host = lab.host('p1')
await giveRouterImage(host.folder)
await apply(
  host,
  `name: net
defaults: { driver: netns, image: router }
lans: { lan: { subnet: 10.0.0.0/24, switching: central } }
hosts:
  a: { lan: lan }
  b: { lan: lan, ip: ${pair.ip}, run: iperf3 -s -D }
`
)
for (const machine of ['net/a', 'net/b']) await inside(host, machine, 'sh', '-c', enlargeBuffers)

interface Sample {
  readonly mbps: number
  /** Of the whole computer. */
  readonly cores: number
}

/** Measures a transfer after its slow start. Calls `mark` at the start and the end of that time. */
async function sample(transfer: Promise<IperfReport>, mark?: () => Promise<unknown>): Promise<Sample> {
  const idleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0)
  await sleep(1_000 * startSeconds)
  await mark?.()
  const startMs = performance.now()
  const startIdleMs = idleMs()
  await sleep(1_000 * options.seconds - 200)
  const cores = cpus().length - (idleMs() - startIdleMs) / (performance.now() - startMs)
  await mark?.()
  return { mbps: ((await transfer).end.sum_received?.bits_per_second ?? 0) / 1e6, cores }
}

async function measureHtb(rate: string): Promise<Sample> {
  const shape = `tc class replace dev eth0 parent 1: classid 1:1 htb rate ${rate} burst 15k quantum 60000`
  for (const namespace of [pair.from, pair.to]) inNamespace(namespace, ...shape.split(' '))
  return sample(iperf(pair, ...flags))
}

async function measureLink(): Promise<Sample & { readonly problem: string | null }> {
  const timings: Parameters<typeof timingBetween>[1][] = []
  const transfer = inside(host, 'net/a', 'iperf3', '-J', '-c', pair.ip, ...flags)
  const result = await sample(
    transfer.then((text) => JSON.parse(text) as IperfReport),
    async () => {
      const { hosts = [] } = await clientOf(host).api.stats({ name: 'net' })
      timings.push(...hosts.flatMap(({ timing }) => timing ?? []))
    }
  )
  const [before, after] = timings
  return {
    ...result,
    problem: after ? (timingProblem('p1', timingBetween(before, after))?.detail ?? null) : 'no timing'
  }
}

const rows: Row[] = []
for (const name of options.only as readonly Name[]) {
  const { rate, delay, queue, ...goals } = cases[name]
  await host.violin('link', 'set', 'net/a:eth0', `--rate=${rate}`, `--delay=${delay}`, `--queue=${queue}`)
  const runs: { htb: Sample; link: Awaited<ReturnType<typeof measureLink>> }[] = []
  while (runs.length < options.runs)
    runs.push({ htb: await measureHtb(rate === '0' ? '10gbit' : rate), link: await measureLink() })
  const compare = (field: keyof Sample, unit: string, goal: Goal | null): Row[] => [
    row(
      `${name}: htb`,
      unit,
      runs.map(({ htb }) => htb[field])
    ),
    row(
      `${name}: link`,
      unit,
      runs.map(({ link }) => link[field])
    ),
    row(
      `${name}: ${unit} against htb`,
      '×',
      runs.map(({ htb, link }) => link[field] / htb[field]),
      goal
    )
  ]
  const problems = runs.flatMap(({ link }) => link.problem ?? [])
  for (const problem of problems) process.stderr.write(`${name}: ${problem}\n`)
  rows.push(
    ...compare('mbps', 'Mb/s', { atLeast: goals.rateGoal }),
    ...compare('cores', 'cores', 'coresGoal' in goals ? { atMost: goals.coresGoal } : null),
    row(
      `${name}: not faithful`,
      `of ${runs.length}`,
      [problems.length],
      rate === '1gbit' ? { atMost: 0 } : null
    )
  )
}
printReport(rows, options.json)
