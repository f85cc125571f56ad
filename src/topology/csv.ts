/** Splits the CSV files of users into rows. It is outside `core`, because the library needs Node's `Buffer`. */
import { CsvError, parse } from 'csv-parse/sync'

export interface CsvRow {
  /** The line on which the row begins, from 1. */
  readonly line: number
  /** Without the spaces around them. */
  readonly cells: readonly string[]
  /** Its last cell begins with a quote that is never closed. Such a row is the last one, and has no cells. */
  readonly hasOpenQuote: boolean
}

export function splitCsv(text: string, delimiter: string): CsvRow[] {
  const rows: CsvRow[] = []
  let line = 1
  try {
    parse(text.replaceAll(/\r\n?/g, '\n'), {
      delimiter,
      record_delimiter: '\n',
      ltrim: true,
      relax_quotes: true,
      relax_column_count: true,
      on_record(cells, { lines }) {
        rows.push({ line, cells: cells.map(trimEnd), hasOpenQuote: false })
        line = lines + 1
        return null
      }
    })
  } catch (error: unknown) {
    if (!(error instanceof CsvError)) throw error
    rows.push({ line, cells: [], hasOpenQuote: true })
  }
  return rows
}

/** The library keeps the quotes of a cell that continues after them, even with a space. Its own trimming refuses such a cell. */
function trimEnd(cell: string): string {
  return cell.replace(/^"(.*)"\s+$/s, '$1').trimEnd()
}
