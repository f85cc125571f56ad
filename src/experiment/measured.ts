/** Extracts measurements from the output of commands: round trips of ping, rates of iperf3, and printed numbers. */
import type { Faithful } from '#core/status/verdict.ts'
import type { Point, Series } from '#plot/plot.ts'
import { type IperfRate, iperfRates } from './iperf.ts'
import { parseScript } from '#core/base/shell.ts'

/** A line of output. */
export interface OutputLine {
  readonly atMs: number
  readonly step: string
  readonly text: string
}

/** Measurements over time, with a series for each step. */
export interface Measurements {
  /** Points (seconds, milliseconds). */
  readonly roundTrips: readonly Series[]
  /** Points (seconds, Mbit/s). */
  readonly rates: readonly Series[]
}

/** The mean of what one step measured. */
export interface Value {
  readonly step: string
  /** Such as `round trip, ms`. */
  readonly quantity: string
  readonly value: number
  /** The numbers of which it is the mean; absent: there is only one. */
  readonly samples?: readonly number[]
  readonly faithful?: Faithful
}

/** Also as bc, awk and Python print it: `.5`, `1e-05`. An exponent needs its sign, because `12e34` can be a hash. */
const printedNumber = /^\s*[+-]?(?:\d{1,15}(?:\.\d+)?|\.\d+)(?:e[+-]\d{1,2})?\s*$/i

/** Each quantity, and how to find its values in the output of a step. */
const quantities: Readonly<Record<string, (lines: readonly OutputLine[]) => readonly number[]>> = {
  'round trip, ms': (lines) => roundTripsOf(lines).map(([, ms]) => ms),
  'rate, Mbit/s': (lines) => receivedRates(lines, false),
  'reverse rate, Mbit/s': (lines) => receivedRates(lines, true),
  'printed number': (lines) => lines.flatMap(({ text }) => (printedNumber.test(text) ? [Number(text)] : []))
}

/** Returns the mean of each quantity that a step measured. */
export function meansOf(lines: readonly OutputLine[]): Value[] {
  const steps = [...Map.groupBy(lines, ({ step }) => step)]
  return Object.entries(quantities).flatMap(([quantity, valuesIn]) =>
    steps.flatMap(([step, own]) => {
      const values = valuesIn(own)
      const total = values.reduce((sum, value) => sum + value, 0)
      const samples = values.length > 1 ? { samples: values } : {}
      return values.length === 0 ? [] : [{ step, quantity, value: total / values.length, ...samples }]
    })
  )
}

/** Returns whether a shell command prints a measurement: it ends with ping or a client of iperf3, and keeps the output. */
export function isMeasuring(command: string): boolean {
  const commands = parseScript(command)
  const last = commands.slice(commands.findLastIndex(({ words }) => words.length > 0 && words[0] !== 'tee'))
  if (last.some(({ end, redirections }) => end === '&' || redirections.some((one) => /^[1&]?>/.test(one))))
    return false
  // Another program can run it, as `timeout` does.
  return /(?:^|[ /])(?:ping6?|iperf3 (?:.* )?(?:-c|--client)) /.test(last[0]?.words.join(' ') ?? '')
}

/** Returns the measurements in `lines`. `startedAtMs`: start of each step, because iperf3 prints relative times. */
export function parseMeasurements(
  lines: readonly OutputLine[],
  startedAtMs: ReadonlyMap<string, number>
): Measurements {
  const steps = [...Map.groupBy(lines, ({ step }) => step)]
  const roundTrips = steps.map(([name, own]) => ({ name, points: roundTripsOf(own) }))
  const rates = steps.flatMap(([step, own]) => {
    const startSeconds = (startedAtMs.get(step) ?? 0) / 1_000
    const intervals = iperfRates(own.map(({ text }) => text)).filter(({ kind }) => kind === 'interval')
    return Array.from(
      Map.groupBy(intervals, (rate) => seriesName(step, rate)),
      ([name, rows]): Series => ({
        name,
        points: ratePoints(rows, startSeconds)
      })
    )
  })
  return { roundTrips: roundTrips.filter(({ points }) => points.length > 0), rates }
}

/** Each test of a step counts its time from 0, so a later one continues at the end of the former. */
function ratePoints(rows: readonly IperfRate[], startSeconds: number): Point[] {
  let offset = startSeconds
  return rows.map(({ endSeconds, mbps }, index) => {
    const former = rows[index - 1]?.endSeconds ?? 0
    if (endSeconds < former) offset += former
    return [offset + endSeconds, mbps]
  })
}

function seriesName(step: string, { isReverse, isSender }: IperfRate): string {
  return [step, ...(isReverse ? ['reverse'] : []), ...(isSender ? ['as sent'] : [])].join(', ')
}

function roundTripsOf(lines: readonly OutputLine[]): Point[] {
  return lines.flatMap(({ atMs, text }): Point[] => {
    const ms = /seq=\d+ .*time=([\d.]+) ms/.exec(text)?.[1]
    return ms === undefined ? [] : [[atMs / 1_000, Number(ms)]]
  })
}

function receivedRates(lines: readonly OutputLine[], isReverse: boolean): number[] {
  return iperfRates(lines.map(({ text }) => text))
    .filter((rate) => rate.kind === 'total' && !rate.isSender && rate.isReverse === isReverse)
    .map(({ mbps }) => mbps)
}
