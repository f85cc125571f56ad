/**
 * vNICs of QEMU machines, measured: TCP and ping between two machines on one vLAN, beside the same machines on a Linux
 * bridge with TAPs.
 *
 *     npm run bench -- qemu --help
 *
 * Needs root, QEMU and iperf3. The machines are emulated, so they limit the rates more than either network does.
 * Processor time is that of the whole computer, because the bridge works in the kernel. So nothing else may run.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type NicModel, nicModels } from '#core/spec/words.ts'
import { qemuProgram } from '#process/qemu.ts'
import { nicArguments } from '#slice/machines/qemu/nics.ts'
import { macOf, Network } from '../slice/vhost/network.ts'
import { QemuMachine } from '../slice/vhost/qemu-machines.ts'
import { createBridge, iperfFiles } from './guests.ts'
import { compared, printReport, type Row, row } from './report.ts'
import { json, needs, numberOption, readOptions, words } from './usage.ts'

const {
  json: asJson,
  runs,
  seconds,
  only
} = readOptions({
  command: 'npm run bench -- qemu',
  measures: 'vNICs of QEMU machines, beside TAPs on a Linux bridge. Needs root, QEMU and iperf3.',
  options: {
    json,
    runs: numberOption('runs of each', 6),
    seconds: numberOption('of each stream', 3),
    only: words('models of network cards', nicModels)
  },
  check: () => needs('iperf3', qemuProgram)
})

/** One of the two networks of the machines, and its results. */
interface Medium {
  readonly name: string
  /** First part of the addresses. */
  readonly prefix: string
  readonly mbps: number[]
  readonly secondsPerGB: number[]
  readonly pingMs: number[]
}

const noResults = (): Omit<Medium, 'name' | 'prefix'> => ({ mbps: [], secondsPerGB: [], pingMs: [] })

/** Boots a machine with a card on each medium. Both have the options that are best for them. */
async function boot(number: number, model: NicModel, parts: Parts): Promise<QemuMachine> {
  const { resources, network, folder, namespace } = parts
  const card = model === 'virtio' ? 'virtio-net-pci' : model
  const machine = resources.use(
    new QemuMachine({
      nics: [
        nicArguments(network.qemuPort(folder, number, { model, slot: 8 }), 'tcg'),
        ['-netdev', `tap,id=tap,ifname=tap${number},script=no,downscript=no`],
        ['-device', `${card},netdev=tap,addr=9,romfile=,mac=${macOf(100 + number)}`]
      ].flat(),
      namespace,
      files: iperfFiles()
    })
  )
  await machine.booted()
  for (const [index, { prefix }] of parts.media.entries())
    await machine.run(`ip link set eth${index} up; ip addr add ${prefix}${number}/24 dev eth${index}`)
  return machine
}

interface Parts {
  readonly resources: AsyncDisposableStack
  readonly network: Network
  readonly folder: string
  readonly namespace: string
  readonly media: readonly Medium[]
}

/** Returns the time that all processors have worked, s: user, nice, system, irq and softirq of proc_stat(5). */
function busySeconds(): number {
  const ticks = readFileSync('/proc/stat', 'utf8').split(/\s+/).map(Number)
  return [1, 2, 3, 6, 7].reduce((sum, column) => sum + (ticks[column] ?? 0), 0) / 100
}

async function measure(client: QemuMachine, { prefix, mbps, secondsPerGB, pingMs }: Medium): Promise<void> {
  const numbers = async (line: string, pattern: RegExp): Promise<number[]> => {
    const output = await client.run(line)
    const match = pattern.exec(output)
    if (match === null) throw new Error(`${line}: ${output}`)
    return match.slice(1).map(Number)
  }
  pingMs.push(...(await numbers(`ping -q -c 50 -i 0.02 ${prefix}1`, /= [\d.]+\/([\d.]+)\/[\d.]+ ms/)))
  const before = busySeconds()
  const [duration = NaN, rate = NaN] = await numbers(
    `iperf3 -f m -i 0 -t ${seconds} -c ${prefix}1`,
    /-([\d.]+) +sec .* ([\d.]+) Mbits\/sec +receiver/
  )
  secondsPerGB.push((busySeconds() - before) / ((rate * duration) / 8_000))
  mbps.push(rate)
}

async function compare(model: NicModel): Promise<Row[]> {
  await using resources = new AsyncDisposableStack()
  const folder = mkdtempSync(join(tmpdir(), 'violin-bench-'))
  resources.defer(() => rmSync(folder, { recursive: true, force: true }))
  const namespace = `vb-bridge-${process.pid}`
  resources.defer(() => void execFileSync('ip', ['netns', 'del', namespace]))
  createBridge(namespace)
  const own: Medium = { name: `${model} on a vLAN`, prefix: '192.168.7.', ...noResults() }
  const peer: Medium = { name: `${model} on a Linux bridge`, prefix: '192.168.8.', ...noResults() }
  const parts = { resources, network: resources.use(new Network()), folder, namespace, media: [own, peer] }
  const [server, client] = await Promise.all([boot(1, model, parts), boot(2, model, parts)])
  await server.run('iperf3 -s -D -I /tmp/pid; until netstat -ltn | grep -q 5201; do usleep 50000; done')
  // The first streams also make QEMU translate the guests' code.
  for (const medium of parts.media) {
    await client.run(`until ping -c 1 -W 1 ${medium.prefix}1; do usleep 50000; done`)
    await measure(client, { ...medium, ...noResults() })
  }
  for (let run = 0; run < runs; run++)
    for (const medium of run % 2 === 0 ? [own, peer] : [peer, own]) await measure(client, medium)
  const tcp = row(`${peer.name}, TCP`, 'Mb/s', peer.mbps)
  const cpu = row(`${peer.name}, processor`, 's/GB', peer.secondsPerGB)
  const ping = row(`${peer.name}, ping`, 'ms', peer.pingMs)
  const goal = model === 'virtio' ? { atLeast: Math.round(tcp.median) } : undefined
  return [
    compared(row(`${own.name}, TCP`, 'Mb/s', own.mbps, goal), [tcp]),
    tcp,
    compared(row(`${own.name}, processor`, 's/GB', own.secondsPerGB), [cpu]),
    cpu,
    compared(row(`${own.name}, ping`, 'ms', own.pingMs), [ping]),
    ping
  ]
}

const rows: Row[] = []
for (const model of only) rows.push(...(await compare(model)))
printReport(rows, asJson)
