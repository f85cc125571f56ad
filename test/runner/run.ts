/** Runs jobs in parallel, prints a line for each, and the output of a single job or of those that fail. */
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { resolve } from 'node:path'
import { lacking } from '../support/abilities.ts'
import { type Duration, durationOf, type Durations, Stopwatch } from './durations.ts'
import { findOfflineLauncher } from './isolation.ts'
import { runJobs } from './job-slots.ts'
import { type Job, quickGroup } from './jobs.ts'
import type { Meshes } from './meshes.ts'
import { type Result, runJob, type RunOptions } from './run-job.ts'

export const logFolder = '.scratch/tests'
export const coverageFolder = '.scratch/coverage'
/** Tests that use nothing of Linux or x86-64. */
const portable = /^test\/(core|frame|topology|importer|picture|packet|plot|sim)\//
const isSupported = process.platform === 'linux' && process.arch === 'x64'

export async function runAll(
  jobs: readonly Job[],
  durations: Durations,
  recordsCoverage: boolean
): Promise<Map<string, Result & Duration>> {
  mkdirSync(logFolder, { recursive: true })
  if (recordsCoverage) {
    rmSync(coverageFolder, { recursive: true, force: true })
    mkdirSync(coverageFolder)
  }
  await using stack = new AsyncDisposableStack()
  // Labs load parts of the product that work only on Linux.
  const meshes = jobs.some(sharesMesh) ? stack.use(new (await import('./meshes.ts')).Meshes()) : null
  const offline = findOfflineLauncher()
  const stopwatch = new Stopwatch()
  const results = new Map<string, Result & Duration>()
  const startOf = (job: Job) => async (): Promise<void> => {
    const stem = job.name.replaceAll(/\W/g, '-')
    const log = `${logFolder}/${stem}.log`
    const recording = recordsCoverage ? { coverage: resolve(coverageFolder, `${stem}.json`) } : {}
    rmSync(log, { force: true })
    const stop = stopwatch.start()
    // Jobs of groups have the network, from which some build images. Their hosts run in namespaces of their own.
    const launcher = job.group === quickGroup ? offline : []
    const result = { ...(await runOne(job, { log, launcher, ...recording }, meshes)), ...stop() }
    results.set(job.name, result)
    console.log(describe(job, result))
    if (result.failed > 0 || jobs.length === 1) printLog(log)
  }
  // The long jobs start first, so that the short ones keep all processors busy until the end.
  const seconds = ({ name }: Job): number => durationOf(name, durations).seconds
  const parallel = jobs.filter(({ isAlone }) => !isAlone).toSorted((a, b) => seconds(b) - seconds(a))
  const processors = availableParallelism()
  await runJobs(parallel.map(startOf), { min: processors + 1, max: 2 * processors })
  await meshes?.[Symbol.asyncDispose]()
  for (const job of jobs.filter(({ isAlone }) => isAlone)) await startOf(job)()
  return results
}

async function runOne(job: Job, options: RunOptions, meshes: Meshes | null): Promise<Result> {
  if (!isSupported && !portable.test(job.name))
    return { passed: 0, failed: 0, skipped: [lacking('Linux on x86-64', 'use a virtual machine').skip] }
  try {
    if (meshes === null || !sharesMesh(job)) return await runJob(job, options)
    return await meshes.lend((lab) => runJob(job, { ...options, env: { TEST_MESH: lab } }))
  } catch (error: unknown) {
    appendFileSync(options.log, `\n${error instanceof Error ? error.stack : String(error)}\n`)
    return { passed: 0, failed: 1, skipped: [] }
  }
}

function sharesMesh(job: Job): boolean {
  return (
    job.kind === 'file' && job.group !== quickGroup && readFileSync(job.path, 'utf8').includes('sharedMesh()')
  )
}

function describe({ name }: Job, { passed, failed, skipped, seconds }: Result & Duration): string {
  const mark = failed > 0 ? '✖' : passed > 0 ? '✔' : '-'
  const skips = skipped.length > 0 ? `; ${skipped.length} skipped: ${[...new Set(skipped)].join(', ')}` : ''
  return `${mark} ${name} (${passed} passed in ${seconds.toFixed(1)} s${skips})`
}

function printLog(path: string): void {
  if (existsSync(path)) console.log(readFileSync(path, 'utf8').trimEnd().replaceAll(/^/gm, '  │ '))
}
