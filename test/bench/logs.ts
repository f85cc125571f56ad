/** Measures what its output costs a program, beside the same program that writes to /dev/null. */
import { clientOf, meshOf } from '../support/world.ts'
import { compared, printReport, type Row, row } from './report.ts'
import { json, numberOption, readOptions, words } from './usage.ts'

const options = readOptions({
  command: 'npm run bench -- logs',
  measures: 'A web server that logs each request, and a program that prints 1 GB. Needs root.',
  options: {
    json,
    drivers: words('drivers', ['netns', 'uml']),
    runs: numberOption('runs', 3, 1),
    requests: numberOption('requests in a run', 500, 1)
  }
})

/** Prints 1 GB. `yes` alone would be the bottleneck. */
const printLines = 'cat $(yes /tmp/megabyte | head -n 1000)'
const writeLines = "yes 'GET /index.html 200' | head -c 1000000 >/tmp/megabyte"
const outputs = { 'without output': '>/dev/null 2>&1', 'with its log': '' }
await using lab = await meshOf('p1')
const client = clientOf(lab.host('p1'))
const rows: Row[] = []

/** Returns the seconds for the requests, and those for the flood, during which the server answers one more. */
async function measure(driver: string, redirection: string): Promise<{ requests: number; flood: number }> {
  const flood = `read _ </tmp/go; ${printLines}; echo LAST; echo >/tmp/done`
  const server = `mkfifo /tmp/go /tmp/done; ${writeLines}; exec ${redirection}; (${flood}) & exec httpd -f -vv -h /etc`
  await using net = await client.apply({
    yaml: JSON.stringify({
      name: 'net',
      lans: { l: { subnet: '10.0.0.0/24' } },
      hosts: {
        server: { lan: 'l', driver, command: ['sh', '-c', server] },
        user: { lan: 'l', driver: 'netns' }
      }
    })
  })
  const request = (count: number) =>
    net.exec('user', `wget -q -O /dev/null $(yes server/hosts | head -n ${count})`)
  const seconds = async (work: () => Promise<unknown>): Promise<number> => {
    const began = performance.now()
    await work()
    return (performance.now() - began) / 1_000
  }
  const times = {
    requests: await seconds(() => request(options.requests)),
    flood: await seconds(() =>
      Promise.all([net.exec('server', 'echo >/tmp/go; read _ </tmp/done'), request(1)])
    )
  }
  const [last] = await net.logs('server', { tail: 1 })
  if (redirection === '' && last?.text !== 'LAST') throw new Error(`the log ends with ${last?.text}`)
  return times
}

for (const driver of options.drivers) {
  const samples = Object.entries(outputs).map(([name, redirection]) => ({
    name,
    redirection,
    times: [] as Awaited<ReturnType<typeof measure>>[]
  }))
  for (let run = 0; run < options.runs; run++)
    for (const { redirection, times } of samples) times.push(await measure(driver, redirection))
  for (const [work, title] of [
    ['requests', `${options.requests} requests`],
    ['flood', 'printing 1 GB']
  ] as const) {
    const [silent, logged] = samples.map(({ name, times }) =>
      row(
        `${driver}: ${title}, ${name}`,
        's',
        times.map((one) => one[work])
      )
    ) as [Row, Row]
    rows.push(silent, compared(logged, [silent]))
  }
}
printReport(rows, options.json)
