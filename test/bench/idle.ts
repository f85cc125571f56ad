/** Measures the traffic and the processor time of the members of a private network in which nobody sends anything. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { nearMs, succeeded } from '../support/world.ts'
import { printReport, row } from './report.ts'
import { json, numberOption, readOptions } from './usage.ts'

const options = readOptions({
  command: 'npm run bench -- idle',
  measures: 'Traffic and processor time of idle members of a private network. Needs root.',
  options: {
    json,
    hosts: numberOption('hosts', 3),
    off: numberOption('hosts that are switched off before the measurement', 0, 0),
    seconds: numberOption('seconds to measure', 240)
  }
})
/** Until all hosts are quiet, and have measured the rates of their paths. */
const settleMs = 130_000
const [hosts, off, seconds] = [options.hosts, options.off, options.seconds].map(Number) as [
  number,
  number,
  number
]

await using lab = await Lab.create(
  Array.from({ length: hosts }, (_, i) => ({ name: `h${i + 1}`, delayMs: nearMs }))
)
for (const { folder } of lab.hosts) {
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  writeFileSync(join(folder, 'settings.json'), JSON.stringify({ hostsFile: join(folder, 'hosts') }))
}
await lab.foundMesh()
const [founder, ...others] = lab.hosts as [LabHost, ...LabHost[]]
await founder.violin('network', 'create', 'home')
for (const host of others) await host.violin('network', 'join', 'home')
const members = others.slice(0, others.length - off)
for (const host of others.slice(members.length)) {
  host.disconnect()
  await host.killAll()
}
await setTimeout(settleMs)

/** Returns the bytes in both directions with their Ethernet headers, and the processor time of all threads. */
async function counters(host: LabHost): Promise<{ bytes: number; cpuMs: number; atMs: number }> {
  const threads = host
    .processes()
    .flatMap(({ pid }) => readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}/schedstat`))
  const cpuMs = threads.reduce((sum, path) => sum + Number.parseInt(readFileSync(path, 'utf8')) / 1e6, 0)
  const { stdout } = succeeded(await host.run(['ip', '-json', '-stats', 'link', 'show', 'eth0']))
  const [{ stats64 }] = JSON.parse(stdout)
  return { bytes: stats64.rx.bytes + stats64.tx.bytes, cpuMs, atMs: performance.now() }
}

const [ofFounder, ...ofMembers] = await Promise.all(
  [founder, ...members].map(async (host) => {
    const before = await counters(host)
    await setTimeout(1_000 * seconds)
    const after = await counters(host)
    const ms = after.atMs - before.atMs
    return {
      mb: (86.4 * (after.bytes - before.bytes)) / ms,
      percent: (100 * (after.cpuMs - before.cpuMs)) / ms
    }
  })
)

printReport(
  [
    row(
      'traffic of a member',
      'MB a day',
      ofMembers.map(({ mb }) => mb),
      { atMost: 50 }
    ),
    row(
      'processor time of a member',
      '% of a core',
      ofMembers.map(({ percent }) => percent),
      { atMost: 0.5 }
    ),
    row('traffic of the founder, which has the vSwitch', 'MB a day', [ofFounder?.mb ?? 0]),
    row('processor time of the founder', '% of a core', [ofFounder?.percent ?? 0])
  ],
  options.json
)
