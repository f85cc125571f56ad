/** Measures two machines whose hosts are 11 ms apart, on a vLAN whose vSwitch is behind a link of 40 ms and 20 Mb/s. */
import { setTimeout } from 'node:timers/promises'
import { RunningPing } from '#test-mesh/gap.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { apply, inside, remove, succeeded } from '../support/world.ts'
import { compared, printReport, row } from './report.ts'
import { json, numberOption, readOptions } from './usage.ts'

const options = readOptions({
  command: 'npm run bench -- shortcuts',
  measures: 'Round trip, TCP rate and failures of two machines whose vSwitch is far away. Needs root.',
  options: { json, runs: numberOption('runs', 3) }
})

await using lab = await Lab.create([
  ...['p1', 'p2'].map((name) => ({ name, delayMs: 2.75 })),
  { name: 'far', delayMs: 40 }
])
await lab.foundMesh()
const [p1, p2, far] = ['p1', 'p2', 'far'].map((name) => lab.host(name)) as [LabHost, LabHost, LabHost]
succeeded(await far.run('tc qdisc add dev eth0 root tbf rate 20mbit burst 16k latency 100ms'.split(' ')))

async function repeated(measure: () => Promise<number>): Promise<number[]> {
  const values = []
  for (let run = 0; run < Number(options.runs); run++) values.push(await measure())
  return values
}

/** The first pings find the MAC, and start the shortcut. */
function medianOfPings(output: string): number {
  const times = Array.from(output.matchAll(/time=([\d.]+)/g), ([, ms]) => Number(ms))
  return times.toSorted((a, b) => a - b)[times.length >> 1] as number
}

const pings = ['ping', '-c', '40', '-i', '0.05']

/** Returns Mb/s of a transfer of four seconds, as the receiver counts it. */
async function tcpRate(): Promise<number> {
  const received = inside(p1, 'net/b', 'sh', '-c', 'sleep 7 | nc -l -p 9 | wc -c')
  await setTimeout(1_000)
  await inside(p1, 'net/a', 'sh', '-c', 'timeout 4 cat /dev/zero | nc 10.0.0.2 9')
  return (8 * Number(await received)) / 4e6
}

async function start(vswitch: string, lan: string): Promise<{ rttMs: number[]; mbps: number[] }> {
  const hosts = 'a: { lan: lan1, on: p1, ip: 10.0.0.1 }, b: { lan: lan1, on: p2, ip: 10.0.0.2 }'
  await apply(
    p1,
    `{ name: net, driver: netns, lans: { lan1: { subnet: 10.0.0.0/24, ${lan} } }, hosts: { ${hosts} } }`
  )
  // The host whose slice starts first can become the vSwitch.
  await p1.violin('migrate', 'net/lan1', '--to', vswitch)
  const rttMs = await repeated(async () => medianOfPings(await inside(p1, 'net/a', ...pings, '10.0.0.2')))
  return { rttMs, mbps: await repeated(tcpRate) }
}

/** Pings every 10 ms during a fault, which lasts until the function that it returns is called. */
async function during(fault: () => Promise<() => unknown>) {
  await p1.violin('migrate', 'net/lan1', '--to', 'far')
  const pinging = new RunningPing(p1, 'net/a', '10.0.0.2')
  await pinging.waitForReplies(100)
  const end = await fault()
  await pinging.waitForReplies(300)
  const result = await pinging.finish()
  await end()
  await setTimeout(8_000)
  return result
}

async function cutDirectPath(): Promise<() => unknown> {
  const route = (act: string) => p1.run(['ip', 'route', act, 'blackhole', `${p2.address}/32`]).then(succeeded)
  await route('add')
  return () => route('del')
}

async function cutVswitch(): Promise<() => unknown> {
  far.disconnect()
  return () => far.reconnect()
}

const hostsRtt = row(
  'round trip of the hosts',
  'ms',
  await repeated(async () => medianOfPings((await p1.run([...pings, p2.address])).stdout))
)
const alone = row('TCP, two hosts alone', 'Mb/s', (await start('p1', 'vswitch: [p1]')).mbps)
await remove(p1, 'net')
const central = await start('far', 'vswitch: [far, p1], switching: central')
await remove(p1, 'net')
const direct = await start('far', 'vswitch: [far, p1]')
const lost = await repeated(async () => (await during(cutVswitch)).lost)
const silence = await repeated(async () => (await during(cutDirectPath)).gapMs)

printReport(
  [
    hostsRtt,
    compared(
      row('round trip of the machines', 'ms', direct.rttMs, {
        atMost: Number((1.1 * hostsRtt.median).toFixed(2))
      }),
      [hostsRtt]
    ),
    compared(row('round trip, switching: central', 'ms', central.rttMs), [hostsRtt]),
    alone,
    compared(row('TCP', 'Mb/s', direct.mbps, { atLeast: Math.round(0.9 * alone.median) }), [alone]),
    compared(row('TCP, switching: central', 'Mb/s', central.mbps), [alone]),
    row('pings lost when the host of the vSwitch is cut off', 'pings', lost, { atMost: 0 }),
    row('silence when the direct path fails', 'ms', silence, { atMost: 500 })
  ],
  options.json
)
