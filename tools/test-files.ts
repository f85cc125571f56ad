/** Runs test files, each in a process of its own, and kills a process that neither reports nor ends. */
import { readdirSync, readFileSync } from 'node:fs'
import { relative } from 'node:path'
import { run } from 'node:test'

export type TestEvent = { readonly type: string; readonly data: Record<string, unknown> }

export interface Limits {
  readonly concurrency: number
  /** A single test may take this long. */
  readonly testMs: number
  /** Time limit for a process to exit after its last test. Node can deadlock while it exits (nodejs/node#54918). */
  readonly exitMs: number
}

/** A process may report nothing for this long: before its first test it may build an image. */
const maxSilenceMs = 900_000
const lookEveryMs = 1_000

/** Yields the events of all files. A killed process counts as a failed test with the name of its file. */
export async function* runTestFiles(files: readonly string[], limits: Limits): AsyncGenerator<TestEvent> {
  const deadlines = new Map<string, number>()
  const ended = new Set<string>()
  const timer = setInterval(() => {
    for (const [file, deadline] of deadlines) {
      if (performance.now() < deadline) continue
      deadlines.delete(file)
      killTestProcess(file)
      process.stderr.write(`✖ ${relative('.', file)} did not end: killed\n`)
    }
  }, lookEveryMs)
  try {
    // A test that is cut off leaves what it opened; its file would never end by itself.
    const stream = run({
      files: [...files],
      concurrency: limits.concurrency,
      timeout: limits.testMs,
      forceExit: true,
      execArgv: ['./flush-results.ts', '../test/seed.ts'].flatMap((file) => [
        '--import',
        import.meta.resolve(file)
      ])
    })
    for await (const event of stream as AsyncIterable<TestEvent>) {
      const { file, name } = event.data
      // Tests that several files share report the file that defines them, which has no process.
      if (typeof file === 'string' && files.includes(file)) {
        // The results of a file that ended early are reported later, in the order of the files.
        if (event.type === 'test:complete' && name === file) ended.add(file)
        if (ended.has(file)) deadlines.delete(file)
        else if (event.type === 'test:summary') deadlines.set(file, performance.now() + limits.exitMs)
        else if (event.type !== 'test:enqueue') deadlines.set(file, performance.now() + maxSilenceMs)
      }
      yield event
    }
  } finally {
    clearInterval(timer)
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
