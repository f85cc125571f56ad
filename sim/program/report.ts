/** `violin-sim report`: measures the control plane with virtual hosts. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { type MeasuredSection, renderReport } from './html-report.ts'
import { type RowSummary, summarize, machine, formatTable } from './rows.ts'
import { sections } from './sections/list.ts'
import type { Result, Section } from './sections/section.ts'
import { type Options, UsageError } from './options.ts'

/** Ten thousand hosts exceed the default heap, and memory measurements need the garbage collector. */
const execArgv = ['--expose-gc', '--max-old-space-size=12288']

/** Throws UsageError before any measurement starts. */
export async function reportCommand(options: Options): Promise<number> {
  if (options.html !== null) checkWritable(options.html)
  const chosen = sections.filter(({ name }) => options.only.length === 0 || options.only.includes(name))
  const measured = await runInParallel(chosen, (section) => measureSection(section, options.long))
  const lines = measured.flatMap((one) => one.lines)
  if (options.html !== null) writeFileSync(options.html, renderReport(measured, machine()))
  if (options.json) process.stdout.write(`${JSON.stringify({ rows: lines, machine: machine() })}\n`)
  else for (const one of measured) process.stdout.write(`${one.section.title}\n${formatTable(one.lines)}\n`)
  const missed = lines.filter((line) => !line.ok)
  for (const { name, goal, command } of missed) {
    process.stderr.write(
      `goal missed: ${name}${goal === null ? '' : `; measure it again with: ${command}`}\n`
    )
  }
  return missed.length === 0 ? 0 : 1
}

/** Checks that the page can be written before hours of measurement. */
function checkWritable(path: string): void {
  try {
    closeSync(openSync(path, 'a'))
  } catch (error: unknown) {
    throw new UsageError(`--html: ${(error as Error).message}`, 'name a writable file')
  }
}

/** Runs all tasks, one per CPU at a time. */
async function runInParallel<T, R>(all: readonly T[], run: (one: T) => Promise<R>): Promise<R[]> {
  const results: R[] = []
  const waiting = Array.from(all.entries())
  const worker = async (): Promise<void> => {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
      results[next[0]] = await run(next[1])
    }
  }
  await Promise.all(Array.from({ length: availableParallelism() }, worker))
  return results
}

/** Measures a section in a separate process, to isolate its memory and CPU time. */
async function measureSection(section: Section, long: boolean): Promise<MeasuredSection> {
  const started = performance.now()
  const own =
    section.measure instanceof URL ? section.measure : new URL('section-process.ts', import.meta.url)
  const args =
    own === section.measure
      ? ['--json', ...(long ? ['--long'] : [])]
      : [section.name, long ? 'long' : 'usual']
  const child = fork(own, args, { stdio: ['ignore', 'pipe', 2, 'ipc'], execArgv })
  let result: Result | null = null
  let printed = ''
  child.on('message', (message) => (result = message as Result))
  child.stdout?.on('data', (chunk) => (printed += String(chunk)))
  // A benchmark's exit status reflects its goals, which are checked here.
  await once(child, 'close')
  const tookMs = performance.now() - started
  process.stderr.write(`${section.name}: ${(tookMs / 1_000).toFixed(1)} s\n`)
  const sent = result as Result | null
  if (sent !== null) return { section, lines: sent.rows.map(summarize), plots: sent.plots, tookMs }
  return { section, lines: parsePrintedRows(printed, section), plots: [], tookMs }
}

/** Parses the rows printed by a benchmark. Without output, the reason is on standard error. */
function parsePrintedRows(printed: string, { name, measure }: Section): RowSummary[] {
  const command = `npm run sim -- report --only ${name}`
  if (printed === '' || !(measure instanceof URL)) {
    return [summarize({ name: `${name}: no figures`, unit: '', values: [], goal: { atMost: 0 }, command })]
  }
  const { rows } = JSON.parse(printed) as { rows: RowSummary[] }
  return rows.map((row) => ({ ...row, p99: row.max, count: row.runs, seed: null, command, note: null }))
}
