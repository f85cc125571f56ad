/** Splits the CSV files of users into rows. It is outside `core`, because the library needs Node's `Buffer`. */
import { CsvError, parse } from 'csv-parse/sync'

export interface CsvRow {
  /** The line on which the row begins, from 1. */
  readonly line: number
  /** Without the spaces around them. */
  readonly cells: readonly string[]
  /** One of its quoted cells does not end with a quote. Such a row is the last one, and has no cells. */
  readonly hasOpenQuote: boolean
}

export function splitCsv(text: string, delimiter: string): CsvRow[] {
  const rows: CsvRow[] = []
  let line = 1
  try {
    parse(text.replaceAll(/\r\n?/g, '\n'), {
      delimiter,
      record_delimiter: '\n',
      trim: true,
      relax_quotes: true,
      relax_column_count: true,
      on_record(cells, { lines }) {
        rows.push({ line, cells, hasOpenQuote: false })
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
