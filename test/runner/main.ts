/**
 * Runs tests: `npm test` and `npm run test:all`.
 *
 *     main.ts [--all] [--install] [--record] [--coverage] [GROUP | JOB | FOLDER]...
 *
 * Without names it runs the quick tests, or with `--all` every job. `--install` installs the packages that groups need.
 * `--record` stores how long the jobs took. `--coverage` prints which share of each folder of `src` they ran.
 */
import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { reportCoverage } from './coverage.ts'
import { readDurations, writeDurations } from './durations.ts'
import { groups } from './groups.ts'
import { type Job, jobsNamed, listJobs, quickGroup } from './jobs.ts'
import { prepare } from './prepare.ts'
import { coverageFolder, logFolder, runAll } from './run.ts'
import { incompleteJobs, summarize } from './summary.ts'

const flag = { type: 'boolean', default: false } as const
const { values, positionals } = readArguments()
const jobs = listJobs()
const durations = readDurations()
const chosen = chooseJobs(positionals.length > 0 || values.all ? positionals : [quickGroup])

// Each test process would otherwise strip the types of the same sources again.
process.env['NODE_COMPILE_CACHE'] = resolve('.scratch/compile-cache')
// The PATH of an ordinary user can lack `ip` and `nft`.
process.env['PATH'] += ':/usr/sbin:/sbin'
// Tests behave the same on computers with and without KVM.
process.env['VIOLIN_ACCEL'] = 'tcg'
// The exit interrupts the running jobs, each of which waits for it.
process.setMaxListeners(0)
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => process.exit(130))
if (!(await prepare(chosen, values.install))) process.exit(1)
const results = await runAll(chosen, durations, values.coverage)
if (values.record) {
  const measured = [...results].filter(([, { failed }]) => failed === 0)
  const names = jobs.map(({ name }) => name)
  writeDurations(names, new Map([...durations, ...measured]))
}
// CI runs these again after it has installed their programs.
writeFileSync(`${logFolder}/incomplete.txt`, incompleteJobs(results).join('\n'))
if (values.coverage) console.log(reportCoverage(coverageFolder).join('\n'))
const { lines, isPassed } = summarize(results, !['', 'false', '0'].includes(process.env['CI'] ?? ''))
console.log(lines.join('\n'))
process.exitCode = isPassed ? 0 : 1

function readArguments() {
  try {
    return parseArgs({
      allowPositionals: true,
      options: { all: flag, install: flag, record: flag, coverage: flag }
    })
  } catch (error: unknown) {
    return refuse(
      `${(error as Error).message.split('. ')[0]}; the options are --install, --record and --coverage`
    )
  }
}

function chooseJobs(words: readonly string[]): Job[] {
  const unknown = words.find((word) => jobsNamed(word, jobs).length === 0)
  const names = [quickGroup, ...Object.keys(groups)].join(', ')
  if (unknown !== undefined) refuse(`${unknown} names no tests; use a path below test/, or a group: ${names}`)
  return words.length === 0 ? jobs : [...new Set(words.flatMap((word) => jobsNamed(word, jobs)))]
}

function refuse(text: string): never {
  console.error(`test: ${text}`)
  process.exit(2)
}
