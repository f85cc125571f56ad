/** Compares the verdicts of `violin run` with the errors of measurements whose right values are known. */
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { SeriesOutcome } from '#experiment/series.ts'
import type { SummaryRow } from '#experiment/summary.ts'
import { meshOf, succeeded } from '../support/world.ts'
import { giveRouterImage } from '../images/router-image.ts'
import { keepCoresAwake } from './awake-cores.ts'
import { printReport, type Row, row } from './report.ts'
import { json, numberOption, numbersOption, path, readOptions, words } from './usage.ts'

const options = readOptions({
  command: 'npm run bench -- faithful',
  measures:
    'Whether experiments mark their wrong values and no others, and the rate that a link carries. Needs root.',
  options: {
    json,
    only: words('parts', ['quiet', 'loads', 'rates']),
    runs: numberOption('quiet runs', 20, 2),
    loads: numbersOption('busy programs, in percent of the cores', [0, 50, 100, 200, 400], 0),
    rates: numbersOption('Mbit/s', [200, 250, 300, 400, 750, 2_000]),
    output: path('keeps the results of the experiments', 'DIR')
  }
})

using work = mkdtempDisposableSync(join(tmpdir(), 'violin-faithful-'))
await using lab = await meshOf('p1')
const host = lab.host('p1')
await giveRouterImage(host.folder)
writeFileSync(
  join(work.path, 'net.violin.yaml'),
  `name: net
vars: { rate: 100, n: 0 }
defaults: { driver: netns, image: router }
lans: { lan: { subnet: 10.0.0.0/24 } }
hosts:
  a: { lan: lan, link: { delay: 10ms, rate: '\${rate}mbit', queue: 30ms } }
  b: { lan: lan, run: iperf3 -s -D }
`
)

/** The part of a full frame that is payload. */
const payload = 1_448 / 1_514
/** Each command, and its right value at a rate of the link. */
const steps = {
  ping: { run: 'ping -i 0.02 -c 40 b', right: () => 20 },
  tcp: { run: 'iperf3 -c b -C cubic -P 2 -O 1 -t 1', right: (mbps: number) => mbps * payload },
  udp: { run: 'iperf3 -c b -u -b 80M -t 1', right: () => 80 },
  // Prints the share of its time in which it had a processor.
  compute: {
    run: `bash -c 'TIMEFORMAT=%P; time timeout 1 sh -c "while :; do :; done"; true' 2>&1`,
    right: () => 100
  }
}
type Step = keyof typeof steps
const allSteps = Object.keys(steps) as Step[]
const points: SummaryRow[] = []
const rows: Row[] = []

function errorOf({ step, variables, mean }: SummaryRow): number {
  return Math.abs(mean / steps[step as Step].right(Number(variables['rate'] ?? 100)) - 1)
}

async function run(name: string, matrix: object, names: readonly Step[]): Promise<SeriesOutcome> {
  const file = join(work.path, 'scenario.yaml')
  const warm = { name: 'warm', exec: 'a', run: 'ping -c 1 b >/dev/null' }
  const own = names.map((step, at) => ({
    name: step,
    after: names[at - 1] ?? 'warm',
    exec: 'a',
    run: steps[step].run
  }))
  writeFileSync(file, JSON.stringify({ name, topology: 'net.violin.yaml', matrix, steps: [warm, ...own] }))
  const args = ['run', file, '--json', '--force', '-o', resolve(options.output ?? work.path, name)]
  const outcome = JSON.parse(
    succeeded(await host.runViolin(args, { timeoutMs: 600_000 })).stdout
  ) as SeriesOutcome
  points.push(...outcome.summary)
  return outcome
}

if (options.only.includes('quiet')) {
  await using _awake = await keepCoresAwake()
  const { warnings, summary } = await run(
    'quiet',
    { n: Array.from({ length: options.runs }, (_, n) => n) },
    allSteps
  )
  rows.push(row('quiet: warnings', `in ${options.runs} runs`, [warnings.length], { atMost: 0 }))
  rows.push(
    row(
      'quiet: error',
      '%',
      summary.map((point) => 100 * errorOf(point))
    )
  )
}
for (const load of options.only.includes('loads') ? options.loads : []) {
  using programs = new DisposableStack()
  for (let count = 0; count < (availableParallelism() * load) / 100; count++)
    // The loop also ends with a benchmark that is killed.
    programs.use(host.spawn(['sh', '-c', `while kill -0 ${process.pid}; do :; done`]))
  const { summary } = await run(`load-${load}`, { n: load === 0 ? [1, 2, 3, 4, 5, 6] : [1, 2] }, allSteps)
  rows.push(
    row(
      `load of ${load} %: error`,
      '%',
      summary.map((point) => 100 * errorOf(point))
    )
  )
}
if (options.only.includes('rates')) {
  await using _awake = await keepCoresAwake()
  for (const { variables, mean, faithful } of (
    await run('rates', { rate: options.rates, n: [1, 2] }, ['tcp'])
  ).summary)
    rows.push(row(`TCP at ${variables['rate']} Mbit/s${faithful === true ? '' : ', marked'}`, 'Mb/s', [mean]))
}

const wrong = points.filter((point) => errorOf(point) > 0.1)
const marked = points.filter(({ faithful }) => faithful === false)
const missed = wrong.filter((point) => !marked.includes(point))
rows.push(
  row('over 10 % off, not marked', `of ${wrong.length}`, [missed.length], { atMost: 0 }),
  row('within 10 %, but marked', `of ${points.length - wrong.length}`, [
    marked.length - wrong.length + missed.length
  ])
)
printReport(rows, options.json)
