/** Runs one job in a process of its own, and kills a process that neither reports nor ends. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, closeSync, openSync } from 'node:fs'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { isEmulated, type Job } from './jobs.ts'
import type { ResultLine } from './reporter.ts'

export interface Result {
  readonly passed: number
  readonly failed: number
  /** The name and the error of the first test that failed. */
  readonly failure?: string
  /** The reason of each skipped test. */
  readonly skipped: readonly string[]
}

export interface RunOptions {
  /** File that gets the output. */
  readonly log: string
  /** Program and arguments that start the job's own, such as `unshare --net`. */
  readonly launcher: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  /** File that gets the lines that a test file has run. */
  readonly coverage?: string
  /** Time limit for a process to exit after its last test. Node can deadlock while it exits (nodejs/node#54918). */
  readonly exitMs?: number
}

/** Time limit of a test; the longest one boots all of Figure 2 on a busy computer. */
const testMs = 300_000
/** A test file may report nothing for this long: before its first test it may build an image. */
const maxSilenceMs = 900_000
/** Time limit of a program, and of a test that boots a system under emulation. */
const programMs = 3_600_000

export async function runJob(job: Job, options: RunOptions): Promise<Result> {
  const { log, launcher, env, coverage, exitMs = 30_000 } = options
  const isFile = job.kind === 'file'
  const [program = '', ...args] = [
    ...launcher,
    ...(isFile
      ? testFileArgv(job.path, isEmulated(job) ? programMs : testMs, coverage !== undefined)
      : ['sh', '-c', `exec ${job.command}`])
  ]
  // V8 does not count the branches of code from the compile cache.
  const recording =
    isFile && coverage !== undefined ? { TEST_COVERAGE: coverage, NODE_DISABLE_COMPILE_CACHE: '1' } : {}
  const output = openSync(log, 'w')
  const child = spawn(program, args, {
    // Linux divides the processors among sessions. In a shared one, tests that compute would starve the nice machines.
    detached: true,
    stdio: ['ignore', output, output, isFile ? 'pipe' : 'ignore'],
    // Below `node --test`, this variable would replace the reporter.
    env: { ...process.env, NODE_TEST_CONTEXT: undefined, ...env, ...recording, ...(isFile ? job.env : {}) }
  })
  closeSync(output)
  const interrupt = (): void => signalGroup(child, 'SIGINT')
  process.once('exit', interrupt)
  const kill = (): void => {
    // SIGTERM would wait for a blocked main thread.
    signalGroup(child, 'SIGKILL')
    appendFileSync(log, `\n${job.name} did not end, and was killed\n`)
  }
  const silenceMs = isFile && !isEmulated(job) ? maxSilenceMs : programMs
  let timer = setTimeout(kill, silenceMs)
  const lines: ResultLine[] = []
  if (isFile)
    createInterface({ input: child.stdio[3] as Readable }).on('line', (text) => {
      const line = JSON.parse(text) as ResultLine
      lines.push(line)
      clearTimeout(timer)
      timer = setTimeout(kill, line.kind === 'ended' ? exitMs : silenceMs)
    })
  const [status] = (await once(child, 'close').finally(() => {
    clearTimeout(timer)
    process.off('exit', interrupt)
  })) as [number | null]
  if (!isFile) return { passed: Number(status === 0), failed: Number(status !== 0), skipped: [] }
  const count = (kind: ResultLine['kind']): number => lines.filter((line) => line.kind === kind).length
  // A file that exits early has left out tests, whatever its status.
  const isComplete = status === 0 && count('ended') > 0
  const [failure] = lines.flatMap((line) => (line.kind === 'failed' ? [line.reason] : []))
  return {
    ...(failure === undefined ? {} : { failure }),
    passed: count('passed'),
    failed: Math.max(count('failed'), Number(!isComplete)),
    skipped: lines.flatMap((line) => (line.kind === 'skipped' ? [line.reason] : []))
  }
}

function signalGroup({ pid, exitCode, signalCode }: ChildProcess, signal: NodeJS.Signals): void {
  if (pid !== undefined && exitCode === null && signalCode === null) process.kill(-pid, signal)
}

function testFileArgv(path: string, timeoutMs: number, recordsCoverage: boolean): string[] {
  return [
    process.execPath,
    ...(recordsCoverage ? [`--import=${import.meta.resolve('./record-coverage.ts')}`] : []),
    `--import=${import.meta.resolve('../support/seed.ts')}`,
    `--test-reporter=${import.meta.resolve('./reporter.ts')}`,
    `--test-timeout=${timeoutMs}`,
    // A test that is cut off leaves what it opened; its file would never end by itself.
    '--test-force-exit',
    path
  ]
}
