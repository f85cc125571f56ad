/**
 * Compares how TCP passes a path that loses packets: over a plain vLAN, where the machines send lost packets again, over
 * a vLAN with `reliability: fec`, and over a tunnel through one TCP connection. The path is the link of an outer vLAN.
 *
 * Run: `npm run bench -- reliability`. Needs root, iperf3 and openvpn.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import type { Plot } from '#plot/plot.ts'
import { plotSvgFile } from '#plot/file.ts'
import { lan, type TestHost, World } from '../slice/forwarder/world.ts'
import { inNamespace, run } from '../slice/forwarder/underlay.ts'
import { type IperfEnds, iperf, later } from './iperf.ts'
import { readOptions, json, needs, path, numberOption, numbersOption } from './usage.ts'

const rateBps = 100e6
/** Time for a connection to find its rate, which is not counted. */
const omittedSeconds = 3
const ways = ['none', 'fec', 'TCP tunnel'] as const

const options = readOptions({
  command: 'npm run bench -- reliability',
  measures: 'the rate of a TCP connection over a path of 100 Mb/s that loses packets',
  options: {
    json,
    seconds: numberOption('measured seconds of each connection', 6),
    delays: numbersOption('round trips of the path, ms', [20, 100]),
    losses: numbersOption('lost packets in 10,000', [0, 10, 100, 200, 500], 0, 5_000),
    plot: path('writes the results for the last round trip as SVG', 'FILE')
  },
  check: () => needs('iperf3', 'openvpn')
})

interface Row {
  readonly rttMs: number
  readonly loss: number
  /** Mb/s of each way. */
  readonly rates: Readonly<Record<(typeof ways)[number], number>>
}

type Pair = readonly [TestHost, TestHost]

/** Connects two hosts of the inner world through the vLAN of the outer one, instead of the bridge. */
function replaceUnderlay(outer: Pair, inner: Pair): void {
  for (const [i, { host, underlayIp }] of inner.entries()) {
    run('ip', '-n', host, 'link', 'del', 'eth0')
    run('ip', '-n', (outer[i] as TestHost).machine, 'link', 'set', 'eth0', 'netns', host)
    run('ip', '-n', host, 'addr', 'add', `${underlayIp}/24`, 'dev', 'eth0')
    run('ip', '-n', host, 'link', 'set', 'eth0', 'up')
  }
}

async function connectedPair(world: World, prepare: (pair: Pair) => void): Promise<Pair> {
  const pair = [world.add(), world.add()] as const
  prepare(pair)
  world.connect(...pair)
  world.configure()
  const isUp = ({ reports }: TestHost): boolean => reports.some((one) => one.kind === 'trunk' && one.up)
  const setCubic = 'echo cubic > /proc/sys/net/ipv4/tcp_congestion_control'
  for (const { host, machine } of pair)
    for (const namespace of [host, machine]) inNamespace(namespace, 'sh', '-c', setCubic)
  await world.until('the trunk', () => pair.every(isUp))
  return pair
}

async function mbps(ends: IperfEnds): Promise<number> {
  const times = ['-t', String(options.seconds), '-O', String(omittedSeconds)]
  const { end } = await iperf(ends, ...times)
  return (end.sum_received?.bits_per_second ?? 0) / 1e6
}

/** Measures through openvpn without encryption, which carries packets over one TCP connection. */
async function throughTcp([client, server]: Pair): Promise<number> {
  const common = ['--dev', 'tun', '--cipher', 'none', '--auth', 'none', '--port', '7000']
  const start = (host: TestHost, ...args: string[]): ReturnType<typeof spawn> =>
    spawn('ip', ['netns', 'exec', host.host, 'openvpn', ...common, ...args], { stdio: 'ignore' })
  const ends = [
    start(server, '--proto', 'tcp-server', '--ifconfig', '10.98.0.2', '10.98.0.1'),
    start(
      client,
      '--proto',
      'tcp-client',
      '--remote',
      server.underlayIp,
      '--ifconfig',
      '10.98.0.1',
      '10.98.0.2'
    )
  ]
  try {
    // Until both ends are up, there is no route.
    const isUp = 'until ping -c 1 -W 1 10.98.0.2; do sleep 0.2; done'
    await later(client.host, 'timeout', '20', 'sh', '-c', isUp)
    return await mbps({ from: client.host, to: server.host, ip: '10.98.0.2' })
  } finally {
    for (const end of ends) {
      const ended = once(end, 'close')
      end.kill()
      await ended
    }
  }
}

/** Permits namespaces to use cubic, the usual choice of Linux, until the result is disposed. */
function permitCubic(): Disposable {
  const setting = '/proc/sys/net/ipv4/tcp_allowed_congestion_control'
  const former = readFileSync(setting, 'utf8')
  writeFileSync(setting, `${former.trim()} cubic`)
  return { [Symbol.dispose]: () => writeFileSync(setting, former) }
}

async function measure(): Promise<Row[]> {
  using _permission = permitCubic()
  await using outer = new World('vbo')
  const path = await connectedPair(outer, () => undefined)
  await using inner = new World('vbi')
  const pair = await connectedPair(inner, (hosts) => replaceUnderlay(path, hosts))
  const [client, server] = pair
  const members = pair.map(({ key }) => key)
  const rows: Row[] = []
  for (const rttMs of options.delays)
    for (const loss of options.losses.map((count) => count / 10_000)) {
      const link = { delayMs: rttMs / 2, loss, rateBps, queueFrames: 1_000 }
      path[0].forwarder.post({ kind: 'port-link', port: path[0].number, link })
      const rates = { none: 0, fec: 0, 'TCP tunnel': 0 }
      for (const way of ways) {
        for (const { forwarder } of pair)
          forwarder.post({ kind: 'lan', lan, candidates: members, members, usesFec: way === 'fec' })
        rates[way] =
          way === 'TCP tunnel'
            ? await throughTcp(pair)
            : await mbps({ from: client.machine, to: server.machine, ip: server.ip })
      }
      rows.push({ rttMs, loss, rates })
      if (!options.json) process.stdout.write(`${describe(rows.at(-1) as Row)}\n`)
    }
  return rows
}

function describe({ rttMs, loss, rates }: Row): string {
  const texts = ways.map((way) => `${way} ${rates[way].toFixed(1)} Mb/s`)
  return `${rttMs} ms, ${(100 * loss).toFixed(1)} % lost: ${texts.join(', ')}`
}

function plotOf(rows: readonly Row[]): Plot {
  const rttMs = rows.at(-1)?.rttMs ?? 0
  return {
    kind: 'lines',
    title: `TCP over a path of 100 Mb/s and ${rttMs} ms`,
    x: { label: 'lost packets, %' },
    y: { label: 'Mb/s' },
    series: ways.map((way) => ({
      name: way === 'TCP tunnel' ? way : `reliability: ${way}`,
      points: rows.filter((row) => row.rttMs === rttMs).map(({ loss, rates }) => [100 * loss, rates[way]])
    }))
  }
}

const rows = await measure()
if (options.json) process.stdout.write(`${JSON.stringify(rows)}\n`)
if (options.plot !== null) writeFileSync(options.plot, plotSvgFile(plotOf(rows)))
