/**
 * Printing for people. Text comes from users, members and guests, so every string is escaped here; only
 * {@link Styled} text, which only this folder creates, is printed unchanged.
 */
import { Writable } from 'node:stream'
import { StringDecoder } from 'node:string_decoder'
import { styleText } from 'node:util'
import { printable, printableLines } from '#core/base/printable.ts'
import { wrapMessage } from './wrap.ts'

/** Escaped text, which may have colours and several lines. */
export class Styled {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

export type Text = string | Styled
export type Style = 'bold' | 'green' | 'yellow' | 'red' | 'dim'

/** Width of help texts, and default width of a terminal, characters. */
export const defaultColumns = 80
const defaultRows = 24

/** Prints one line on standard output. */
export function printLine(...parts: readonly Text[]): void {
  print(line(...parts))
}

/** Prints one line on standard error: progress, warnings, errors. */
export function reportLine(...parts: readonly Text[]): void {
  report(line(...parts))
}

/** Prints text that contains its own line ends, such as a table, on standard output. */
export function print(text: Styled): void {
  process.stdout.write(text.text)
}

/** Replaces what the terminal shows. Omits the lines for which it has no room, because it would scroll the first ones away. */
export function redraw(text: Styled): void {
  const lines = text.text.split('\n').slice(0, process.stdout.rows || defaultRows)
  process.stdout.write(`\u001B[H${lines.join('\u001B[K\n')}\u001B[J`)
}

/** As {@link print}, on standard error. */
export function report(text: Styled): void {
  process.stderr.write(text.text)
}

/**
 * Prints one JSON document on a line. Also escapes control characters that JSON permits, such as those from 0x80 on.
 * Parsers read the same values.
 */
export function printJson(value: unknown): void {
  const text = JSON.stringify(value).replaceAll(/\p{C}/gu, (character) =>
    Array.from({ length: character.length }, (_, at) => {
      const code = character.charCodeAt(at).toString(16)
      return `\\u${code.padStart(4, '0')}`
    }).join('')
  )
  process.stdout.write(`${text}\n`)
}

/** Joins parts to one text. */
export function styled(...parts: readonly Text[]): Styled {
  return new Styled(parts.map((part) => (typeof part === 'string' ? printable(part) : part.text)).join(''))
}

/** Joins parts to one line. */
export function line(...parts: readonly Text[]): Styled {
  return styled(...parts, new Styled('\n'))
}

/** Returns a message as one line, or at a terminal as several that fit it. `used`: the columns that precede it. */
export function paragraph(text: string, stream: NodeJS.WriteStream, used: number = 0): Styled {
  const indent = used || 2
  const parts = wrapMessage(printable(text), columnsOf(stream) - indent)
  return new Styled(`${parts.join(`\n${' '.repeat(indent)}`)}\n`)
}

/** Prints a text as a paragraph on standard error. */
export function reportParagraph(text: string): void {
  report(paragraph(text, process.stderr))
}

/** Escapes a text with several lines, except for line ends and tabs. */
export function lines(text: string): Styled {
  return new Styled(printableLines(text))
}

/** Styles text if `stream` is a terminal. */
export function emphasis(style: Style, text: string, stream: NodeJS.WriteStream = process.stdout): Styled {
  return new Styled(styleText(style, printable(text), { stream }))
}

/** Returns a stream that prints the output of another program on `stream`, escaped. */
export function escapedOutput(stream: NodeJS.WriteStream): Writable {
  const decoder = new StringDecoder('utf8')
  return new Writable({
    write: (chunk: Buffer, _, done) => {
      stream.write(lines(decoder.write(chunk)).text, () => done())
    }
  })
}

/** Returns the width of a terminal, or Infinity for a pipe or file. */
export function columnsOf(stream: NodeJS.WriteStream): number {
  return stream.isTTY ? stream.columns || defaultColumns : Infinity
}
