/** Measures a device with wireguard-go through a portal, beside two such peers between the same namespaces. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { LabHost } from '#test-mesh/host.ts'
import { until } from '../support/world.ts'
import { Device } from '../support/nat/device.ts'
import { Sites } from '../support/nat/sites.ts'
import { iperf } from './iperf.ts'
import { compared, printReport, row } from './report.ts'
import { json, numberOption, readOptions } from './usage.ts'

const options = readOptions({
  command: 'npm run bench -- devices',
  measures: 'TCP rate of a device to its portal and to another host, beside two WireGuard peers. Needs root.',
  options: { json, runs: numberOption('runs', 5), seconds: numberOption('seconds of a transfer', 3) }
})

await using cleanup = new AsyncDisposableStack()
const sites = cleanup.use(await Sites.create([{ nat: 'public', hosts: ['portal', 'other', 'phone'] }]))
const [portal, other, phone] = sites.lab.hosts as [LabHost, LabHost, LabHost]
for (const { folder } of [portal, other]) {
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  writeFileSync(join(folder, 'settings.json'), JSON.stringify({ hostsFile: null }))
}
const created = await portal.violin(
  'network',
  'create',
  'home',
  '--name',
  'portal',
  '--subnet',
  '10.84.3.0/24'
)
cleanup.defer(() => portal.stopDaemon())
await other.violin(
  'network',
  'join',
  /^violin network join (\S+)$/m.exec(created)?.[1] ?? '',
  '--name',
  'other'
)
const device = cleanup.use(new Device(phone))
await device.up(await portal.violin('network', 'device', 'add', 'home', 'phone'))

const wg = (verb: string, input = ''): string =>
  execFileSync('wg', [verb], { input, encoding: 'utf8' }).trim()
const peers = [portal, phone].map((host) => ({ host, key: wg('genkey') }))
for (const [index, { host, key }] of peers.entries()) {
  const peer = peers[1 - index] as (typeof peers)[number]
  await cleanup.use(new Device(host)).up(`[Interface]
PrivateKey = ${key}
Address = 10.97.0.${index + 1}/24
ListenPort = 51000
[Peer]
PublicKey = ${wg('pubkey', peer.key)}
Endpoint = ${sites.outsideAddress(peer.host)}:51000
AllowedIPs = 10.97.0.0/24
`)
}

const targets = [
  { name: 'two WireGuard peers', host: portal, ip: '10.97.0.1' },
  { name: "the portal's host", host: portal, ip: '10.84.3.1' },
  { name: 'another host', host: other, ip: '10.84.3.2' }
]
for (const { ip } of targets)
  await until(
    `an answer of ${ip}`,
    () => device.run('ping', '-c', '1', '-W', '1', ip),
    ({ status }) => status === 0
  )

const rows = []
for (const [direction, flags] of [
  ['upload', []],
  ['download', ['-R']]
] as const) {
  const rates = targets.map((): number[] => [])
  // The targets take turns, so that a change of the machine's load affects all.
  for (let run = 0; run < options.runs; run++)
    for (const [index, { host, ip }] of targets.entries()) {
      const { end } = await iperf(
        { from: phone.namespace, to: host.namespace, ip },
        '-t',
        String(options.seconds),
        ...flags
      )
      rates[index]?.push((end.sum_received?.bits_per_second ?? 0) / 1e6)
    }
  const rowOf = (index: number, goal?: { atLeast: number }) =>
    row(`${direction}, ${targets[index]?.name}`, 'Mb/s', rates[index] ?? [], goal)
  const plain = rowOf(0)
  rows.push(
    plain,
    compared(rowOf(1, { atLeast: Math.round(0.7 * plain.median) }), [plain]),
    compared(rowOf(2), [plain])
  )
}
printReport(rows, options.json, {
  'wireguard-go': execFileSync('wireguard-go', ['--version'], { encoding: 'utf8' }).split(/\s/)[1] ?? ''
})
