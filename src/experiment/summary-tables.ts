/** Lays out the summary of several runs, for the terminal and the page. */
import { behindLabel, formatNumber } from '#plot/plot.ts'
import { percentileNames } from './distribution.ts'
import type { SummaryRow } from './summary.ts'

/** Combinations that fit side by side in a terminal. */
const maxColumns = 6

export interface Table {
  readonly head: readonly string[]
  readonly cells: readonly (readonly string[])[]
}

/** Returns a row for each value. Several quantities without repetitions get a column for each combination instead. */
export function summaryTables(rows: readonly SummaryRow[]): Table[] {
  const isRepeated = rows.some(({ runs }) => runs > 1)
  if (isRepeated || new Set(rows.map(labelOf)).size === 1) return [listOf(rows, isRepeated)]
  const columns = [...Map.groupBy(rows, ({ variables }) => JSON.stringify(variables)).values()]
  return Array.from({ length: Math.ceil(columns.length / maxColumns) }, (_, index) =>
    sideBySide(columns.slice(index * maxColumns, (index + 1) * maxColumns))
  )
}

/** Returns the line that explains the marks of the tables, if they have any. */
export function summaryLegend(rows: readonly SummaryRow[]): string[] {
  return rows.some(({ faithful }) => faithful === false)
    ? [`! ${behindLabel}, so the value can be wrong`]
    : []
}

function listOf(rows: readonly SummaryRow[], isRepeated: boolean): Table {
  const figures = [
    ...(isRepeated ? (['runs', 'mean', 'spread'] as const) : (['mean'] as const)),
    ...percentilesIn(rows)
  ]
  return {
    head: [...Object.keys(rows[0]?.variables ?? {}), 'step', 'quantity', ...figures],
    cells: rows.map((row) => [
      ...Object.values(row.variables),
      row.step,
      row.quantity,
      ...figures.map((name) => cellOf(row, name))
    ])
  }
}

function sideBySide(columns: readonly (readonly SummaryRow[])[]): Table {
  const [head = ['', ''], ...settings] = Object.keys(columns[0]?.[0]?.variables ?? {}).map((name) => [
    name,
    ...columns.map(([row]) => row?.variables[name] ?? '')
  ])
  const values = [...Map.groupBy(columns.flat(), labelOf)].flatMap(([label, own]) =>
    (['mean', ...percentilesIn(own)] as const).map((name) => [
      name === 'mean' ? label : `${label}, ${name}`,
      ...columns.map((column) =>
        cellOf(
          column.find((row) => own.includes(row)),
          name
        )
      )
    ])
  )
  return { head, cells: [...settings, ...values] }
}

function labelOf({ step, quantity }: SummaryRow): string {
  return `${step}: ${quantity}`
}

function percentilesIn(rows: readonly SummaryRow[]): (typeof percentileNames)[number][] {
  return percentileNames.filter((name) => rows.some((row) => name in row))
}

function cellOf(
  row: SummaryRow | undefined,
  name: 'runs' | 'mean' | 'spread' | (typeof percentileNames)[number]
): string {
  const value = row?.[name]
  if (value === undefined) return '-'
  return `${formatNumber(value)}${row?.faithful === false && name !== 'runs' ? '!' : ''}`
}
