/** Runs test files, each in a process of its own, and kills a process that neither reports nor ends. */
import { readdirSync, readFileSync } from 'node:fs'
import { relative } from 'node:path'
import { PassThrough } from 'node:stream'
import { run } from 'node:test'
import { type Concurrency, runJobs } from './job-slots.ts'

export type TestEvent = { readonly type: string; readonly data: Record<string, unknown> }

export interface Limits {
  readonly concurrency: Concurrency
  /** A single test may take this long. */
  readonly testMs: number
  /** Time limit for a process to exit after its last test. Node can deadlock while it exits (nodejs/node#54918). */
  readonly exitMs: number
}

/** A process may report nothing for this long: before its first test it may build an image. */
const maxSilenceMs = 900_000

/** Yields the events of all files, in their order. A killed process counts as a failed test with the name of its file. */
export async function* runTestFiles(files: readonly string[], limits: Limits): AsyncGenerator<TestEvent> {
  const reports = files.map((file) => ({ file, events: new PassThrough({ objectMode: true }) }))
  const jobs = reports.map(({ file, events }) => async () => {
    for await (const event of runTestFile(file, limits)) events.write(event)
    events.end()
  })
  const ended = runJobs(jobs, limits.concurrency)
  for (const { events } of reports) yield* events
  await ended
}

async function* runTestFile(file: string, { testMs, exitMs }: Limits): AsyncGenerator<TestEvent> {
  const kill = (): void => {
    killTestProcess(file)
    process.stderr.write(`✖ ${relative('.', file)} did not end: killed\n`)
  }
  const stream = run({
    files: [file],
    timeout: testMs,
    // A test that is cut off leaves what it opened; its file would never end by itself.
    forceExit: true,
    execArgv: ['./flush-results.ts', '../test/seed.ts'].flatMap((one) => [
      '--import',
      import.meta.resolve(one)
    ])
  })
  let timer = setTimeout(kill, maxSilenceMs)
  try {
    for await (const event of stream as AsyncIterable<TestEvent>) {
      clearTimeout(timer)
      timer = setTimeout(kill, event.type === 'test:summary' ? exitMs : maxSilenceMs)
      yield event
    }
  } finally {
    clearTimeout(timer)
  }
}

/** Kills the child of this process that runs a test file: SIGTERM would wait for its blocked main thread. */
function killTestProcess(file: string): void {
  for (const pid of readdirSync('/proc').filter((entry) => /^\d+$/.test(entry))) {
    try {
      const [, parent] = /^PPid:\s*(\d+)$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? []
      const argv = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0')
      if (Number(parent) === process.pid && argv.includes(file)) process.kill(Number(pid), 'SIGKILL')
    } catch {
      // The process has ended by now.
    }
  }
}
