/** The students of a class, as a teacher lists them. */
import { ViolinError } from '../base/errors.ts'
import { maxStudents } from './class.ts'

export interface RosterRow {
  readonly line: number
  readonly name: string
  /** Its id, else its e-mail address, else its name. */
  readonly key: string
  /** Empty: none. */
  readonly email: string
  /** The text from which the id of the student is made. */
  readonly label: string
  /** Null: none; undefined: the roster has no such column. */
  readonly host: string | null | undefined
  /** All cells, by the heading of their column as {@link asWord} returns it. */
  readonly cells: ReadonlyMap<string, string>
}

export interface Roster {
  readonly file: string
  readonly delimiter: string
  readonly rows: readonly RosterRow[]
  /** The lines that a gradebook or a spreadsheet adds, which are no students. */
  readonly skipped: readonly number[]
}

/** Letters that Unicode does not decompose into a Latin letter and an accent. */
const latinLetters: Readonly<Record<string, string>> = {
  ß: 'ss',
  æ: 'ae',
  œ: 'oe',
  ø: 'o',
  ł: 'l',
  đ: 'd',
  ð: 'd',
  þ: 'th',
  ı: 'i'
}

/** Returns a text in lower-case ASCII letters and digits, with hyphens between its words; it can be empty. */
export function asSlug(text: string): string {
  const plain = text
    .normalize('NFKD')
    .toLowerCase()
    .replaceAll(/[\p{M}'\u2019]/gu, '')
    .replaceAll(/[^a-z]/g, (letter) => latinLetters[letter] ?? letter)
  return (plain.match(/[a-z0-9]+/g) ?? []).join('-')
}

/** Returns a heading or the name of a variable without case, accents, spaces and punctuation. */
export function asWord(text: string): string {
  return asSlug(text).replaceAll('-', '')
}

export function tooManyStudents(file: string): ViolinError {
  return new ViolinError(
    'too-large',
    `${file} gives the class more than ${maxStudents} students`,
    'divide them into several classes with --name'
  )
}
