/** Measures a trunk between two machines without access rules, and with 100 of which only the last one matches. */
import type { AccessRule } from '#core/spec/access/words.ts'
import { World } from '../slice/forwarder/world.ts'
import { iperf } from './iperf.ts'
import { packetStream } from './packet-stream.ts'
import { compared, printReport, type Row, row } from './report.ts'
import { json, needs, numberOption, readOptions } from './usage.ts'

const options = readOptions({
  command: 'npm run bench -- rules',
  measures: 'The rate of a trunk with 100 access rules, beside that without rules. Needs root and iperf3.',
  options: { json, runs: numberOption('pairs of runs', 9), seconds: numberOption('of each stream', 2) },
  check: () => needs('iperf3')
})

await using world = new World('vr-')
const client = world.add()
const server = world.add()
world.connect(client, server)
const others = Array.from({ length: 99 }, (_, index): AccessRule => ({
  from: ['m1'],
  to: ['m2'],
  ports: [`${index + 1}`, `${index + 1}/udp`]
}))
const access = world.access([...others, { from: ['m1'], to: ['m2'], ports: ['5201', '1024-65535/udp'] }])
const candidates = [client.key]
world.configure(() => ({ candidates }))
await world.follow(client, [client, server])

/** More than a trunk carries. */
const overloadPerSecond = 400_000
const ends = { from: client.machine, to: server.machine, ip: server.ip }
const measures = [
  {
    name: 'TCP',
    unit: 'Mb/s',
    value: async () =>
      ((await iperf(ends, '-t', String(options.seconds))).end.sum_received?.bits_per_second ?? 0) / 1e6
  },
  {
    name: 'packets of 64 bytes',
    unit: 'per second',
    async value() {
      const { perSecond, loss } = await packetStream(ends, 18, overloadPerSecond, options.seconds)
      return perSecond * (1 - loss)
    }
  }
]

const rows: Row[] = []
for (const { name, unit, value } of measures) {
  const plain: number[] = []
  const filtered: number[] = []
  // Alternating, so that a change of the machine's load affects both alike. The first pair warms up the compiler.
  for (let run = 0; run <= options.runs; run++)
    for (const values of run % 2 === 0 ? [plain, filtered] : [filtered, plain]) {
      world.configure(() => ({ candidates, ...(values === filtered && { access }) }))
      values.push(await value())
    }
  const ratios = filtered.map((rate, run) => rate / (plain[run] as number)).slice(1)
  const without = row(`${name}, no rules`, unit, plain.slice(1))
  rows.push(
    without,
    compared(row(`${name}, 100 rules`, unit, filtered.slice(1)), [without]),
    row(`${name}, ratio`, '×', ratios, { atLeast: 0.9 })
  )
}
printReport(rows, options.json)
