/**
 * vNICs and consoles of User-Mode Linux machines, measured: TCP and ping between two machines on one vLAN, and bytes
 * through a port of the console each way. The same machines also exchange TCP over a Linux bridge with TAPs if they are
 * on one host, and over wireguard-go if they are on two.
 *
 *     npm run bench -- vhost --help
 *
 * Needs root, wireguard-go, and Debian's user-mode-linux, bubblewrap, busybox-static and iperf3.
 */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Consoles } from '#slice/vhost/consoles.ts'
import { listenUnix } from '#syscalls/sockets/unix-socket.ts'
import { needsPeers } from '../../tools/bench-peers/cache.ts'
import { type MachineOptions, Machines } from '../slice/vhost/machines.ts'
import { Network } from '../slice/vhost/network.ts'
import { createBridge, iperfFiles } from './guests.ts'
import { compared, type Goal, printReport, type Row, row } from './report.ts'
import { gatewayOf, networkOf, TwoHosts } from './two-hosts.ts'
import { readOptions, json, needs, numberOption, words } from './usage.ts'

const parts = ['host', 'hosts', 'console'] as const
const {
  json: asJson,
  runs,
  seconds,
  only
} = readOptions({
  command: 'npm run bench -- vhost',
  measures: 'vNICs and consoles of User-Mode Linux machines. Needs root, user-mode-linux and iperf3.',
  options: {
    json,
    runs: numberOption('runs of each', 3),
    seconds: numberOption('of each stream', 4),
    only: words('machines on one host, on two hosts, and consoles', parts)
  },
  check: () => {
    needs('iperf3', 'linux.uml')
    needsPeers('wireguard-go')
  }
})
const consoleBytes = 128 * 1024 * 1024
const agent = readFileSync(new URL('../../src/guest/agent', import.meta.url), 'utf8')
/** The commands that set the limits of TCP's buffers in VIOLIN's machines. */
const tcpLimits = Array.from(agent.matchAll(/^echo .*tcp_.mem$/gm), String).join('\n')

/** A network for two machines, and its results. */
interface Medium {
  readonly name: string
  readonly mbps: number[]
  readonly reverse: number[]
  readonly pingMs: number[]
  /** Name of the machines' interface. */
  readonly nic: string
  /** Address of machine `number`, and the commands that let it reach the other one. */
  readonly ip: (number: number) => string
  readonly route?: (number: number) => string
  /** Connects machine `number`. */
  readonly connect: (
    machines: Machines,
    number: number
  ) => Pick<MachineOptions, 'devices' | 'kernelArguments' | 'namespace'>
}

/** Measures TCP in both directions (Mb/s), and the average of the ping (ms). */
async function measure({ nic, ip, route, connect, mbps, reverse, pingMs }: Medium): Promise<void> {
  await using machines = new Machines()
  const setUp = (number: number): string => `ip link set lo up
ip link set ${nic} up
ip addr add ${ip(number)}/24 dev ${nic}
${tcpLimits}
${route?.(number) ?? ''}
`
  const server = ip(1)
  const common = { memoryMiB: 128, files: iperfFiles() }
  const serving = machines.boot({
    script: `${setUp(1)}/usr/bin/iperf3 -s -D -I /tmp/pid\necho is up\nsleep 1000\n`,
    ...connect(machines, 1),
    ...common
  })
  await serving.line(/is up/)
  const client = machines.boot({
    script: `${setUp(2)}ping -c 1 -W 5 ${server} >/dev/null
ping -q -c 100 -i 0.02 ${server}
/usr/bin/iperf3 -f m -t ${seconds} -c ${server} | sed s/^/forward:/
/usr/bin/iperf3 -f m -R -t ${seconds} -c ${server} | sed s/^/reverse:/
poweroff -f\n`,
    ...connect(machines, 2),
    ...common
  })
  const number = async (pattern: RegExp): Promise<number> => Number((await client.line(pattern))[1])
  pingMs.push(await number(/= [\d.]+\/([\d.]+)\/[\d.]+ ms/))
  mbps.push(await number(/forward:.* ([\d.]+) Mbits\/sec +receiver/))
  reverse.push(await number(/reverse:.* ([\d.]+) Mbits\/sec +receiver/))
}

/** MB/s out of a machine and into it. */
async function console(into: { out: number[]; in: number[] }): Promise<void> {
  await using consoles = Consoles.start()
  await using machines = new Machines()
  const path = join(machines.folder, 'console')
  const device = consoles.attach(listenUnix(path, 0o600), { maxPorts: 4 })
  machines.boot({
    script: `until [ -c /dev/vport0p1 ] && command exec 4</dev/vport0p1; do usleep 10000; done
until read -r line <&4; do usleep 10000; done
dd if=/dev/zero bs=64k count=${consoleBytes / 65536} of=/dev/vport0p2
read -r line <&4
dd of=/dev/null bs=64k <&4
exec 4<&-
sleep 1000
`,
    devices: [`${path}:3`]
  })
  const input = device.openPort(1)
  const output = device.openPort(2)
  input.write('go\n')
  await once(output, 'readable')
  const startMs = performance.now()
  output.resume()
  await once(output, 'end')
  into.out.push(consoleBytes / 1e3 / (performance.now() - startMs))
  const inputMs = performance.now()
  input.write('go\n')
  input.end(Buffer.alloc(consoleBytes))
  input.resume()
  await once(input, 'end')
  into.in.push(consoleBytes / 1e3 / (performance.now() - inputMs))
}

const results = (): Pick<Medium, 'mbps' | 'reverse' | 'pingMs'> => ({ mbps: [], reverse: [], pingMs: [] })
const sameNetwork = (number: number): string => `192.168.7.${100 + number}`
const tap = (name: string): readonly string[] => [`vec0:transport=tap,ifname=${name},depth=128,gro=1`]

/** Returns the media of two machines on one host: a vLAN and a Linux bridge. */
function onOneHost(resources: AsyncDisposableStack): readonly [Medium, Medium] {
  const network = resources.use(new Network())
  const namespace = `vb-bridge-${process.pid}`
  resources.defer(() => void execFileSync('ip', ['netns', 'del', namespace]))
  createBridge(namespace)
  return [
    {
      ...results(),
      name: 'vNICs on one host',
      nic: 'eth0',
      ip: sameNetwork,
      connect: ({ folder }, number) => ({ devices: [network.port(folder, number)] })
    },
    {
      ...results(),
      name: 'Linux bridge with TAPs',
      nic: 'vec0',
      ip: sameNetwork,
      connect: (_machines, number) => ({ namespace, kernelArguments: tap(`tap${number}`) })
    }
  ]
}

/** Returns the media of two machines on two hosts: a vLAN with a trunk, and wireguard-go between routers. */
async function onTwoHosts(resources: AsyncDisposableStack): Promise<readonly [Medium, Medium]> {
  const hosts = resources.use(new TwoHosts())
  await hosts.start()
  return [
    {
      ...results(),
      name: 'vNICs on two hosts',
      nic: 'eth0',
      ip: sameNetwork,
      connect: (machines, number) => ({ devices: [hosts.port(machines, number)] })
    },
    {
      ...results(),
      name: 'wireguard-go, routed',
      nic: 'vec0',
      ip: (number) => `${networkOf(number)}.1`,
      route: (number) => `ip link set vec0 mtu 1420\nip route add default via ${gatewayOf(number)}`,
      connect: (_machines, number) => ({ namespace: hosts.namespace(number), kernelArguments: tap('tap0') })
    }
  ]
}

/** Returns the rows of a vLAN and of its peer, which has to be `factor` times slower. */
function compare([own, peer]: readonly [Medium, Medium], factor: number): Row[] {
  const beside = (what: string, unit: string, values: (medium: Medium) => number[], goal: Goal | null) => {
    const other = row(`${peer.name}, ${what}`, unit, values(peer))
    const least = { atLeast: Math.round(factor * other.median) }
    return [compared(row(`${own.name}, ${what}`, unit, values(own), goal ?? least), [other]), other]
  }
  return [
    ...beside('TCP', 'Mb/s', ({ mbps }) => mbps, null),
    ...beside('TCP reversed', 'Mb/s', ({ reverse }) => reverse, null),
    ...beside('ping', 'ms', ({ pingMs }) => pingMs, { atMost: 2 })
  ]
}

await using resources = new AsyncDisposableStack()
const pairs: { readonly media: readonly [Medium, Medium]; readonly factor: number }[] = []
if (only.includes('host')) pairs.push({ media: onOneHost(resources), factor: 1.2 })
if (only.includes('hosts')) pairs.push({ media: await onTwoHosts(resources), factor: 1.5 })
const port = { out: [] as number[], in: [] as number[] }
for (let run = 0; run < runs; run++) {
  for (const { media } of pairs)
    for (const medium of run % 2 === 0 ? media : media.toReversed()) await measure(medium)
  if (only.includes('console')) await console(port)
}
const rows = pairs.flatMap(({ media, factor }) => compare(media, factor))
if (only.includes('console'))
  rows.push(
    row('console, out of the machine', 'MB/s', port.out),
    row('console, into the machine', 'MB/s', port.in)
  )
printReport(rows, asJson)
