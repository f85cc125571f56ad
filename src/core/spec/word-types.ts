/** The form in which words.ts declares a word of topology files. */
import { formatDuration } from '../base/duration.ts'
import { isName } from '../base/name.ts'

type Range = { readonly min: number; readonly max: number }
type Choice<T> = { readonly kind: 'choice'; readonly choices: readonly T[] }
/** Without `hint`, the parser has checks of its own for the text, and only records use `isValid`. */
type Text = {
  readonly kind: 'text'
  readonly isValid: (text: string) => boolean
  readonly hint?: string
  /** Absent: the length of a path. */
  readonly maxLength?: number
}
/** A file can have one text in place of a list of texts. `maxWritten` limits the list in a file. */
type List<T> = { readonly kind: 'list'; readonly of: T; readonly max: number; readonly maxWritten?: number }
/** Values by names that the file chooses. `names` replaces {@link plainNames}. */
type Named<T> = { readonly kind: 'named'; readonly of: T; readonly max: number; readonly names?: NameRule }
type NameRule = { readonly isValid: (name: string) => boolean; readonly remedy: string }

export const plainNames: NameRule = { isValid: isName, remedy: 'use letters a-z, digits and hyphens' }

export type WordType =
  | ({ readonly kind: 'integer' | 'seconds' } & Range)
  | { readonly kind: 'flag' }
  /** The words of a command line. A file can have them as one text, which is split as by a shell. */
  | { readonly kind: 'command' }
  | Choice<string>
  | Text
  | { readonly kind: 'list'; readonly of: WordType; readonly max: number; readonly maxWritten?: number }
  | { readonly kind: 'map'; readonly words: WordTable }
  | { readonly kind: 'named'; readonly of: WordType; readonly max: number; readonly names?: NameRule }

/** The types of words whose value is a T. */
type TypeOf<T> = [T] extends [number]
  ? { readonly kind: 'integer' | 'seconds' } & Range
  : [T] extends [true]
    ? { readonly kind: 'flag' }
    : [T] extends [string]
      ? Choice<T> | Text
      : [T] extends [readonly (infer Item)[]]
        ? List<TypeOf<Item>> | { readonly kind: 'command' }
        : string extends keyof T
          ? Named<TypeOf<T[keyof T]>>
          : { readonly kind: 'map'; readonly words: Words<T> }

export interface Word<Type = WordType> {
  /** The key in a file, if it is not the name of the field. */
  readonly key?: string
  readonly type: Type
  /** Its meaning, for the reference and for editors. */
  readonly brief?: string
  /** The value of a file that means the same as omitting the word. */
  readonly usual?: string | number
  readonly isRequired?: true
  /** The field follows from other words, and no file has it. */
  readonly isDerived?: true
  /** The first record format with the field, which decides whether records always have it; null: they never do. */
  readonly format: number | null
  /** For entities: a change restarts the machine. */
  readonly restarts?: true
  /** For entities: `defaults:` can have it. */
  readonly hasDefault?: true
  /** For entities: the only kind that can have it. */
  readonly only?: 'host' | 'router'
  /** For entities: the only driver that can have it. */
  readonly driver?: 'qemu'
}

export type WordTable = Readonly<Record<string, Word>>

/** One declaration for each field of T. */
export type Words<T> = { readonly [Field in keyof T]-?: Word<TypeOf<Exclude<T[Field], undefined>>> }

/** The words of T as a file has them. */
export type Written<T> = { readonly [Field in keyof T]?: unknown }

type WordList<T> = readonly (Word & { readonly field: keyof T & string; readonly key: string })[]

/** Each entity of a record needs the same lists. */
const wordLists = new WeakMap<object, unknown>()

/** Returns the declarations with their fields and their keys in a file. */
export function wordList<T>(words: Words<T>): WordList<T> {
  if (!wordLists.has(words))
    wordLists.set(
      words,
      Object.entries(words as WordTable).map(([field, word]) => ({ key: field, ...word, field }))
    )
  return wordLists.get(words) as WordList<T>
}

/** Returns the object with a value for each word. Undefined values are omitted. */
export function collectWords<T>(
  words: Words<T>,
  valueOf: (word: ReturnType<typeof wordList<T>>[number]) => unknown
): T {
  const entries = wordList(words).map((word) => [word.field, valueOf(word)] as const)
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined)) as T
}

/** Returns the value of a `named` word with other items. */
export function mapNamed(value: unknown, change: (item: unknown, name: string) => unknown): object {
  return Object.fromEntries(Object.entries(value as object).map(([name, item]) => [name, change(item, name)]))
}

/** Returns the fields of an object that are words. */
export function pickWords<T>(words: Words<T>, from: NoInfer<T>): T {
  return collectWords(words, ({ field }) => from[field])
}

/** Returns the words of an object with the keys and values of a file. */
export function writeWords<T>(words: Words<T>, from: NoInfer<T>): Record<string, unknown> {
  return Object.fromEntries(
    wordList(words).flatMap(({ field, key, type, isDerived }) => {
      const value = from[field]
      if (value === undefined || isDerived === true) return []
      return [[key, type.kind === 'seconds' ? formatDuration(Number(value) * 1_000) : value]]
    })
  )
}
