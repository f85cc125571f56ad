/** Reads and writes CSV (RFC 4180), with the delimiters that spreadsheets use. */

export interface CsvRow {
  /** The line on which the row begins, from 1. */
  readonly line: number
  readonly cells: readonly string[]
  /** Its last cell begins with a quote that is never closed. */
  readonly isUnclosed: boolean
}

/** Splits a text into rows. A quote is special only at the start of a cell; spaces before it are ignored. */
export function splitCsv(text: string, delimiter: string): CsvRow[] {
  const rows: CsvRow[] = []
  let cells = [] as string[]
  let cell = ''
  let line = 1
  let firstLine = 1
  let place: 'start' | 'plain' | 'quoted' = 'start'
  const unified = text.replaceAll(/\r\n?/g, '\n')
  for (let at = 0; at < unified.length; at++) {
    const character = unified[at] as string
    if (character === '\n') line++
    if (place === 'quoted') {
      if (character !== '"') cell += character
      else if (unified[at + 1] === '"') cell += unified[++at] as string
      else place = 'plain'
    } else if (character === delimiter || character === '\n') {
      cells.push(cell)
      cell = ''
      place = 'start'
      if (character !== '\n') continue
      rows.push({ line: firstLine, cells, isUnclosed: false })
      cells = []
      firstLine = line
    } else if (place === 'start' && character === '"') {
      cell = ''
      place = 'quoted'
    } else {
      cell += character
      if (character !== ' ') place = 'plain'
    }
  }
  if (cells.length > 0 || place !== 'start')
    rows.push({ line: firstLine, cells: [...cells, cell], isUnclosed: place === 'quoted' })
  return rows
}

/** Returns rows as CSV. Numbers get a decimal comma with the delimiter `;`, as the spreadsheets that use it expect. */
export function formatCsv(rows: readonly (readonly (string | number)[])[], delimiter: string = ','): string {
  const cellOf = (value: string | number): string =>
    typeof value === 'string' ? textCell(value) : String(value).replace('.', delimiter === ';' ? ',' : '.')
  return rows.map((row) => `${row.map(cellOf).join(delimiter)}\n`).join('')
}

/** Puts an apostrophe before a text that a spreadsheet would run as a formula. */
function textCell(value: string): string {
  const isFormula = /^'*[=+\-@\t\r]/.test(value) && !/^[+-]?\d+(?:\.\d+)?$/.test(value)
  const text = isFormula ? `'${value}` : value
  return /[",;\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
}
