/** Sums up which lines of `src` the test processes have run. */
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import type { Profiler } from 'node:inspector'
import { stripTypeScriptTypes } from 'node:module'
import { join } from 'node:path'

/** The indexes of the lines that one process has run, by the path of their file. */
export type ExecutedLines = Readonly<Record<string, readonly number[]>>

interface Count {
  readonly path: string
  readonly covered: number
  readonly total: number
}

/** Returns the indexes of the lines whose first character has run. */
export function executedLines(source: string, functions: readonly Profiler.FunctionCoverage[]): number[] {
  const hasRun = new Uint8Array(source.length)
  // V8 lists a range before the ranges inside it.
  for (const { startOffset, endOffset, count } of functions.flatMap(({ ranges }) => ranges))
    hasRun.fill(Number(count > 0), startOffset, endOffset)
  let offset = 0
  return source.split('\n').flatMap((line, index) => {
    const first = offset + line.length - line.trimStart().length
    offset += line.length + 1
    return hasRun[first] === 1 ? [index] : []
  })
}

/** Reads the records in a folder, writes the table of files there, and returns the table of folders. */
export function reportCoverage(folder: string): string[] {
  const files = countFiles(readRecords(folder))
  const fileTable = join(folder, 'files.txt')
  writeFileSync(fileTable, `${table(files).join('\n')}\n`)
  const byFolder = Map.groupBy(files, ({ path }) => path.split('/', 2).join('/'))
  return [
    ...table([...Array.from(byFolder, ([path, own]) => sum(path, own)), sum('all', files)]),
    'Only the main thread of each test file counts. Daemons, slices, workers,',
    'commands and browsers that a test starts do not.',
    `${fileTable} has the figures of each file.`
  ]
}

function readRecords(folder: string): Map<string, Set<number>> {
  const executed = new Map<string, Set<number>>()
  for (const record of globSync(join(folder, '*.json')))
    for (const [path, lines] of Object.entries(JSON.parse(readFileSync(record, 'utf8')) as ExecutedLines))
      executed.set(path, new Set([...lines, ...(executed.get(path) ?? [])]))
  return executed
}

function countFiles(executed: ReadonlyMap<string, ReadonlySet<number>>): Count[] {
  return globSync('src/**/*.{ts,tsx}')
    .toSorted()
    .map((path) => {
      const code = codeLines(path)
      const covered = code.filter((index) => executed.get(path)?.has(index) === true)
      return { path, covered: covered.length, total: code.length }
    })
    .filter(({ total }) => total > 0)
}

/** Returns the indexes of the lines that have more than types, comments and brackets. */
function codeLines(path: string): number[] {
  const source = readFileSync(path, 'utf8')
  // Node cannot parse JSX, so the types of these files count as code.
  const code = path.endsWith('.tsx') ? source : stripTypeScriptTypes(source)
  const isComment = /^\s*(\/\/|\/\*|\*( |\/|$))/
  return code.split('\n').flatMap((line, index) => (/\w/.test(line) && !isComment.test(line) ? [index] : []))
}

function sum(path: string, counts: readonly Count[]): Count {
  return {
    path,
    covered: counts.reduce((lines, { covered }) => lines + covered, 0),
    total: counts.reduce((lines, { total }) => lines + total, 0)
  }
}

function table(counts: readonly Count[]): string[] {
  const rows = counts.map(({ path, covered, total }) =>
    row(`${Math.floor((100 * covered) / total)} %`, String(total - covered), String(total), path)
  )
  return [row('covered', 'missed', 'lines', 'path'), ...rows]
}

function row(share: string, missed: string, total: string, path: string): string {
  return `${share.padStart(7)} ${missed.padStart(7)} ${total.padStart(7)}  ${path}`
}
