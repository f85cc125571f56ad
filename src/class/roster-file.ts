/** Reads the students of a class from a table that a spreadsheet or a learning platform saved as CSV. */
import { ViolinError } from '#core/base/errors.ts'
import { decodeSpreadsheetText } from '#core/base/text-file.ts'
import { maxStudents } from '#core/class/class.ts'
import { asWord, type Roster, type RosterRow, tooManyStudents } from '#core/class/roster.ts'
import { type CsvRow, splitCsv } from '#topology/csv.ts'

/** Longest name, id, e-mail address or host in a roster, characters. */
const maxCellLength = 256
/** A short row gets empty cells up to this column. Without a limit, a small file could have millions of cells. */
const maxPaddedCells = 256

/** The headings of each column as {@link asWord} returns them, the preferred one first. */
const headings = {
  name: ['name', 'fullname', 'studentname', 'student'],
  first: ['firstname', 'givenname', 'vorname', 'prenom', 'nombre'],
  last: ['lastname', 'surname', 'familyname', 'nachname', 'nom', 'apellidos'],
  id: ['id', 'username', 'login', 'studentid', 'idnumber', 'studentnumber', 'matrikelnummer'],
  email: ['email', 'emailaddress', 'mail', 'emailadresse'],
  host: ['host']
} as const

const summaryLabel = /^(?:(?:grand |sub)?totals?|average|summe|gesamt|durchschnitt)(?::? \d+|:)?$/i

/** Reads a roster. Rows above its headings and rows without letters or digits are ignored. Throws ViolinError `usage` or `too-large`. */
export function parseRoster(bytes: Uint8Array, file: string): Roster {
  if (bytes[0] === 0x50 && bytes[1] === 0x4b && bytes[2] === 3)
    throw new ViolinError('usage', `${file} is a workbook, not CSV`, 'save its sheet as CSV')
  const { delimiter, header, body: all } = findTable(decodeSpreadsheetText(bytes, file), file)
  const words = header.cells.map(asWord)
  const columns = new Map(words.map((word, column) => [word, column] as const).toReversed())
  const { skipped = [], body = [] } = Object.groupBy(all, (row) =>
    isOfGradebook(row, columns) || isSummary(row, columns) ? 'skipped' : 'body'
  )
  if (body.length === 0)
    throw new ViolinError('usage', `${file} lists no students`, 'add a row for each below the headings')
  if (body.length > maxStudents) throw tooManyStudents(file)
  const rows = body.map((row) => readRow(row, words, columns, file))
  for (const [first, second] of Map.groupBy(rows, ({ key }) => key.toLowerCase()).values())
    if (first !== undefined && second !== undefined)
      throw new ViolinError(
        'usage',
        `${file}:${second.line}: ${second.key} is already in line ${first.line}`,
        'remove one row, or give each student another value in a column `id`'
      )
  return { file, delimiter, rows, skipped: skipped.map(({ line }) => line) }
}

/** The index of the first column with each heading. */
type Columns = ReadonlyMap<string, number>

/** Finds a row such as `Total,,24`. A student with such a name has another name, an e-mail address or an id that is no count. */
function isSummary({ cells }: CsvRow, columns: Columns): boolean {
  const labelAt = cells.findIndex((cell) => cell.trim() !== '')
  if (!summaryLabel.test(cells[labelAt]?.trim() ?? '')) return false
  return Object.values(headings)
    .flat()
    .map((word) => columns.get(word) ?? -1)
    .every((column) => column === labelAt || /^\d{0,3}$/.test(cells[column]?.trim() ?? ''))
}

/** Canvas adds rows about the assignments, which have no id, and a student for the teacher's own trials. */
function isOfGradebook({ cells }: CsvRow, columns: Columns): boolean {
  const wordIn = (column: string): string => asWord(cells[columns.get(column) ?? -1] ?? '')
  if (wordIn('student') === 'pointspossible') return true
  if (!['student', 'id', 'sisloginid'].every((column) => columns.has(column))) return false
  const isUnnamed = cells[columns.get('student') ?? -1]?.trim() === '' && wordIn('id') === ''
  return isUnnamed || (/^(?:studenttest|teststudent)$/.test(wordIn('student')) && wordIn('sisuserid') === '')
}

interface Table {
  readonly delimiter: string
  readonly header: CsvRow
  readonly body: readonly CsvRow[]
}

/** Takes the first row that has the most known headings, with the delimiter that divides it into the most cells. */
function findTable(text: string, file: string): Table {
  const known = new Set<string>(Object.values(headings).flat())
  const tables = [',', ';', '\t'].flatMap((delimiter) => {
    const rows = splitCsv(text, delimiter).filter(
      ({ cells, hasOpenQuote }) => hasOpenQuote || cells.some((cell) => /[\p{L}\p{N}]/u.test(cell))
    )
    const counts = rows.map(
      ({ cells }) => cells.filter((cell) => cell !== '' && known.has(asWord(cell))).length
    )
    const most = counts.reduce((a, b) => Math.max(a, b), 0)
    const at = counts.indexOf(most)
    return most === 0 ? [] : [{ delimiter, most, header: rows[at] as CsvRow, body: rows.slice(at + 1) }]
  })
  // With one column, no delimiter shows in the headings. A name such as `Doe, Jane` must then stay one cell.
  const isWhole = ({ header, body }: Table): number =>
    Number(body.every(({ cells }) => cells.length <= header.cells.length))
  const [best] = tables.toSorted(
    (a, b) => b.most - a.most || b.header.cells.length - a.header.cells.length || isWhole(b) - isWhole(a)
  )
  if (best !== undefined) return best
  throw new ViolinError(
    'usage',
    `${file} has no column \`name\`, \`id\` or \`email\``,
    'add a first row with the headings, such as: name,id,host'
  )
}

function readRow(
  { line, cells: written, hasOpenQuote }: CsvRow,
  words: readonly string[],
  columns: Columns,
  file: string
): RosterRow {
  const refuse = (what: string, remedy: string): ViolinError =>
    new ViolinError('usage', `${file}:${line}: ${what}`, remedy)
  if (hasOpenQuote)
    throw refuse('a quote is not closed', 'close it, or save the file again from a spreadsheet')
  const texts = written.map((cell) => cell.normalize('NFC').replaceAll(/\s+/g, ' ').trim())
  if (texts.slice(words.length).some((text) => text !== ''))
    throw refuse('the row has more cells than there are headings', 'put quotes around a name with a comma')
  const filled = words.slice(0, Math.max(texts.length, maxPaddedCells))
  const cells = new Map(filled.map((word, column) => [word, texts[column] ?? ''] as const).toReversed())
  const valueOf = (column: keyof typeof headings): string => {
    const value = headings[column].map((word) => cells.get(word) ?? '').find((text) => text !== '') ?? ''
    if (value.length <= maxCellLength) return value
    throw refuse(`a cell has more than ${maxCellLength} characters`, 'shorten it')
  }
  const id = valueOf('id')
  const email = valueOf('email')
  const name = fullName(valueOf('name'), valueOf('first'), valueOf('last')) || id || email
  if (name === '') throw refuse('the row has no name', 'add one, or remove the row')
  const host = columns.has('host') ? valueOf('host') || null : undefined
  return { line, name, key: id || email || name, email, label: id || name, host, cells }
}

/** In German and other rosters, the column `Name` has only the last name. */
function fullName(name: string, first: string, last: string): string {
  if (name !== '' && name.split(/[ ,]+/).includes(first.split(' ')[0] as string) && name !== first)
    return name
  return first === '' ? name || last : `${first} ${last || name}`.trim()
}
