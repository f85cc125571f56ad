/**
 * Runs the tests: most of them in parallel. Those that measure time run one by one at the end, beside tests that only
 * compute. Prints one report of all, with the counts at the end.
 * `--unit`: only tests that start no daemon and no machine.
 * `--net`: only attacks and chaos, which take minutes and are excluded otherwise. File names select tests, also those
 * that need an image which takes minutes to build.
 * `--failed`: only the files that failed in the last run, one by one. A test that passes only then has a race.
 */
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { relative, resolve } from 'node:path'
import { Readable } from 'node:stream'
import { spec } from 'node:test/reporters'
import { parseArgs } from 'node:util'
import type { Concurrency } from './job-slots.ts'
import { runTestFiles, type TestEvent } from './test-files.ts'

/** Time limit of a test; the longest one boots all of Figure 2 on a busy machine. */
const testMs = 300_000
/** Time limit for a process to exit after its last test, on a busy machine. */
const exitMs = 30_000

interface Group {
  readonly files: readonly string[]
  readonly concurrency: Concurrency
}

interface Phase extends Group {
  /** Runs at the same time; its results follow those of the phase. */
  readonly beside?: Group
}

/** Folders of tests that start no other processes. */
const unit = /^test\/(core|frame|topology|store|contracts|syscalls|api|cli|picture|packet|sim|examples)\//
/** Tests that only compute, each on one processor. */
const computing = /^test\/(core|frame|topology|contracts|picture|packet|fuzz|sim)\//
/** Tests that measure time, so no other lab runs beside them. */
const alone =
  /^test\/(e2e\/(entities|failover|restart|revocation|ring|sites|timed-examples)\.|net\/nat\.|ui\/)|\/failover\.test\.ts$/
/** Of these, tests that allow no lost ping. busybox's ping drops answers when it is late, so nothing runs beside them. */
const lossless = /^test\/e2e\/sites\./
/** Attacks and chaos on whole hosts. */
const net = /^test\/net\//
/** Tests that need the image `host`, many emulated boots, or a build of an earlier release. */
const byName = /^test\/(qemu|recursion|upgrade)\//
const endToEnd = /^test\/(e2e|lab)\//
/** List of the files that failed in the last run. */
const failedPath = '.scratch/failed-tests'
/** Seconds that each file took in the last run, the slowest first. */
const timesPath = '.scratch/test-times'

const processors = availableParallelism()
const oneByOne: Concurrency = { min: 1, max: 1 }

function phases(files: readonly string[]): Phase[] {
  if (values.failed) return [{ files, concurrency: oneByOne }]
  const timed = files.filter((file) => alone.test(file))
  // Tests that measure time mostly wait. They keep half of the processors.
  const spare = timed.length > 0 ? Math.floor(processors / 2) : 0
  const beside = files.filter((file) => spare > 0 && computing.test(file) && !alone.test(file))
  const parallel = files.filter((file) => !timed.includes(file) && !beside.includes(file))
  // The long files start first, so that the short ones keep all processors busy until the end.
  const longFirst = parallel.toSorted((a, b) => Number(endToEnd.test(b)) - Number(endToEnd.test(a)))
  return [
    { files: longFirst, concurrency: { min: processors + 1, max: 2 * processors + 1 } },
    {
      files: timed.filter((file) => !lossless.test(file)),
      concurrency: oneByOne,
      beside: { files: beside, concurrency: { min: spare, max: spare } }
    },
    { files: timed.filter((file) => lossless.test(file)), concurrency: oneByOne }
  ]
}

async function* groupEvents({ files, concurrency }: Group): AsyncGenerator<TestEvent> {
  const paths = files.map((file) => resolve(file))
  if (paths.length > 0) yield* runTestFiles(paths, { concurrency, testMs, exitMs })
}

async function* phaseEvents(phase: Phase): AsyncGenerator<TestEvent> {
  const later = phase.beside === undefined ? [] : Readable.from(groupEvents(phase.beside)).toArray()
  yield* groupEvents(phase)
  yield* await later
}

/** Merges the events of all phases into one run, with total counts at the end. */
async function* events(
  all: readonly Phase[],
  counts: Map<string, number>,
  failed: Set<string>
): AsyncGenerator<TestEvent> {
  const started = performance.now()
  for (const phase of all) {
    for await (const event of phaseEvents(phase)) {
      const { type, data } = event
      if (type === 'test:fail') failed.add(relative('.', String(data['file'])))
      if (type === 'test:complete' && data['name'] === data['file'])
        times.set(
          relative('.', String(data['file'])),
          (data['details'] as { duration_ms: number }).duration_ms
        )
      const counted = type === 'test:diagnostic' && data['nesting'] === 0 ? countIn(data['message']) : null
      if (counted !== null) counts.set(counted.what, (counts.get(counted.what) ?? 0) + counted.count)
      else if (type !== 'test:summary' || data['file'] !== undefined) yield event
    }
  }
  counts.set('duration_ms', performance.now() - started)
  for (const [what, count] of counts)
    yield { type: 'test:diagnostic', data: { nesting: 0, level: 'info', message: `${what} ${count}` } }
}

function countIn(message: unknown): { readonly what: string; readonly count: number } | null {
  const match = /^(tests|suites|pass|fail|cancelled|skipped|todo|duration_ms) ([\d.]+)$/.exec(String(message))
  return match === null ? null : { what: match[1] as string, count: Number(match[2]) }
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    unit: { type: 'boolean', default: false },
    net: { type: 'boolean', default: false },
    failed: { type: 'boolean', default: false }
  }
})
const found = globSync('test/**/*.test.ts').toSorted()
const failedLast = values.failed ? readFileSync(failedPath, 'utf8').split('\n') : []
const chosen = found.filter(
  (file) =>
    (!values.failed || failedLast.includes(file)) &&
    (!values.unit || unit.test(file)) &&
    (values.failed || positionals.length > 0 || (net.test(file) === values.net && !byName.test(file))) &&
    (positionals.length === 0 || positionals.some((part) => file.includes(part)))
)
const counts = new Map<string, number>()
const failed = new Set<string>()
const times = new Map<string, number>()
// Each test process would otherwise strip the types of the same sources again.
process.env['NODE_COMPILE_CACHE'] = resolve('.scratch/compile-cache')
// Tests behave the same on computers with and without KVM.
process.env['VIOLIN_ACCEL'] = 'tcg'
const report = Readable.from(events(phases(chosen), counts, failed)).compose(spec)
for await (const chunk of report) process.stdout.write(chunk)
mkdirSync('.scratch', { recursive: true })
writeFileSync(failedPath, [...failed].join('\n'))
const slowest = [...times].toSorted(([, a], [, b]) => b - a)
writeFileSync(timesPath, slowest.map(([file, ms]) => `${(ms / 1_000).toFixed(1)} ${file}\n`).join(''))
const broken = (counts.get('fail') ?? 0) + (counts.get('cancelled') ?? 0)
process.exitCode = broken > 0 || (counts.get('tests') ?? 0) === 0 ? 1 : 0
