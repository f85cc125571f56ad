/**
 * Counts the bytes on the line of each member of a private network: while all are idle, and while two of them have traffic.
 * Nebula gets the same traffic at the same time, in a lab of its own.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { needsPeers, peerVersion } from '../../tools/bench-peers/cache.ts'
import { foundHome } from '../slow/networks/resting-lab.ts'
import { nearMs, show, succeeded } from '../support/world.ts'
import { Nebula } from './nebula.ts'
import { type Goal, printReport, type Row, row } from './report.ts'
import { json, numberOption, numbersOption, readOptions } from './usage.ts'

const situations = ['idle', 'ping', 'multicast', 'broadcast'] as const
type Situation = (typeof situations)[number]

const options = readOptions({
  command: 'npm run bench -- idle',
  measures:
    'Traffic of the members of a private network and of nebula: idle, and beside a ping each second, ' +
    'a multicast stream of 1 Mb/s with one listener, and a broadcast each second. Needs root.',
  options: {
    json,
    hosts: numberOption('hosts', 20, 5),
    off: numberOption('hosts that are switched off before the measurement', 0, 0),
    seconds: numbersOption(
      `seconds to measure each of ${situations.join(', ')}; the last number repeats, and 0 skips`,
      [600, 600, 300, 60],
      0
    )
  },
  check: ({ hosts, off, seconds }) => {
    if (hosts - off < 5) throw new Error('five hosts must stay on')
    if (seconds[0] === 0) throw new Error('all situations are compared with idle, so it cannot be skipped')
    needsPeers('nebula')
  }
})
/** Until all hosts are quiet, and have measured the rates of their paths. */
const settleMs = 130_000
/** Until a new flow has its path, and the members of the former flow rest. */
const warmUpMs = 20_000
const groups = {
  multicast: { address: '239.7.7.7', perSecond: 100, bytes: 1_250 },
  broadcast: { address: '255.255.255.255', perSecond: 1, bytes: 56 }
}

interface Network {
  readonly name: 'VIOLIN' | 'nebula'
  /** The hosts that are on. The last two have the traffic. */
  readonly members: readonly LabHost[]
  readonly addressOf: (host: LabHost) => string
  /** Returns the name of the host in each role. It can wake all members, so it must not run before a measurement. */
  readonly roles: () => Promise<Record<string, string | null | undefined>>
}

interface Cost {
  readonly name: string
  readonly mbPerDay: number
  readonly cpuPercent: number
}

interface Measurement {
  readonly situation: Situation
  /** In the order of the members. */
  readonly costs: readonly Cost[]
  /** Replies to the pings, or datagrams at the listener. */
  readonly arrivedPerSecond: number
}

await using stack = new AsyncDisposableStack()

async function createLab(): Promise<Lab> {
  const sites = Array.from({ length: options.hosts }, (_, i) => ({ name: `h${i + 1}`, delayMs: nearMs }))
  return stack.use(await Lab.create(sites))
}

/** Switches the last hosts off, and returns the others. */
async function switchOff({ hosts }: Lab): Promise<LabHost[]> {
  const members = hosts.slice(0, hosts.length - options.off)
  for (const host of hosts.slice(members.length)) {
    host.disconnect()
    await host.killAll()
  }
  return members
}

async function startViolin(): Promise<Network> {
  const lab = await createLab()
  const addressOf = await foundHome(lab)
  const roles: Network['roles'] = async () => {
    const { active, standby } = (await show(lab.host('h1'), 'home')).lans[0]?.vswitch ?? {}
    return { vSwitch: active, standby }
  }
  return { name: 'VIOLIN', members: await switchOff(lab), addressOf, roles }
}

async function startNebula(): Promise<Network> {
  const lab = await createLab()
  const nebula = stack.use(new Nebula())
  const nodeOf = (host: LabHost) => ({
    host: host.namespace,
    underlayIp: host.address,
    number: lab.hosts.indexOf(host) + 1
  })
  await nebula.start(lab.hosts.map(nodeOf))
  return {
    name: 'nebula',
    members: await switchOff(lab),
    addressOf: (host) => nebula.ip(nodeOf(host)),
    roles: () => Promise.resolve({ lighthouse: 'h1' })
  }
}

/** Starts the traffic of a situation. It ends when the result is disposed. */
function startTraffic({ members, addressOf }: Network, situation: Situation) {
  const [sender, receiver] = members.slice(-2) as [LabHost, LabHost]
  const programs = new DisposableStack()
  const start = (host: LabHost, ...argv: string[]) =>
    programs.adopt(host.spawn(argv), (child) => void child.kill()).stdout?.setEncoding('utf8')
  const traffic = { arrived: 0, [Symbol.dispose]: () => programs.dispose() }
  if (situation === 'ping') {
    start(sender, 'ping', '-n', addressOf(receiver))?.on('data', (text: string) => {
      traffic.arrived += text.match(/bytes from/g)?.length ?? 0
    })
  } else if (situation !== 'idle') {
    const { address, perSecond, bytes } = groups[situation]
    const program = [process.execPath, join(import.meta.dirname, 'group-traffic.ts')]
    start(receiver, ...program, 'receive', addressOf(receiver), address)?.on('data', (text: string) => {
      traffic.arrived += text.length
    })
    start(sender, ...program, 'send', addressOf(sender), address, `${perSecond}`, `${bytes}`)
  }
  return traffic
}

/** Returns the processor time of all threads of a process; 0: it has just ended. */
function cpuMsOf(pid: number): number {
  try {
    const threads = readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}/schedstat`)
    return threads.reduce((sum, path) => sum + Number.parseInt(readFileSync(path, 'utf8')) / 1e6, 0)
  } catch {
    return 0
  }
}

/** Returns the bytes in both directions with their Ethernet headers, and the processor time of all processes. */
async function counters(host: LabHost): Promise<{ bytes: number; cpuMs: number; atMs: number }> {
  const cpuMs = host.processes().reduce((sum, { pid }) => sum + cpuMsOf(pid), 0)
  const { stdout } = succeeded(await host.run(['ip', '-json', '-stats', 'link', 'show', 'eth0']))
  const [{ stats64 }] = JSON.parse(stdout)
  return { bytes: stats64.rx.bytes + stats64.tx.bytes, cpuMs, atMs: performance.now() }
}

async function costOf(host: LabHost, seconds: number): Promise<Cost> {
  const before = await counters(host)
  await setTimeout(1_000 * seconds)
  const after = await counters(host)
  const ms = after.atMs - before.atMs
  const mbPerDay = (86.4 * (after.bytes - before.bytes)) / ms
  return { name: host.name, mbPerDay, cpuPercent: (100 * (after.cpuMs - before.cpuMs)) / ms }
}

async function measureSituations(network: Network): Promise<Measurement[]> {
  const measurements: Measurement[] = []
  for (const [index, situation] of situations.entries()) {
    const seconds = options.seconds[index] ?? options.seconds.at(-1) ?? 0
    if (seconds === 0) continue
    using traffic = startTraffic(network, situation)
    await setTimeout(situation === 'idle' ? settleMs : warmUpMs)
    traffic.arrived = 0
    const beganMs = performance.now()
    const costs = await Promise.all(network.members.map((host) => costOf(host, seconds)))
    const arrivedPerSecond = (1_000 * traffic.arrived) / (performance.now() - beganMs)
    measurements.push({ situation, costs, arrivedPerSecond })
  }
  return measurements
}

/** Returns the rows of a network. Only those of VIOLIN have goals. */
async function rowsOf(network: Network, measurements: readonly Measurement[]): Promise<Row[]> {
  const roles = Object.entries(await network.roles())
  const pair = network.members.slice(-2).map(({ name }) => name)
  for (const [role, host] of roles)
    if (typeof host !== 'string' || pair.includes(host))
      throw new Error(`the ${role} must be a third member, but is ${host}`)
  const idleCosts = measurements[0]?.costs ?? []
  return measurements.flatMap(({ situation, costs, arrivedPerSecond }) => {
    const rows: Row[] = []
    const add = (name: string, unit: string, values: readonly number[], goal: Goal | null = null): void => {
      const title = `${situation}, ${network.name}: ${name}`
      rows.push(row(title, unit, values, network.name === 'VIOLIN' ? goal : null))
    }
    const traffic = (of: readonly Cost[]): number[] => of.map(({ mbPerDay }) => mbPerDay)
    const thirds = costs.slice(0, -2)
    const others = thirds.filter(({ name }) => !roles.some(([, host]) => host === name))
    add('the pair', 'MB a day', traffic(costs.slice(-2)), situation === 'ping' ? { p99AtMost: 100 } : null)
    for (const [role, host] of roles)
      add(`the ${role}`, 'MB a day', traffic(thirds.filter(({ name }) => name === host)))
    add('the worst other member', 'MB a day', [Math.max(...traffic(others))])
    if (situation === 'idle') {
      add('other members', 'MB a day', traffic(others), { p99AtMost: 50 })
      const percents = others.map(({ cpuPercent }) => cpuPercent)
      add('processor time of other members', '% of a core', percents, { atMost: 0.5 })
      return rows
    }
    const rises = thirds.map(({ mbPerDay }, index) => mbPerDay - (idleCosts[index] as Cost).mbPerDay)
    add('third members above idle', 'MB a day', rises, situation === 'broadcast' ? null : { p99AtMost: 20 })
    const sentPerSecond = situation === 'ping' ? 1 : groups[situation].perSecond
    add('arrived', '%', [(100 * arrivedPerSecond) / sentPerSecond], { atLeast: 95 })
    return rows
  })
}

const networks = [await startViolin(), await startNebula()]
const rows = await Promise.all(networks.map(async (one) => rowsOf(one, await measureSituations(one))))
printReport(rows.flat(), options.json, { nebula: peerVersion('nebula') })
