/** Measures the memory and the rates of a member of a private network on a small and on a large server, beside nebula. */
import { readFileSync } from 'node:fs'
import { Lab } from '#test-mesh/lab.ts'
import { needsPeers, peerVersion } from '../../tools/bench-peers/cache.ts'
import { addresses, hasMemoryGroups, joinAroundServer, SmallServer } from '../support/small-server.ts'
import { iperf, type IperfEnds, type IperfSum } from './iperf.ts'
import { Nebula } from './nebula.ts'
import { printReport, row } from './report.ts'
import { json, needs, numberOption, readOptions } from './usage.ts'

const options = readOptions({
  command: 'npm run bench -- memory',
  measures:
    'Memory and rates of a member in a memory control group, beside nebula. Needs root and cgroup v1.',
  options: {
    json,
    limit: numberOption('MiB of the small server', 128),
    runs: numberOption('runs of each', 3),
    seconds: numberOption('of each stream', 2)
  },
  check: () => {
    needs('iperf3')
    needsPeers('nebula')
    if (!hasMemoryGroups) throw new Error('it needs the memory controller of cgroup v1')
  }
})
const largeMiB = 4_096
const ticksPerSecond = 100

interface Member {
  readonly name: string
  readonly processes: () => readonly number[]
  readonly streams: Readonly<Record<string, IperfEnds>>
  readonly status?: () => Promise<string>
}

await using stack = new AsyncDisposableStack()
const figures = new Map<string, { unit: string; values: number[] }>()

async function createLab(): Promise<Lab> {
  return stack.use(await Lab.create(Object.keys(addresses).map((name) => ({ name, delayMs: 0 }))))
}

async function startViolin(memoryMiB: number): Promise<Member> {
  const lab = await createLab()
  const server = stack.use(new SmallServer(lab.host('server'), memoryMiB))
  await joinAroundServer(lab, server)
  const from = lab.host('left').namespace
  const streams = {
    TCP: { from, to: lab.host('server').namespace, ip: addresses.server },
    'relayed TCP': { from, to: lab.host('right').namespace, ip: addresses.right }
  }
  return {
    name: `${memoryMiB} MiB`,
    processes: () => server.processes(),
    streams,
    status: () => server.violin('status')
  }
}

async function startNebula(): Promise<Member> {
  const lab = await createLab()
  const hostOf = (name: string, number: number) => {
    const { namespace, address } = lab.host(name)
    return { host: namespace, underlayIp: address, number }
  }
  const left = hostOf('left', 1)
  const server = hostOf('server', 2)
  const nebula = stack.use(new Nebula())
  await nebula.start([left, server])
  const streams = { TCP: { from: left.host, to: server.host, ip: nebula.ip(server) } }
  return { name: 'nebula', processes: () => nebula.processes().slice(1), streams }
}

/** Returns the sum of a value in a file of /proc over the processes of a member. */
function sumOf(member: Member, file: string, valueOf: (text: string) => number): number {
  let sum = 0
  for (const pid of member.processes()) {
    try {
      sum += valueOf(readFileSync(`/proc/${pid}/${file}`, 'utf8'))
    } catch {
      // The process has ended.
    }
  }
  return sum
}

function processorSeconds(member: Member): number {
  return sumOf(member, 'stat', (text) => {
    const [user, system] = text.slice(text.lastIndexOf(')')).split(' ').slice(12)
    return (Number(user) + Number(system)) / ticksPerSecond
  })
}

function memoryMiBOf(member: Member, field: string): number {
  return sumOf(member, 'status', (text) => Number.parseInt(text.split(`${field}:`)[1] ?? '0') / 1024)
}

function record(name: string, unit: string, value: number): void {
  figures.set(name, { unit, values: [...(figures.get(name)?.values ?? []), value] })
}

async function measure(member: Member): Promise<void> {
  for (const [stream, ends] of Object.entries(member.streams)) {
    const before = processorSeconds(member)
    const received = (await iperf(ends, '-t', String(options.seconds))).end.sum_received as IperfSum
    const seconds = processorSeconds(member) - before
    record(`${member.name}: ${stream}`, 'Mb/s', received.bits_per_second / 1e6)
    record(`${member.name}: ${stream}, CPU`, 's/GB', seconds / (received.bytes / 1e9))
  }
  record(`${member.name}: anonymous`, 'MiB', memoryMiBOf(member, 'RssAnon'))
  record(`${member.name}: resident`, 'MiB', memoryMiBOf(member, 'VmRSS'))
  if (member.status === undefined) return
  const startMs = performance.now()
  await member.status()
  record(`${member.name}: status`, 's', (performance.now() - startMs) / 1_000)
}

const members = [await startViolin(options.limit), await startViolin(largeMiB), await startNebula()]
// V8 optimises the code during the first streams.
for (const member of members) await measure(member)
figures.clear()
for (let run = 0; run < options.runs; run++) for (const member of members) await measure(member)
const rows = Array.from(figures, ([name, { unit, values }]) => row(name, unit, values))
printReport(rows, options.json, { nebula: peerVersion('nebula') })
