/**
 * Figures as rows of a table or of a JSON document. Each row names its goal and the command that measures it
 * again.
 */
import { formatNumber } from '#plot/plot.ts'
import { availableParallelism, cpus, totalmem } from 'node:os'
import type { RunTime } from '../measure.ts'

/** Limits of a figure. `of` selects the value to compare; default: the median. */
export interface Goal {
  readonly of?: 'median' | 'p99' | 'max' | 'min'
  readonly atMost?: number
  readonly atLeast?: number
}

export interface Row {
  readonly name: string
  readonly unit: string
  readonly values: readonly number[]
  readonly goal?: Goal
  /** Number of simulation runs. */
  readonly runs?: number
  /** First seed. */
  readonly seed?: number
  readonly command?: string
  /** Basis or explanation of the figure. */
  readonly note?: string
  /** Ratios to the rows with these names. */
  readonly ratioTo?: Readonly<Record<string, number>>
}

/** A row as printed, with its statistics. */
export interface RowSummary {
  readonly name: string
  readonly unit: string
  readonly median: number
  readonly min: number
  readonly max: number
  readonly p99: number
  readonly runs: number
  /** Number of measured values. */
  readonly count: number
  readonly goal: Goal | null
  readonly ok: boolean
  readonly seed: number | null
  readonly command: string | null
  readonly note: string | null
  readonly ratioTo?: Readonly<Record<string, number>>
}

/** Starts a stopwatch and returns the function that reads it. */
export function stopwatch(): () => RunTime {
  const cpu = cpuMs()
  const real = performance.now()
  return () => ({ cpuMs: cpuMs() - cpu, realMs: performance.now() - real })
}

/** Returns the CPU time of this process, which other processes do not affect. */
export function cpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

export function machine(): Record<string, unknown> {
  return {
    cpu: cpus()[0]?.model.trim() ?? 'unknown',
    cores: availableParallelism(),
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    node: process.version
  }
}

/** Returns a quantile of sorted values; NaN if there are none. */
export function quantile(sorted: readonly number[], share: number): number {
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)] ?? Number.NaN
}

/** Computes the statistics of a row. A row without values misses its goal. */
export function summarize(row: Row): RowSummary {
  const sorted = row.values.toSorted((a, b) => a - b)
  const figures = {
    median: quantile(sorted, 0.5),
    min: quantile(sorted, 0),
    max: quantile(sorted, 1),
    p99: quantile(sorted, 0.99)
  }
  const { goal } = row
  const judged = figures[goal?.of ?? 'median']
  return {
    name: row.name,
    unit: row.unit,
    median: round(figures.median),
    min: round(figures.min),
    max: round(figures.max),
    p99: round(figures.p99),
    runs: row.runs ?? 1,
    count: sorted.length,
    goal: goal ?? null,
    ok: goal === undefined || (judged <= (goal.atMost ?? Infinity) && judged >= (goal.atLeast ?? -Infinity)),
    seed: row.seed ?? null,
    command: row.command ?? null,
    note: row.note ?? null,
    ...(row.ratioTo === undefined ? {} : { ratioTo: row.ratioTo })
  }
}

/** Formats a goal, as in `p99 ≤ 300`. */
export function formatGoal(goal: Goal | null): string {
  if (goal === null) return ''
  const of = goal.of === undefined ? '' : `${goal.of} `
  return goal.atMost === undefined
    ? `${of}≥ ${formatNumber(goal.atLeast ?? 0)}`
    : `${of}≤ ${formatNumber(goal.atMost)}`
}

/** Formats rows as a table for terminals. */
export function formatTable(lines: readonly RowSummary[]): string {
  const heading = ['', 'figure', 'median', 'p99', 'max', 'unit', 'goal', 'of']
  const cells = lines.map((line) => {
    const one = line.count < 2
    return [
      line.goal === null ? ' ' : line.ok ? '✔' : '✖',
      line.name,
      formatNumber(line.median),
      one ? '' : formatNumber(line.p99),
      one ? '' : formatNumber(line.max),
      line.unit,
      formatGoal(line.goal),
      one ? '' : formatNumber(line.count)
    ]
  })
  const widths = heading.map((title, i) =>
    Math.max(title.length, ...cells.map((row) => (row[i] as string).length))
  )
  const numbers = new Set([2, 3, 4, 7])
  const text = (row: readonly string[]): string =>
    row
      .map((cell, i) =>
        numbers.has(i) ? cell.padStart(widths[i] as number) : cell.padEnd(widths[i] as number)
      )
      .join('  ')
      .trimEnd()
  return [heading, ...cells].map((row) => `${text(row)}\n`).join('')
}

function round(value: number): number {
  return Number(value.toPrecision(5))
}
