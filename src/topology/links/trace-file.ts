/** Reads and writes the files of traces: the format of Mahimahi, and CSV of time, rate, delay and loss. */
import { ViolinError } from '#core/base/errors.ts'
import { decodeText } from '#core/base/text-file.ts'
import { linkParameters, readQuantity, type Unit } from '#core/spec/link/parameters.ts'
import {
  decodeTrace,
  encodeTrace,
  isTraceData,
  type LinkTrace,
  maxTraceBytes,
  maxTraceMs,
  type Timeline
} from '#core/spec/link/trace.ts'
import { splitCsv } from '../csv.ts'

export const maxTraceFileBytes: number = 64 * 1024 * 1024

interface Column extends Pick<Unit, 'scales' | 'least' | 'max'> {
  readonly list: 'timesMs' | 'ratesBps' | 'delaysUs' | 'lossesPpm'
  /** The unit of plain numbers, unless the header names one. */
  readonly unit: string
}

const columns: Readonly<Record<string, Column>> = {
  time: { list: 'timesMs', unit: 's', scales: { ms: 1, s: 1_000 }, least: 0, max: 2 ** 50 },
  rate: { ...linkParameters.rate, least: 0, list: 'ratesBps', unit: 'mbit' },
  delay: { ...linkParameters.delay, list: 'delaysUs', unit: 'ms' },
  loss: { ...linkParameters.loss, list: 'lossesPpm', unit: '%' }
}
const headerRemedy = 'begin with a line such as time,rate,delay,loss, or write one millisecond on each line'

/** Returns the error for a line, counted from 0. */
type Failure = (line: number, problem: string, remedy: string) => ViolinError

/** The parts of a CSV file that its author may have meant otherwise. */
interface Doubts {
  /** The names of unknown columns. */
  readonly ignored: string[]
  /** The marks that are certain to precede decimals. */
  readonly marks: Set<string>
  /** For each mark, the first number in which it could separate thousands. */
  readonly grouped: Map<string, { readonly line: number; readonly cell: string }>
}

/** Reads the content of the file `path`, and passes ignored columns and ambiguous numbers to `onNote`. Throws ViolinError `usage` with the line of a mistake. */
export function parseTraceFile(
  content: Uint8Array,
  path: string,
  onNote?: (text: string) => void
): LinkTrace {
  const refuse = (problem: string, remedy: string): ViolinError =>
    new ViolinError('usage', `${path} ${problem}`, remedy)
  if (content.length > maxTraceFileBytes)
    throw refuse(`exceeds the limit of ${maxTraceFileBytes / 2 ** 20} MiB`, 'use a part of it')
  const text = decodeText(content, path)
  const fail: Failure = (line, problem, remedy) =>
    new ViolinError('usage', `${path}:${line + 1}: ${problem}`, remedy)
  const [first] = linesOf(text)
  if (first === undefined) throw refuse('is empty', headerRemedy)
  const doubts: Doubts = { ignored: [], marks: new Set(), grouped: new Map() }
  const timeline = /^\d+$/.test(first[1].trim()) ? readPackets(text, fail) : readRows(text, fail, doubts)
  if (timeline.periodMs === 0 || timeline.periodMs > maxTraceMs)
    throw refuse('lasts no time, or over 24 hours', 'count its times from 0, and end with a later one')
  const data = encodeTrace(timeline)
  if (data.length > maxTraceBytes)
    throw refuse(`exceeds the limit of ${maxTraceBytes / 1024} KiB in its packed form`, 'use a part of it')
  if (!isTraceData(data)) throw refuse('has no rate above 0, or one above 100gbit', 'correct its values')
  for (const { line, cell } of ambiguousNumbers(doubts))
    onNote?.(
      `${path}:${line + 1}: ${quoted(cell)} is read as ${Number.parseFloat(cell.replace(',', '.'))}, because both "," and "." are decimal marks; write no separator of thousands`
    )
  const { ignored } = doubts
  if (ignored.length > 0)
    onNote?.(
      `${path}: ignored ${ignored.slice(0, 8).map(quoted).join(', ')}; a trace has the columns time, rate, delay and loss`
    )
  const name = (path.split('/').at(-1) as string).replaceAll(/^\.|[^\w.+-]/g, '_').slice(0, 64)
  return { name, data }
}

/** Returns the text of a file from which {@link parseTraceFile} reads the same trace. */
export function formatTraceFile({ data }: LinkTrace): string {
  const timeline = decodeTrace(data)
  const { timesMs, packets } = timeline
  if (packets !== undefined)
    return timesMs.map((ms, row) => `${ms}\n`.repeat(packets[row] as number)).join('')
  const present = Object.entries(columns).filter(([, { list }]) => timeline[list] !== undefined)
  const cells = (row: number): number[] =>
    present.map(([, { list, scales, unit }]) => (timeline[list]?.[row] as number) / (scales[unit] as number))
  return [present.map(([name]) => name), ...timesMs.map((_, row) => cells(row)), []].join('\n')
}

/** Yields the index and text of each line with content. A comment has a space after `#`, unlike a spreadsheet's `#N/A`. */
function* linesOf(text: string): Generator<readonly [number, string]> {
  let index = 0
  for (const [line] of text.matchAll(/[^\r\n]*(?:\r\n?|\n|$)/g)) {
    const content = line.trim()
    if (!/^(?:#\s|#?[,;]*$)/.test(content)) yield [index, line.trimEnd()]
    index++
  }
}

function readPackets(text: string, fail: Failure): Timeline {
  const timesMs: number[] = []
  const packets: number[] = []
  let periodMs = 0
  for (const [index, line] of linesOf(text)) {
    if (!/^\s*\d{1,15}$/.test(line))
      throw fail(index, `${quoted(line)} is not a whole number`, 'write one millisecond on each line')
    const ms = Number(line)
    if (ms < periodMs) throw fail(index, `${ms} comes after ${periodMs}`, 'sort the lines')
    if (ms === timesMs.at(-1)) packets.push((packets.pop() as number) + 1)
    else {
      timesMs.push((periodMs = ms))
      packets.push(1)
    }
    if (timesMs.length > maxTraceBytes) break
  }
  return { periodMs, timesMs, packets }
}

/** Yields the index of the line and the cells of each row. */
function* rowsOf(
  lines: readonly (readonly [number, string])[],
  separator: string,
  fail: Failure
): Generator<readonly [number, readonly string[]]> {
  for (const { line, cells, hasOpenQuote } of splitCsv(lines.map(([, text]) => text).join('\n'), separator)) {
    const index = lines[line - 1]?.[0] as number
    if (hasOpenQuote || cells.some((cell) => cell.includes('\n')))
      throw fail(index, 'a quote is not closed in its line', 'close it, or remove it')
    yield [index, cells.map((cell) => cell.trim())]
  }
}

function readRows(text: string, fail: Failure, doubts: Doubts): Timeline {
  const lines = linesOf(text)
    .take(maxTraceBytes + 2)
    .toArray()
  const separator = /[;\t]/.exec(lines[0]?.[1] ?? '')?.[0] ?? ','
  if (separator === ',') doubts.marks.add('.')
  const rows = rowsOf(lines, separator, fail)
  const [headerIndex, titles] = rows.next().value as readonly [number, readonly string[]]
  const width = titles.findLastIndex((title) => title !== '') + 1
  const heads = readHeader(titles, (problem) => fail(headerIndex, problem, headerRemedy))
  doubts.ignored.push(
    ...new Set(titles.slice(0, width).filter((_, at) => heads.every((head) => head.at !== at)))
  )
  const times = heads.find(({ name }) => name === 'time')?.values as number[]
  for (const [index, cells] of rows) {
    if (separator === ',' && heads.some(({ at }) => cells[at]?.includes(',')))
      throw fail(index, 'a number has a comma', 'write decimals with a point, and no separator of thousands')
    if (cells.slice(width).some((cell) => cell !== ''))
      throw fail(index, 'more values than columns', 'write decimals with a point')
    for (const { at, name, values, ...column } of heads) {
      const cell = cells[at] ?? ''
      const value = cell === '' ? values.at(-1) : readCell(cell, column)
      if (value === undefined || value === null)
        throw fail(
          index,
          `${quoted(cell)} is not a valid ${name}`,
          `write a number in ${column.unit}, or add its unit`
        )
      values.push(value)
      noteMark(cell, index, doubts)
    }
    if ((times.at(-1) as number) <= (times.at(-2) ?? -1))
      throw fail(index, 'the time is not at least 1 ms after the one before', 'sort the rows, or remove one')
  }
  if (times.length === 0) throw fail(headerIndex, 'no row follows the header', 'add rows')
  const timesMs = times.map((ms) => ms - (times[0] as number))
  const lastMs = timesMs.at(-1) as number
  // The last row lasts as long as the one before it.
  const periodMs = 2 * lastMs - (timesMs.at(-2) ?? -1_000)
  return { ...Object.fromEntries(heads.map(({ list, values }) => [list, values])), timesMs, periodMs }
}

function noteMark(cell: string, line: number, { marks, grouped }: Doubts): void {
  const mark = /[.,]/.exec(cell)?.[0]
  if (mark === undefined) return
  if (!/^[1-9]\d{0,2}[.,]\d{3}(?![\de])/i.test(cell)) marks.add(mark)
  else if (!grouped.has(mark)) grouped.set(mark, { line, cell })
}

/** Returns the numbers such as `1.200`, unless the file clearly has only their mark for decimals. */
function ambiguousNumbers({ marks, grouped }: Doubts): { readonly line: number; readonly cell: string }[] {
  return [...grouped].filter(([mark]) => marks.size > 1 || !marks.has(mark)).map(([, number]) => number)
}

/** Reads cells such as `rate`, `rate_kbit` and `Rate (Mbit/s)`. */
function readHeader(
  cells: readonly string[],
  fail: (problem: string) => ViolinError
): (Column & { readonly at: number; readonly name: string; readonly values: number[] })[] {
  const heads = cells.flatMap((cell, at) => {
    const [, word = '', unit] =
      /^(time|rate|delay|loss)(?:[ _([]{1,3}([^\s)\]]{1,9})[)\]]?)?$/i.exec(cell) ?? []
    const name = word.toLowerCase()
    const column = columns[name]
    if (column === undefined) return []
    if (unit !== undefined && readQuantity(`1${unit}`, column) === null)
      throw fail(`unknown unit in ${quoted(cell)}`)
    return { ...column, at, name, unit: unit ?? column.unit, values: [] }
  })
  const names = new Set(heads.map(({ name }) => name))
  if (names.size < heads.length) throw fail('a column appears twice')
  if (!names.has('time') || names.size < 2)
    throw fail('it needs the column time, and one of rate, delay and loss')
  return heads
}

/** Accepts a decimal comma, and the exponents and long fractions that programs write. */
function readCell(cell: string, column: Column): number | null {
  const [, number, unit] = /^(\d{1,20}(?:[.,]\d{1,20})?(?:e[-+]?\d{1,3})?) ?(\D{0,9})$/i.exec(cell) ?? []
  if (number === undefined) return null
  const scale = readQuantity(`1${unit || column.unit}`, column)
  const value = Math.round(Number(number.replace(',', '.')) * (scale ?? NaN))
  return value <= column.max ? value : null
}

function quoted(text: string): string {
  return JSON.stringify(text.slice(0, 40))
}
