/** Runs the tests that record times (test/support/time-limits.ts), one file at a time, and compares each time with its limit. */
import { spawnSync } from 'node:child_process'
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { Timing } from '../support/time-limits.ts'
import { printReport, row } from './report.ts'
import { json, readOptions, words } from './usage.ts'

const root = resolve(import.meta.dirname, '../..')
const timed = globSync('**/*.test.ts', { cwd: join(root, 'test') })
  .filter((file) => readFileSync(join(root, 'test', file), 'utf8').includes("/time-limits.ts'"))
  .map((file) => file.replace(/\.test\.ts$/, ''))
  .toSorted()
const options = readOptions({
  command: 'npm run bench -- limits',
  measures: 'Interruptions and delays in the scenarios of the tests, beside their limits. Needs root.',
  options: { json, only: words('test files', timed) }
})

const folder = mkdtempSync(join(tmpdir(), 'violin-limits-'))
const path = join(folder, 'timings')
writeFileSync(path, '')
for (const name of options.only) {
  const { status } = spawnSync(process.execPath, ['test/runner/main.ts', `test/${name}.test.ts`], {
    cwd: root,
    env: { ...process.env, TEST_TIMINGS: path },
    stdio: ['ignore', 2, 2]
  })
  if (status !== 0) process.exitCode = 1
}
const lines = readFileSync(path, 'utf8').split('\n').slice(0, -1)
rmSync(folder, { recursive: true })

const byStep = Map.groupBy(
  lines.map((line) => JSON.parse(line) as Timing),
  ({ what }) => what
)
const rows = Array.from(byStep, ([what, all]) => {
  const limitMs = Math.min(...all.map((one) => one.limitMs))
  return row(
    what,
    'ms',
    all.map(({ ms }) => ms),
    { p99AtMost: limitMs }
  )
})
printReport(rows, options.json)
