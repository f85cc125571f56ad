/**
 * Compares the rate that a trunk measures with that of a path which the kernel limits.
 *
 *     npm run bench -- path-rate --help
 *
 * Needs root and tc.
 */
import { inNetworkNamespace } from '#syscalls/netns.ts'
import { Nodes } from '../slice/forwarder/loopback.ts'
import { inNamespace, Underlay } from '../slice/forwarder/underlay.ts'
import { printReport, row } from './report.ts'
import { json, needs, numberOption, readOptions } from './usage.ts'

const options = readOptions({
  command: 'npm run bench -- path-rate',
  measures: 'The rate that a trunk measures on a limited path. Needs root and tc.',
  options: { json, runs: numberOption('runs', 5), mbps: numberOption('of the path, Mbit/s', 20) },
  check: () => needs('tc')
})
/** The trunks find their path in virtual time, and measure it in real time. */
const virtualMs = 5_000
const timeoutMs = 10_000

/** Returns the measured rate in Mbit/s; 0 if there is none. */
function measure(): number {
  using nodes = new Nodes()
  const left = nodes.add('Left')
  const right = nodes.add('Right')
  nodes.connect(left, right, true)
  nodes.run(virtualMs)
  const startMs = performance.now() - virtualMs
  left.trunks.measureRate(right.key)
  const rate = (): number | null | undefined => left.trunks.reports()[0]?.rate
  while (rate() === null && performance.now() - startMs < virtualMs + timeoutMs)
    for (const { trunks } of nodes.all) {
      trunks.begin(performance.now() - startMs, 0)
      trunks.receive()
      trunks.tick()
      trunks.send()
    }
  return (rate() ?? 0) / 1e6
}

using underlay = new Underlay('vr-')
const { host } = underlay.site(1)
inNamespace(host, 'ip', 'link', 'set', 'lo', 'up', 'mtu', '1500')
inNamespace(
  host,
  ...(`tc qdisc add dev lo root tbf rate ${options.mbps}mbit burst 3200 limit 1mb`.split(' ') as [string])
)
const rates = inNetworkNamespace(`/run/netns/${host}`, () => Array.from({ length: options.runs }, measure))
const goal = { atLeast: 0.8 * options.mbps, atMost: 1.25 * options.mbps }
printReport([row(`measured rate of a path of ${options.mbps} Mbit/s`, 'Mbit/s', rates, goal)], options.json)
