/** Measures a chain of `netns` routers on one host, beside the same chain made with `ip`. */
import { mkdirSync, symlinkSync, unlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Lab } from '#test-mesh/lab.ts'
import { networkOf } from '../support/cache-namespace.ts'
import { apply, nearMs, remove } from '../support/world.ts'
import { inNamespace, run } from '../slice/forwarder/underlay.ts'
import { iperf, type IperfEnds, later } from './iperf.ts'
import { type Goal, printReport, type Row, row } from './report.ts'
import { json, numberOption, numbersOption, readOptions } from './usage.ts'

const options = readOptions({
  command: 'npm run bench -- chain',
  measures:
    'TCP and ping through routers of one host, beside veth pairs, Linux bridges and bare rules of nftables. Needs root.',
  options: {
    json,
    routers: numbersOption('routers between the ends', [8, 32], 1),
    runs: numberOption('runs', 5)
  }
})

const goals: Readonly<Record<string, Goal>> = {
  'TCP, 8 routers, to veth': { atLeast: 0.6 },
  'TCP, 32 routers, to veth': { atLeast: 0.8 },
  'TCP, 8 routers, to bridge': { atLeast: 1 },
  'ping, 8 routers, to veth': { atMost: 2 }
}
const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i)
const prefix = `chain${process.pid}`

/** Link i has the subnet 10.0.i.0/24, with .1 at node i and .2 at the next. `rule` is the least that a flow cache can cost. */
function chainOfKernel(
  kind: 'veth' | 'bridge' | 'rule',
  routers: number,
  cleanup: DisposableStack
): IperfEnds {
  const node = (i: number | 'switch'): string => `${prefix}-${kind}-${i}`
  const ip = (i: number | 'switch', ...lines: string[]): void => {
    for (const line of lines) run('ip', '-n', node(i), ...line.split(' '))
  }
  for (const name of [...upTo(routers + 2), 'switch' as const].map(node)) {
    run('ip', 'netns', 'add', name)
    cleanup.defer(() => void run('ip', 'netns', 'del', name))
    inNamespace(name, 'sysctl', '-q', 'net.ipv4.ip_forward=1')
  }
  for (const i of upTo(routers + 1)) {
    if (kind === 'veth') ip(i, `link add right type veth peer name left netns ${node(i + 1)}`)
    else {
      ip(
        'switch',
        `link add a${i} up type veth peer name right netns ${node(i)}`,
        `link add b${i} up type veth peer name left netns ${node(i + 1)}`
      )
      if (kind === 'bridge')
        ip(
          'switch',
          `link add br${i} up type bridge`,
          `link set a${i} master br${i}`,
          `link set b${i} master br${i}`
        )
      else inNamespace(node('switch'), 'nft', forwarding(`a${i}`, `b${i}`) + forwarding(`b${i}`, `a${i}`))
    }
    ip(i, 'link set right up', `addr add 10.0.${i}.1/24 dev right`, `route add default via 10.0.${i}.2`)
    ip(i + 1, 'link set left up', `addr add 10.0.${i}.2/24 dev left`, `route add 10.0.0.1 via 10.0.${i}.1`)
  }
  return { from: node(0), to: node(routers + 1), ip: `10.0.${routers}.2` }
}

function forwarding(from: string, to: string): string {
  return `table netdev ${from} { chain ${from} { type filter hook ingress device ${from} priority 0; fwd to ${to}; }; };`
}

function chainOfViolin(routers: number, cleanup: DisposableStack): Promise<IperfEnds> {
  const ip = `10.0.${routers}.100`
  const topology = {
    name: 'chain',
    driver: 'netns',
    lans: Object.fromEntries(upTo(routers + 1).map((i) => [`l${i}`, { subnet: `10.0.${i}.0/24` }])),
    hosts: { a: { lan: 'l0' }, b: { lan: `l${routers}`, ip } },
    routers: Object.fromEntries(upTo(routers).map((i) => [`r${i}`, { nics: [`l${i}`, `l${i + 1}`] }]))
  }
  return start(topology, ip, cleanup)
}

/** Applies a topology with the ends `a` and `b`. */
async function start(topology: object, ip: string, cleanup: DisposableStack): Promise<IperfEnds> {
  await apply(host, JSON.stringify(topology))
  for (const end of ['a', 'b']) {
    symlinkSync(await networkOf(host, `chain/${end}`), `/run/netns/${prefix}-${end}`)
    cleanup.defer(() => unlinkSync(`/run/netns/${prefix}-${end}`))
  }
  return { from: `${prefix}-a`, to: `${prefix}-b`, ip }
}

async function gigabits(ends: IperfEnds): Promise<number> {
  return ((await iperf(ends, '-t', '1')).end.sum_received?.bits_per_second ?? 0) / 1e9
}

async function pingMs({ from, ip }: IperfEnds): Promise<number> {
  const { stdout } = await later(from, 'ping', '-c', '21', '-i', '0.01', ip)
  return row(
    '',
    '',
    Array.from(stdout.matchAll(/time=(\S+)/g), ([, ms]) => Number(ms))
  ).median
}

async function measure(routers: number): Promise<Row[]> {
  using cleanup = new DisposableStack()
  const chains = {
    VIOLIN: await chainOfViolin(routers, cleanup),
    veth: chainOfKernel('veth', routers, cleanup),
    bridge: chainOfKernel('bridge', routers, cleanup),
    rule: chainOfKernel('rule', routers, cleanup)
  }
  const rows: Row[] = []
  for (const [figure, unit, sample] of [
    ['TCP', 'Gb/s', gigabits],
    ['ping', 'ms', pingMs]
  ] as const) {
    const runs: Record<keyof typeof chains, number>[] = []
    while (runs.length < options.runs)
      runs.push({
        VIOLIN: await sample(chains.VIOLIN),
        veth: await sample(chains.veth),
        bridge: await sample(chains.bridge),
        rule: await sample(chains.rule)
      })
    for (const kind of ['VIOLIN', 'veth', 'bridge', 'rule'] as const) {
      const ratio = `${figure}, ${routers} routers, to ${kind}`
      rows.push(
        row(
          `${figure}, ${routers} routers, ${kind}`,
          unit,
          runs.map((one) => one[kind])
        )
      )
      if (kind !== 'VIOLIN')
        rows.push(
          row(
            ratio,
            '×',
            runs.map((one) => one.VIOLIN / one[kind]),
            goals[ratio]
          )
        )
    }
  }
  await remove(host, 'chain')
  return rows
}

/** Measures what two veths cost the frames that pass the forwarder, as those to other hosts do. */
async function measureUncached(): Promise<Row> {
  using cleanup = new DisposableStack()
  const nics = (last: number) => [0, 1].map((i) => ({ lan: `l${i}`, ip: `10.0.${i}.${last}` }))
  const lans = { l0: { subnet: '10.0.0.0/24' }, l1: { subnet: '10.0.1.0/24', switching: 'central' } }
  const hosts = {
    a: { nics: nics(1), run: 'ip link set eth0 address 02:00:00:00:00:01' },
    b: { nics: nics(2) }
  }
  const veths = await start({ name: 'chain', driver: 'netns', lans, hosts }, '10.0.0.2', cleanup)
  const ratios: number[] = []
  while (ratios.length < options.runs)
    ratios.push((await gigabits(veths)) / (await gigabits({ ...veths, ip: '10.0.1.2' })))
  return row('TCP, uncached veths, to TAPs', '×', ratios)
}

await using lab = await Lab.create([{ name: 'h1', delayMs: nearMs }])
const host = lab.host('h1')
mkdirSync(host.folder, { recursive: true, mode: 0o700 })
writeFileSync(join(host.folder, 'settings.json'), JSON.stringify({ vms: 100, ownerMemoryMiB: 65_536 }))
await lab.foundMesh()
const rows: Row[] = []
for (const routers of options.routers) rows.push(...(await measure(routers)))
printReport([...rows, await measureUncached()], options.json)
