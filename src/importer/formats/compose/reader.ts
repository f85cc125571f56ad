/** Reads the values of a Compose project by their paths, and collects all its problems. */
import { posix } from 'node:path'
import { errorData, reasonOf, ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { redactSecrets, secretsAmong } from '#core/base/secrets.ts'
import { closestKeyword } from '#core/base/suggest.ts'
import { decodeText, latin1Text } from '#core/base/text-file.ts'
import type { Path } from '#topology/yaml/source.ts'
import type { Note } from '../../foreign.ts'
import { parseEnvFile, VariableError } from '../env-file.ts'
import { loadProject, type MainFile, type Surroundings } from './files.ts'
import { entriesOf, isList, type Part, partAt, type ProjectFile } from './merge.ts'
import { composeReferences, interpolate, type LookUp } from './variables.ts'

/** What a key means that has no counterpart in a topology. Null: it does not change the result. */
export type Unsupported =
  | null
  | { readonly note: string }
  | { readonly problem: string; readonly remedy: string }

/** A name with its value; null: it has none. */
export type Pair = readonly [name: string, value: string | null, path: Path]

/** A path in the merged project, or a part of one of its files. */
export type Place = Path | Part

export const maxProblems = 100
const maxTextLength = 300

export class ComposeReader {
  readonly surroundings: Surroundings
  /** The variables that it has taken from the user's environment. */
  readonly inherited: Set<string> = new Set()
  /** Its name in messages. */
  readonly file: string
  readonly #refused = new Set<string>()
  readonly #problems = new Map<string, { readonly line: number; readonly error: ViolinError }>()
  readonly #notes = new Map<string, Note>()
  /** Variables that Compose sets itself. */
  readonly #own = new Map<string, string>()
  /** The variables of `.env` that it has used. */
  readonly #secrets = new Map<string, string>()

  readonly #project: Part

  /** Throws ViolinError for a mistake in the YAML of a further file. */
  constructor(main: MainFile, surroundings: Surroundings) {
    this.file = main.file
    this.surroundings = surroundings
    this.#project = loadProject(this, main)
  }

  get problems(): ViolinError[] {
    const all = [...this.#problems.values()].toSorted((a, b) => a.line - b.line)
    return all.map(({ error }) => error)
  }

  /** Whether it has used a variable of the user's environment, or of `.env`. */
  get hasSecrets(): boolean {
    return this.inherited.size + this.#secrets.size > 0
  }

  get notes(): Note[] {
    return [...this.#notes.values()].toSorted((a, b) => a.line - b.line)
  }

  refuse(place: Place, problem: string, remedy: string): void {
    const { file, path } = this.#originOf(place)
    this.#addProblem(
      file.source.lineOf(path),
      this.errorAt(place, this.#shown(problem), this.#redacted(remedy))
    )
    if (!('file' in place)) this.#refused.add(JSON.stringify(place))
  }

  errorAt(place: Place, problem: string, remedy: string): ViolinError {
    const { file, path } = this.#originOf(place)
    return file.source.errorAt(path, problem, remedy, 'key')
  }

  /** Returns whether a value has no quotes, so that other readers of YAML can take it for a number. */
  isUnquoted(place: Path): boolean {
    const { file, path } = this.#originOf(place)
    return path.at(-1) === place.at(-1) && file.source.isUnquoted(path)
  }

  /** Returns the deepest part of a path that exists. */
  #originOf(place: Place): Part {
    if ('file' in place) return place
    return partAt(this.#project, place) ?? this.#originOf(place.slice(0, -1))
  }

  isRefused(path: Path): boolean {
    return this.#refused.has(JSON.stringify(path))
  }

  #addProblem(line: number, error: ViolinError): void {
    if (this.#problems.size < maxProblems) this.#problems.set(error.message, { line, error })
  }

  /** Adds a note, unless an earlier place has the same one. */
  note(place: Place, text: string): void {
    if (this.#notes.has(text) || this.#notes.size >= maxProblems) return
    const { file, path } = this.#originOf(place)
    this.#notes.set(text, { file: file.name, line: file.source.lineOf(path), text: this.#shown(text) })
  }

  #shown(text: string): string {
    return printable(this.#redacted(text), maxTextLength)
  }

  #redacted(text: string): string {
    return redactSecrets(text, secretsAmong(this.#secrets))
  }

  setVariable(name: string, value: string): void {
    this.#own.set(name, value)
  }

  /** Returns the value of a variable in a file, by default the first one; undefined: it is not set. */
  variable(name: string, file: ProjectFile = this.#project.file): string | undefined {
    const { variables, environment } = this.surroundings
    const given = this.#own.get(name) ?? variables.get(name)
    if (given !== undefined) return given
    const value = Object.hasOwn(environment, name) ? environment[name] : undefined
    if (value !== undefined) this.inherited.add(name)
    const stored = value === undefined ? file.variables.get(name) : undefined
    if (stored !== undefined) this.#secrets.set(name, stored)
    return value ?? stored
  }

  /** As {@link variable}, for the file that has a path. */
  variableAt(name: string, place: Place): string | undefined {
    return this.variable(name, this.#originOf(place).file)
  }

  #lookUp(place: Place): LookUp {
    return (name, hasDefault) => {
      const value = this.variableAt(name, place)
      if (value === undefined && !hasDefault)
        this.note(place, `the variable ${name} is not set, and so empty`)
      return value
    }
  }

  /** Returns the variables of a file that the key at `place` names. Its values can name those of `earlier`. */
  readVariables(
    file: string,
    place: Place,
    earlier: ReadonlyMap<string, string>,
    isRaw = false
  ): Map<string, string> {
    this.surroundings.kindOf(file)
    const text = this.readText(file, place, (data) => decodeText(withoutComments(data), posix.basename(file)))
    const name = posix.relative(this.surroundings.folder, file)
    const references = composeReferences(
      (variable) => this.variableAt(variable, place) ?? earlier.get(variable),
      (line) => this.note(place, `a variable after \`$\` in ${name}:${line} is not set, and so empty`)
    )
    try {
      if (!isRaw) return parseEnvFile(text, references)
      return new Map(
        Array.from(text.matchAll(/^([^#=\s]+)=(.*)$/gm), ([, key = '', value = '']) => [key, value])
      )
    } catch (error: unknown) {
      if (!(error instanceof VariableError)) throw error
      const message = printable(`${name}:${error.line}: ${error.message}`, maxTextLength)
      this.#addProblem(0, new ViolinError('topology-invalid', message, error.remedy))
      return new Map()
    }
  }

  /** Returns the text of a file that the key at `place` names; empty: it cannot be read. */
  readText(file: string, place: Place, decode: (data: Uint8Array) => string): string {
    try {
      return decode(this.surroundings.readFile(file))
    } catch (error: unknown) {
      const name = posix.relative(this.surroundings.folder, file)
      const remedy = error instanceof ViolinError ? errorData(error).remedy : 'create or correct the file'
      this.refuse(place, `${name} cannot be read: ${reasonOf(error)}`, remedy)
      return ''
    }
  }

  /** Returns the absolute path for one that the project has at `place`. */
  resolve(local: string, place: Place): string {
    return posix.resolve(
      this.#originOf(place).file.folder,
      local.replace(/^~(?=\/|$)/, () => this.surroundings.environment['HOME'] ?? '/')
    )
  }

  /** Returns whether a key has a value other than null. */
  has(path: Path): boolean {
    return this.#valueAt(path) !== null
  }

  isMap(path: Path): boolean {
    return this.#valueAt(path) instanceof Map
  }

  isList(path: Path): boolean {
    return isList(this.#valueAt(path))
  }

  #valueAt(place: Place): Part['value'] {
    return ('file' in place ? place : partAt(this.#project, place))?.value ?? null
  }

  /** Returns a single value with its variables replaced; undefined: there is none. */
  text(place: Place): string | undefined {
    const value = this.#valueAt(place)
    try {
      if (typeof value === 'string') return interpolate(value, this.#lookUp(place))
      const name = nameOf('file' in place ? place.path : place)
      if (value !== null)
        this.refuse(place, `${name} takes a single value`, 'correct it, or put it in quotes')
    } catch (error: unknown) {
      if (!(error instanceof VariableError)) throw error
      this.refuse(place, error.message, error.remedy)
    }
    return undefined
  }

  flag(path: Path): boolean | undefined {
    const text = this.text(path)
    if (text === undefined) return undefined
    if (!/^(?:true|false|yes|no|on|off|y|n)$/i.test(text))
      this.refuse(path, `${nameOf(path)} is neither true nor false`, 'write one of these')
    return /^(?:true|yes|on|y)$/i.test(text)
  }

  /** Returns the keys of a map. */
  keys(path: Path): string[] {
    if (this.isMap(path))
      return [...entriesOf(partAt(this.#project, path))].flatMap(([key, { tag }]) =>
        tag === '!reset' ? [] : key
      )
    if (this.has(path))
      this.refuse(path, `${nameOf(path)} needs keys with values`, 'write each as `key: value` below it')
    return []
  }

  /** Returns the paths of the items of a list. A single value counts as a list of one. */
  items(path: Path): Path[] {
    const value = this.#valueAt(path)
    if (isList(value)) return value.map((_, index) => [...path, index])
    if (!this.isMap(path)) return this.has(path) ? [path] : []
    this.refuse(path, `${nameOf(path)} is not a list`, 'begin each item with `- `')
    return []
  }

  texts(path: Path): string[] {
    return this.items(path).flatMap((item) => this.text(item) ?? [])
  }

  /** Reads a map, or a list of `NAME=VALUE`. */
  pairs(path: Path, separator: RegExp = /=/): Pair[] {
    if (this.isMap(path))
      return this.keys(path).map((key) => [key, this.text([...path, key]) ?? null, [...path, key]])
    return this.items(path).flatMap((item): Pair[] => {
      const text = this.text(item)
      if (text === undefined) return []
      const at = text.search(separator)
      return [at < 0 ? [text, null, item] : [text.slice(0, at), text.slice(at + 1), item]]
    })
  }

  /** Returns a whole part with its variables replaced. */
  tree(path: Path): unknown {
    if (this.isList(path)) return this.items(path).map((item) => this.tree(item))
    if (!this.isMap(path)) return this.text(path) ?? null
    return Object.fromEntries(this.keys(path).map((key) => [key, this.tree([...path, key])]))
  }

  /** Reports each key of a map that the caller does not read. */
  checkKeys(path: Path, read: readonly string[], others: Readonly<Record<string, Unsupported>> = {}): void {
    for (const key of this.keys(path)) {
      const at = [...path, key]
      if (read.includes(key) || key.startsWith('x-')) continue
      if (!Object.hasOwn(others, key)) {
        const similar = closestKeyword(key, [...read, ...Object.keys(others)])
        this.refuse(
          at,
          `unknown key \`${key}\``,
          similar === null ? 'remove it' : `did you mean \`${similar}\`?`
        )
        continue
      }
      const meaning = others[key] ?? null
      if (meaning === null || this.#isOff(at)) continue
      if ('note' in meaning) this.note(at, `\`${key}:\` is ignored: ${meaning.note}`)
      else this.refuse(at, `\`${key}:\` ${meaning.problem}`, meaning.remedy)
    }
  }

  #isOff(path: Path): boolean {
    const value = this.#valueAt(path)
    if (typeof value === 'string') return /^(?:false|)$/i.test(this.text(path) ?? '')
    return value === null || (isList(value) ? value.length : value.size) === 0
  }
}

function nameOf(path: Path): string {
  const key = path.findLast((step) => typeof step === 'string')
  return typeof path.at(-1) === 'number' ? `an item of \`${key}:\`` : `\`${key}:\``
}

/** Empties the lines of comments that are not UTF-8, because Compose accepts any encoding there. */
function withoutComments(data: Uint8Array): Uint8Array {
  if (data.includes(0)) return data
  const text = latin1Text(data).replaceAll(/^[ \t]*#.*[\x80-\xff].*$/gm, (line) => {
    const bytes = Uint8Array.from(line, (letter) => letter.charCodeAt(0))
    return new TextDecoder().decode(bytes).includes('\uFFFD') ? '' : line
  })
  return Uint8Array.from(text, (letter) => letter.charCodeAt(0))
}
