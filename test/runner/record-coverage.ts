/**
 * Records which lines of `src` a test process runs, in the file that `TEST_COVERAGE` names. `NODE_V8_COVERAGE` does not
 * fit: Node passes it to every child process, and a jailed child cannot write to its folder.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { type Profiler, Session } from 'node:inspector'
import { relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { executedLines, type ExecutedLines } from './coverage.ts'

const checkout = process.cwd()
const record = process.env['TEST_COVERAGE']
// Workers and forked processes load this file, too. They record nothing, and may use the compile cache.
delete process.env['TEST_COVERAGE']
delete process.env['NODE_DISABLE_COMPILE_CACHE']

if (record !== undefined) {
  const session = new Session()
  session.connect()
  session.post('Profiler.enable')
  session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true })
  process.once('exit', () =>
    // A session with the process's own thread answers at once.
    session.post('Profiler.takePreciseCoverage', (error, coverage) => {
      if (error !== null) throw error
      writeFileSync(record, JSON.stringify(linesOfSources(coverage.result)))
    })
  )
}

function linesOfSources(scripts: readonly Profiler.ScriptCoverage[]): ExecutedLines {
  const entries = scripts.flatMap(({ url, functions }) => {
    if (!url.startsWith('file:')) return []
    const file = fileURLToPath(url)
    const path = relative(checkout, file)
    return path.startsWith('src/')
      ? [[path, executedLines(readFileSync(file, 'utf8'), functions)] as const]
      : []
  })
  return Object.fromEntries(entries)
}
