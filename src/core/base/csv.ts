/** Writes CSV (RFC 4180), with the delimiters that spreadsheets use. */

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
