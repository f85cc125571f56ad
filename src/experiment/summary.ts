/** Summarizes the runs of an experiment: mean and spread of each measured value, as a table, CSV and plots. */
import { formatCsv } from '#core/base/csv.ts'
import { allFaithful, type Faithful } from '#core/status/verdict.ts'
import type { Plot, Series } from '#plot/plot.ts'
import type { Run } from '#topology/scenario/matrix.ts'
import { axisOf } from './axis.ts'
import { cdfPlots, percentileNames, type Percentiles, percentilesOf } from './distribution.ts'
import type { Value } from './measured.ts'

/** A run and what it measured. */
export interface MeasuredRun extends Run {
  readonly values: readonly Value[]
}

/** One value over all repetitions of a combination. */
export interface SummaryRow extends Percentiles {
  readonly variables: Readonly<Record<string, string>>
  readonly step: string
  readonly quantity: string
  /** Number of runs that measured it. */
  readonly runs: number
  readonly mean: number
  /** Sample standard deviation; 0 for a single run. */
  readonly spread: number
  readonly faithful: Faithful
}

/** Returns a row for each combination of variables and each value, in the order of the runs. */
export function summarize(runs: readonly MeasuredRun[]): SummaryRow[] {
  const groups = new Map<string, Pick<SummaryRow, 'variables' | 'step' | 'quantity'> & { values: Value[] }>()
  for (const { variables, values } of runs)
    for (const value of values) {
      const { step, quantity } = value
      const key = JSON.stringify([...variables.values(), step, quantity])
      const group = groups.getOrInsertComputed(key, () => ({
        variables: Object.fromEntries(variables),
        step,
        quantity,
        values: []
      }))
      group.values.push(value)
    }
  return Array.from(groups.values(), ({ values, ...group }) => {
    const mean = values.reduce((sum, { value }) => sum + value, 0) / values.length
    const squares = values.reduce((sum, { value }) => sum + (value - mean) ** 2, 0)
    const spread = values.length < 2 ? 0 : Math.sqrt(squares / (values.length - 1))
    return {
      ...group,
      runs: values.length,
      mean,
      spread,
      ...percentilesOf(values),
      faithful: allFaithful(values)
    }
  })
}

/** Returns a warning for each value that a run lacks, although another run has it. The means leave that run out. */
export function missingValues(runs: readonly MeasuredRun[]): string[] {
  const numbered = runs.flatMap(({ values }, index) => values.map((value) => ({ ...value, run: index + 1 })))
  const byProblem = Map.groupBy(
    numbered,
    ({ step, quantity }) => `${step} has no ${quantity.replace(/,.*/, '')}`
  )
  return [...byProblem].flatMap(([problem, present]) => {
    const have = new Set(present.map(({ run }) => run))
    const missing = runs.map((_, index) => index + 1).filter((run) => !have.has(run))
    return missing.length === 0 ? [] : [`${problem} in run ${missing.join(', ')}`]
  })
}

export function summaryCsv(rows: readonly SummaryRow[], variables: readonly string[]): string {
  return formatCsv([
    [...variables, 'step', 'quantity', 'runs', 'mean', 'spread', ...percentileNames, 'faithful'],
    ...rows.map((row) => [
      ...variables.map((name) => row.variables[name] ?? ''),
      row.step,
      row.quantity,
      row.runs,
      row.mean,
      row.spread,
      ...percentileNames.map((name) => row[name] ?? ''),
      faithfulCell(row.faithful)
    ])
  ])
}

/** Returns a number, because the text `false` is true in most programs. */
function faithfulCell(faithful: Faithful = null): number | '' {
  return faithful === null ? '' : Number(faithful)
}

/** Returns a row for each value of each run. */
export function valuesCsv(runs: readonly MeasuredRun[], variables: readonly string[]): string {
  const rows = runs.flatMap(({ variables: own, repetition, values }, index) =>
    values.map(({ step, quantity, value, faithful }) => [
      index + 1,
      ...variables.map((name) => own.get(name) ?? ''),
      repetition,
      step,
      quantity,
      value,
      faithfulCell(faithful)
    ])
  )
  return formatCsv([['run', ...variables, 'repetition', 'step', 'quantity', 'value', 'faithful'], ...rows])
}

/**
 * Returns a plot for each quantity over the first variable whose values are numbers, or else bars over the first
 * variable. The other variables and the step distinguish the series.
 */
export function summaryPlots(rows: readonly SummaryRow[], variables: readonly string[]): Plot[] {
  const [found] = variables.flatMap((name) => {
    const scale = axisOf(rows.map((row) => row.variables[name] ?? ''))
    return scale === null ? [] : [{ axis: name, ...scale }]
  })
  const axis = found?.axis ?? variables[0]
  if (axis === undefined) return []
  const names = [...new Set(rows.map((row) => row.variables[axis] ?? ''))]
  const { unit, numbers } = found ?? { unit: '', numbers: new Map(names.map((name, at) => [name, at])) }
  const others = variables.filter((name) => name !== axis)
  return [...new Set(rows.map(({ quantity }) => quantity))].map((quantity): Plot => {
    const lines = new Map<string, SummaryRow[]>()
    for (const row of rows.filter((one) => one.quantity === quantity)) {
      const name = [row.step, ...others.map((other) => `${other}=${row.variables[other] ?? ''}`)].join(', ')
      lines.getOrInsert(name, []).push(row)
    }
    const series = Array.from(lines, ([name, own]): Series => {
      const x = (row: SummaryRow): number => numbers.get(row.variables[axis] ?? '') as number
      const sorted = own.toSorted((a, b) => x(a) - x(b))
      return {
        name,
        points: sorted.map((row) => [x(row), row.mean]),
        spreads: sorted.map(({ spread }) => spread),
        behind: sorted.map(({ faithful }) => faithful === false)
      }
    })
    return {
      kind: found === undefined ? 'bars' : 'lines',
      title: rows.some(({ runs }) => runs > 1) ? `${quantity} (mean and standard deviation)` : quantity,
      x: { label: unit === '' ? axis : `${axis}, ${unit}`, ...(found === undefined ? { names } : {}) },
      y: { label: quantity },
      series
    }
  })
}

/** Returns the CDFs, with a line for each step and combination. */
export function summaryCdfs(runs: readonly MeasuredRun[]): Plot[] {
  return cdfPlots(
    runs.flatMap(({ variables, values }) => {
      const settings = Array.from(variables, ([name, value]) => `${name}=${value}`)
      return values.map((value) => ({ ...value, step: [value.step, ...settings].join(', ') }))
    })
  )
}
