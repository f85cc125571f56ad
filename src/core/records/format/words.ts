/** Encodes the words of core/spec/words.ts as fields of a record. */
import {
  MalformedDataError,
  readExtensibleMap,
  readFlag,
  readInteger,
  readList,
  readMap,
  readOpenMap,
  readOneOf,
  readText,
  type UnknownFields
} from '../../base/cbor.ts'
import { specLimits } from '../../spec/limits.ts'
import {
  collectWords,
  mapNamed,
  plainNames,
  type Word,
  wordList,
  type Words,
  type WordTable,
  type WordType
} from '../../spec/word-types.ts'

/** A map always has the words of the format that introduced it, its oldest. Later ones are written only if they are set. */
function isAlwaysWritten<T>(words: Words<T>, { format }: Word): boolean {
  return Object.values(words as WordTable).every((other) => (format ?? 0) <= (other.format ?? 0))
}

export function wordsToWire<T>(words: Words<T>, from: NoInfer<T>): Record<string, unknown> {
  return collectWords(words, (word) => {
    const { field, type } = word
    const value = from[field]
    if (value !== undefined) return valueToWire(type, value)
    if (!isAlwaysWritten(words, word)) return undefined
    return type.kind === 'list' ? [] : null
  }) as Record<string, unknown>
}

function valueToWire(type: WordType, value: unknown): unknown {
  if (type.kind === 'list') return (value as unknown[]).map((item) => valueToWire(type.of, item))
  if (type.kind === 'named') return mapNamed(value, (item) => valueToWire(type.of, item))
  return type.kind === 'map' ? wordsToWire<object>(type.words, value as object) : value
}

/**
 * Reads a map with words, the fields `required`, and perhaps the fields `optional`. `unknown` has the fields of later
 * releases. Throws {@link MalformedDataError}.
 */
export function readMapWithWords<T, K extends string>(
  value: unknown,
  name: string,
  words: Words<T>,
  required: readonly K[],
  optional: readonly K[] = []
): { readonly values: T; readonly fields: Record<K, unknown>; readonly unknown: UnknownFields | undefined } {
  const first = wordList(words).flatMap((word) => (isAlwaysWritten(words, word) ? [word.field] : []))
  const { fields, unknown = {} } = readExtensibleMap(value, name, [...required, ...first])
  const others = Object.entries(unknown).filter(
    ([field]) => !Object.hasOwn(words, field) && !optional.includes(field as K)
  )
  return {
    values: wordsFromWire(words, fields),
    fields,
    unknown: others.length === 0 ? undefined : Object.fromEntries(others)
  }
}

function wordsFromWire<T>(words: Words<T>, wire: Readonly<Record<string, unknown>>): T {
  return collectWords(words, ({ field, type, isRequired, format }) => {
    const item = wire[field] ?? null
    const isNeverNull = isRequired === true || (type.kind === 'list' && format === 1)
    const value = item === null && !isNeverNull ? undefined : valueFromWire(type, item, field)
    return type.kind === 'list' && isRequired !== true && (value as unknown[] | undefined)?.length === 0
      ? undefined
      : value
  })
}

function valueFromWire(type: WordType, value: unknown, field: string): unknown {
  switch (type.kind) {
    case 'integer':
    case 'seconds':
      return readInteger(value, field, type.min, type.max)
    case 'choice':
      return readOneOf(value, field, type.choices)
    case 'command':
      return readList(value, field, 0, specLimits.words).map((word) => readWithoutNul(word, field))
    case 'list':
      return readList(value, field, 0, type.max).map((item) => valueFromWire(type.of, item, field))
    case 'map':
      return wordsFromWire<object>(type.words, readMap(value, field, fieldsOf(type.words, value)))
    case 'named':
      return mapNamed(readOpenMap(value, field, type.max), (item, name) => {
        if ((type.names ?? plainNames).isValid(name)) return valueFromWire(type.of, item, name)
        throw new MalformedDataError(`${field} has an invalid name`)
      })
    case 'flag':
      return readFlag(value, field)
    case 'text':
      if (type.isValid(readText(value, field, type.maxLength ?? specLimits.path))) return value
      throw new MalformedDataError(`${field} is not valid`)
  }
}

/** Returns the fields that a map must have, and those of later formats that it has. */
function fieldsOf(words: WordTable, value: unknown): string[] {
  return Object.entries(words).flatMap(([field, word]) =>
    isAlwaysWritten<object>(words, word) || Object.hasOwn(value ?? {}, field) ? field : []
  )
}

/** Reads a text that may have several lines, but no NUL, which would end it in C programs. */
export function readWithoutNul(value: unknown, field: string): string {
  const text = readText(value, field, specLimits.text)
  if (text.includes('\0')) throw new MalformedDataError(`${field} has a NUL`)
  return text
}
