/**
 * Measures the processor time of short commands and their children, as a multiple of that of an empty Node program. Also
 * compares the library's `exec` with Mininet.
 */
import { join } from 'node:path'
import { apply, meshOf, succeeded } from '../support/world.ts'
import { measureLibraryExec } from './commands/library-exec.ts'
import { clone, installIn } from './installed.ts'
import { printReport, row } from './report.ts'
import { json, numberOption, readOptions } from './usage.ts'

const options = readOptions({
  command: 'npm run bench -- commands',
  measures:
    'Processor time of short commands against `node -e 0`, in a clone and as installed, and `net.exec()` against Mininet. Needs root.',
  options: { json, rounds: numberOption('runs of each command', 11) }
})
const goals = { '--version': 2, '--help': 2, 'exec net/a true': 2.5, status: 3 }

await using lab = await meshOf('h1')
const host = lab.host('h1')
await apply(
  host,
  'name: net\ndriver: netns\nlans: { lan: { subnet: 10.0.0.0/24 } }\nhosts: { a: { lan: lan } }'
)

const installed = installIn(join(host.folder, '../installed'))

async function processorMs(argv: readonly string[]): Promise<number> {
  const { stderr } = succeeded(
    await host.run(['bash', '-c', 'TIMEFORMAT="%3U %3S"; time "$@"', 'bash', ...argv])
  )
  return stderr.split(' ').reduce((sum, seconds) => sum + 1_000 * Number(seconds), 0)
}

const commands = Object.entries({ installed, clone }).flatMap(([place, root]) =>
  Object.entries(goals).map(([words, atMost]) => ({
    name: `${place}: ${words}`,
    argv: [join(root, 'bin/violin'), ...words.split(' ')],
    atMost,
    ratios: [] as number[]
  }))
)
// Fills the cache of compiled code.
for (const { argv } of commands) await processorMs(argv)
const emptyTimes: number[] = []
for (let round = 0; round < options.rounds; round++) {
  for (const { argv, ratios } of commands) {
    const emptyMs = await processorMs([process.execPath, '-e', '0'])
    emptyTimes.push(emptyMs)
    ratios.push((await processorMs(argv)) / emptyMs)
  }
}
printReport(
  [
    row('node -e 0', 'ms', emptyTimes),
    ...commands.map(({ name, ratios, atMost }) => row(name, '×', ratios, { atMost })),
    ...(await measureLibraryExec(host.folder, options.rounds))
  ],
  options.json
)
