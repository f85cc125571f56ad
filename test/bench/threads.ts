/**
 * Measures how the work of a VIOLIN is divided among its forwarding threads, which limits its throughput on hosts with many
 * cores: the processor time of the busiest thread for 1 GB of TCP. So two cores suffice.
 *
 *     npm run bench -- threads --help
 *
 * Needs root and iperf3.
 */
import { ThreadedHosts } from '../slice/forwarder/threaded-hosts.ts'
import { iperf, later } from './iperf.ts'
import { compared, printReport, type Row, row } from './report.ts'
import { json, needs, numberOption, numbersOption, readOptions } from './usage.ts'

const options = readOptions({
  command: 'npm run bench -- threads',
  measures: 'The load of the busiest forwarding thread, by threads and vLANs. Needs root and iperf3.',
  options: {
    json,
    runs: numberOption('runs of each', 3),
    seconds: numberOption('of each stream', 3),
    streams: numberOption('simultaneous streams', 8),
    threads: numbersOption('numbers of threads', [1, 2, 4]),
    lans: numbersOption('numbers of vLANs over which the streams are distributed', [4, 1])
  },
  check: () => needs('iperf3')
})

/** For each thread, because V8 optimises the code of each separately. */
const warmUpSeconds = 4

/** Returns the processor time of each forwarding thread of both hosts, ms. */
async function threadTimes(world: ThreadedHosts): Promise<number[]> {
  const statuses = await Promise.all(world.hosts.map(({ client }) => client.status()))
  return statuses.flatMap((status) => {
    if (status === null) throw new Error('a forwarding thread does not answer')
    return status.threadsCpuMs
  })
}

/** Returns the number of bytes that arrived. */
async function transfer(world: ThreadedHosts, lans: number, seconds: number): Promise<number> {
  const [left, right] = world.hosts
  const streams = Array.from({ length: lans }, (_, lan) => {
    const ends = { from: left.machine, to: right.machine, ip: world.ip(right, lan), port: String(5201 + lan) }
    return iperf(ends, '-t', String(seconds), '-P', String(Math.ceil(options.streams / lans)))
  })
  return (await Promise.all(streams)).reduce((sum, { end }) => sum + (end.sum_received?.bytes ?? 0), 0)
}

/** Returns the processor time of the busiest thread for 1 GB, s. */
async function measure(threads: number, lans: number): Promise<number> {
  await using world = new ThreadedHosts('vt-', threads, lans)
  const [left, right] = world.hosts
  await world.connected()
  for (let lan = 0; lan < lans; lan++)
    await later(left.machine, 'ping', '-c', '3', '-i', '0.2', '-w', '5', world.ip(right, lan))
  await transfer(world, lans, threads * warmUpSeconds)
  const before = await threadTimes(world)
  const bytes = await transfer(world, lans, options.seconds)
  const after = await threadTimes(world)
  const busiestMs = Math.max(...after.map((ms, thread) => ms - (before[thread] as number)))
  return busiestMs / 1_000 / (bytes / 1e9)
}

const rows: Row[] = []
for (const lans of options.lans) {
  const values = new Map(options.threads.map((threads) => [threads, [] as number[]]))
  for (let turn = 0; turn < options.runs; turn++)
    for (const threads of turn % 2 === 0 ? options.threads : options.threads.toReversed())
      values.get(threads)?.push(await measure(threads, lans))
  const [first, ...others] = Array.from(values, ([threads, rates]) =>
    row(`${lans} vLAN${lans === 1 ? '' : 's'}, threads: ${threads}`, 's/GB', rates)
  ) as [Row, ...Row[]]
  rows.push(first, ...others.map((other) => compared(other, [first])))
}
printReport(rows, options.json)
