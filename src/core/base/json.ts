import { printable } from './printable.ts'

/** Parses JSON that was stored or received; null: it is invalid. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return null
  }
}

/** Returns whether a parsed value is an object with keys, and neither null nor a list. */
export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Describes the first mistake in JSON that a person wrote, with its line and column; null: it is valid. */
export function describeJsonMistake(text: string): string | null {
  if (syntaxError(text) === null) return null
  const at = validLength(text)
  const before = text.slice(0, at).trimEnd()
  const found = text.charAt(at)
  if (found === '') return `${placeOf(text, before.length)}: the text ends too early`
  if (/[\]}]/.test(found) && before.endsWith(','))
    return `${placeOf(text, before.length - 1)}: JSON allows no comma before ${found}`
  return `${placeOf(text, at)}: ${describeCharacter(found, before)}`
}

function describeCharacter(found: string, before: string): string {
  if (found === '/' || found === '#') return 'JSON allows no comments'
  if (found === '"' && !/[,:[{]$/.test(before)) return 'a comma or colon is missing before this'
  if (/['a-z]/i.test(found)) return 'JSON needs double quotes around names and texts'
  return /[\r\n]/.test(found) ? 'the line ends inside a text' : `JSON allows no ${printable(found)} here`
}

/** Returns the length of the longest start of a text that can become JSON. Not all errors of the parser name a position. */
function validLength(text: string): number {
  let valid = 0
  let invalid = text.length + 1
  while (invalid - valid > 1) {
    const length = Math.floor((valid + invalid) / 2)
    const error = syntaxError(text.slice(0, length))
    const isAtEnd =
      error === null || error.startsWith('Unexpected end') || error.includes(` at position ${length} `)
    if (isAtEnd) valid = length
    else invalid = length
  }
  return valid
}

function syntaxError(text: string): string | null {
  try {
    JSON.parse(text)
    return null
  } catch (error: unknown) {
    return (error as SyntaxError).message
  }
}

function placeOf(text: string, at: number): string {
  const lines = text.slice(0, at).split(/\r\n?|\n/)
  return `line ${lines.length}, column ${(lines.at(-1) ?? '').length + 1}`
}
