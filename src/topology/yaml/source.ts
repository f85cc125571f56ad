/** Parses YAML and keeps the place of each value, for error messages. */
import {
  type Alias,
  CST,
  type Document,
  isAlias,
  isCollection,
  isMap,
  isNode,
  isPair,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  type Node,
  type Pair,
  type ScalarTag,
  visit,
  type YAMLMap
} from 'yaml'
import { ViolinError } from '#core/base/errors.ts'
import { isObject } from '#core/base/json.ts'
import { type EntryLimit, parseBounded } from './bounded-yaml.ts'
import { describeYamlError } from './yaml-errors.ts'

/** Maximum size of a topology file, bytes: a thousand entities need some 100 KiB. */
export const maxFileBytes: number = 1024 * 1024
/** Maximum number of keys and values in the text. The parser needs about a second for as many. */
const maxScalars = 100_000
/** Maximum number of values after expanding aliases, which nested aliases can grow exponentially. */
const maxValues = 250_000

/** Explicit tags of YAML's core schema, as in `!!int 2`. Their values stay text, like all others. */
const textTags = ['int', 'float', 'bool'].map((name): ScalarTag => ({
  tag: `tag:yaml.org,2002:${name}`,
  resolve: (text) => text
}))

const yamlOptions: Parameters<typeof parseBounded>[2] = {
  // Keeps scalars as typed, so that 0123 and 1.10 stay text unless the schema needs a number (scalars.ts).
  schema: 'failsafe',
  customTags: ['null', ...textTags],
  merge: true,
  // The library compares each key with all others. `#checkKeys` finds duplicates faster.
  uniqueKeys: false
}

export type Path = readonly (string | number)[]

/** Top-level keys whose entries are merged with those of included files. */
const mergedKeys = ['vars', 'defaults', 'lans', 'hosts', 'routers', 'jetways', 'checks'] as const

export type ErrorAt = (path: Path, problem: string, remedy: string) => ViolinError

export class Source {
  /** For a generated text: returns an error with its place in the user's file. */
  origin: ErrorAt | undefined
  readonly #file: string
  readonly #included: { readonly source: Source; readonly change: (value: unknown) => unknown }[] = []
  /** Places of parts that a short form stands for, by their path. */
  readonly #redirects = new Map<string, Path>()
  /** The pairs of maps by their keys: an import asks for the line of each node. */
  readonly #pairs = new Map<YAMLMap, ReadonlyMap<unknown, Pair>>()
  readonly #document: Document
  readonly #lines: LineCounter
  /** The document as plain data; undefined: it has changed, or was not converted yet. */
  #ownValue: unknown

  /** Parses YAML, which may have the further `tags`. Throws ViolinError `topology-invalid` with the place of the first mistake. */
  constructor(yaml: string, file: string, limit?: EntryLimit, tags: readonly string[] = []) {
    this.#file = file
    this.#lines = new LineCounter()
    if (yaml.length > maxFileBytes) {
      throw new ViolinError(
        'topology-invalid',
        `${file} is larger than ${maxFileBytes} bytes`,
        'make it smaller'
      )
    }
    // YAML also treats a single carriage return as a line end.
    const text = yaml.replaceAll(/\r\n?/g, '\n')
    if (hasTooManyScalars(text))
      throw new ViolinError(
        'topology-invalid',
        `${file} has more than ${maxScalars} keys and values`,
        'use `count:` and `defaults:`, or split it into several VIOLINs'
      )
    const parsed = parseBounded(text, this.#lines, yamlOptions, limit)
    if ('path' in parsed) {
      const { max, remedy } = limit as EntryLimit
      throw this.#refuseAt(parsed.offset, `\`${parsed.path}:\` exceeds the limit of ${max} entries`, remedy)
    }
    this.#document = parsed
    // YAML only warns about unknown tags and directives; here they are errors.
    const error =
      this.#document.errors[0] ??
      this.#document.warnings.find(({ pos }) => !tags.includes(text.slice(...pos)))
    // Text copied from web pages may contain no-break spaces, which YAML treats as letters.
    const noBreakSpace = text.indexOf('\u00a0')
    if (error !== undefined && noBreakSpace >= 0)
      throw this.#refuseAt(noBreakSpace, 'unexpected no-break space', 'replace it by a space')
    const fence = text.search(/^```/m)
    if (error !== undefined && fence >= 0)
      throw this.#refuseAt(fence, 'a code fence of Markdown', 'remove the lines with ```')
    if (error !== undefined) throw this.#refuseAt(error.pos[0], ...describeYamlError(error))
    this.#checkSize()
    this.#checkKeys()
  }

  /** Rejects keys that are not strings, which plain data cannot represent, and duplicate keys. */
  #checkKeys(): void {
    visit(this.#document, {
      Map: (_, { items }) => {
        const seen = new Set<unknown>()
        for (const { key } of items) {
          if (!isScalar(key)) continue
          if (seen.has(key.value))
            throw this.#refuseAt(
              locationOf(key),
              `duplicate key \`${String(key.value)}\``,
              'remove or rename one'
            )
          seen.add(key.value)
        }
      },
      Pair: (_, { key, value }) => {
        if (!isScalar(key) || key.value === null || key.value === '__proto__')
          throw this.#refuseAt(
            locationOf(key, locationOf(value)),
            'a key that is not a string',
            'use a name as the key'
          )
        if (isMerge(key) && this.#mergedMaps(value) === null)
          throw this.#refuseAt(locationOf(value), '`<<` merges only maps', 'write it as `<<: *base`')
      }
    })
  }

  /** Limits the size after expanding aliases, and rejects aliases that contain themselves. Binds all others. */
  #checkSize(): void {
    const anchored = new Map<string, Node>()
    const sizes = new Map<Node, number>()
    const sizeOf = (node: unknown): number => {
      if (isPair(node)) return sizeOf(node.key) + sizeOf(node.value)
      if (isAlias(node)) {
        if (!anchored.has(node.source))
          throw this.#refuseAt(
            locationOf(node),
            // The word can be a password.
            'a value begins with `*`, but no anchor of that name precedes it',
            'add the anchor, or put the value in quotes'
          )
        const target = anchored.get(node.source) as Node
        bindAlias(node, target)
        const size = sizes.get(target)
        if (size !== undefined) return size
        throw this.#refuseAt(
          locationOf(node),
          `*${node.source} is part of itself`,
          'replace the alias by its content'
        )
      }
      if (!isNode(node)) return 0
      if (node.anchor !== undefined) anchored.set(node.anchor, node)
      const size = isCollection(node) ? node.items.reduce((sum: number, item) => sum + sizeOf(item), 1) : 1
      sizes.set(node, size)
      if (size <= maxValues) return size
      throw this.#refuseAt(
        locationOf(node),
        `more than ${maxValues} values after expanding aliases`,
        'use fewer nested aliases'
      )
    }
    sizeOf(this.#document.contents)
  }

  /** Returns the content as plain data, merged with that of included files. Callers must not change it. */
  value(): unknown {
    this.#ownValue ??= this.#document.toJS({ maxAliasCount: -1 })
    return this.#included.reduceRight(
      (value, { source, change }) => mergeContents(change(source.value()), value),
      this.#ownValue
    )
  }

  /** Adds the content of another file, changed by `change`. This file and later ones have priority. */
  include(source: Source, change: (value: unknown) => unknown): void {
    this.#included.push({ source, change })
  }

  /** Replaces the text of each value, except for those below the top-level key `except`. */
  replaceValues(except: string, replace: (text: string) => string): void {
    for (const { source } of this.#included) source.replaceValues(except, replace)
    this.#ownValue = undefined
    visit(this.#document, {
      Pair: (_, { key }, path) =>
        // Path to a top-level pair: document, map.
        path.length === 2 && isScalar(key) && key.value === except ? visit.SKIP : undefined,
      Scalar: (position, scalar) => {
        if (position !== 'key' && typeof scalar.value === 'string') scalar.value = replace(scalar.value)
      }
    })
  }

  /** Returns the line of a key, or of the deepest part of its path that exists. */
  lineOf(path: Path): number {
    return Math.max(1, this.#lines.linePos(this.#offset(path, 'key')).line)
  }

  /** Returns whether a value is a scalar without quotes, which other readers of YAML can take for a number. */
  isUnquoted(path: Path): boolean {
    const node = this.#nodeAt(path)
    return isScalar(node) && node.type === 'PLAIN'
  }

  /** Returns the tag of a value, such as `!reset`; undefined: it has none. */
  tagOf(path: Path): string | undefined {
    const node = this.#nodeAt(path)
    return isNode(node) ? node.tag : undefined
  }

  #nodeAt(path: Path): unknown {
    return path.reduce((parent: unknown, step) => {
      if (isMap(parent)) return this.#resolve(this.#find(parent, String(step))?.value)
      return isSeq(parent) ? this.#resolve(parent.items[Number(step)]) : undefined
    }, this.#document.contents)
  }

  /** Returns an error with the place of a value or its key. */
  errorAt(path: Path, problem: string, remedy: string, at: 'key' | 'value' = 'value'): ViolinError {
    const written = this.#writtenPath(path)
    const source = this.#sourceOf(written) ?? this
    if (source === this && this.origin !== undefined) return this.origin(written, problem, remedy)
    return source.#refuseAt(source.#offset(written, at), problem, remedy)
  }

  /** Reports errors in the part `from`, which the file does not spell out, at `to`. */
  redirect(from: Path, to: Path): void {
    this.#redirects.set(JSON.stringify(from), to)
  }

  #writtenPath(path: Path): Path {
    for (let length = path.length; length > 0; length--) {
      const to = this.#redirects.get(JSON.stringify(path.slice(0, length)))
      if (to !== undefined) return [...to, ...path.slice(length)]
    }
    return path
  }

  /** Returns the file that defines the top-level entry of a path, such as `hosts.pc1`; this one has priority. */
  #sourceOf(path: Path): Source | undefined {
    let node: unknown = this.#document.contents
    const isOwn = path.slice(0, 2).every((step) => {
      const map = this.#resolve(node)
      const pair = isMap(map) ? this.#find(map, String(step)) : undefined
      node = pair?.value
      return pair !== undefined
    })
    if (isOwn) return this
    for (const { source } of this.#included.toReversed()) {
      const found = source.#sourceOf(path)
      if (found !== undefined) return found
    }
    return undefined
  }

  #refuseAt(offset: number, problem: string, remedy: string): ViolinError {
    const { line, col } = this.#lines.linePos(offset)
    return new ViolinError(
      'topology-invalid',
      `${this.#file}:${Math.max(1, line)}:${Math.max(1, col)}: ${problem}`,
      remedy
    )
  }

  /** Returns the offset of the deepest part of a path that exists, following aliases. */
  #offset(path: Path, at: 'key' | 'value'): number {
    let offset = locationOf(this.#document.contents)
    let node: unknown = this.#document.contents
    for (const [depth, step] of path.entries()) {
      const last = depth === path.length - 1
      const collection = this.#resolve(node)
      if (isMap(collection)) {
        const pair = this.#find(collection, String(step))
        if (pair === undefined) return offset
        offset = locationOf(
          last && at === 'key' ? pair.key : (pair.value ?? pair.key),
          locationOf(pair.key, offset)
        )
        node = pair.value
      } else {
        const item = isSeq(collection) ? collection.items[Number(step)] : undefined
        if (item === undefined) return offset
        offset = locationOf(item, offset)
        node = item
      }
    }
    return offset
  }

  #resolve(node: unknown): unknown {
    return isAlias(node) ? node.resolve(this.#document) : node
  }

  /** Returns the pair of a key from a map, or from a map merged into it. */
  #find(map: YAMLMap, name: string): Pair | undefined {
    const pairs = this.#pairs.getOrInsertComputed(
      map,
      () => new Map(map.items.map((pair) => [isScalar(pair.key) ? pair.key.value : null, pair]))
    )
    const ownPair = pairs.get(name)
    if (ownPair !== undefined) return ownPair
    const merged = map.items.flatMap(({ key, value }) =>
      isMerge(key) ? (this.#mergedMaps(value) ?? []) : []
    )
    for (const one of merged) {
      const pair = this.#find(one, name)
      if (pair !== undefined) return pair
    }
    return undefined
  }

  /** Returns the maps merged by `<<`; null: not maps. */
  #mergedMaps(value: unknown): YAMLMap[] | null {
    const source = this.#resolve(value)
    const maps = (isSeq(source) ? source.items : [source]).map((one) => this.#resolve(one))
    return maps.every((one) => isMap(one)) ? maps : null
  }
}

/** Gives an alias its anchor. The library would search the whole document for it, at each use. */
function bindAlias(alias: Alias, target: Node): void {
  const resolve = alias.resolve.bind(alias)
  alias.resolve = (document, context) =>
    context === undefined
      ? (target as ReturnType<Alias['resolve']>)
      : resolve(document, { ...context, aliasResolveCache: [target] })
}

/** The lexer's tokens for values without a scalar of their own. */
const otherValues: ReadonlySet<string> = new Set([
  'alias',
  'flow-map-start',
  'flow-seq-start',
  'seq-item-ind'
])

/** Counts with the lexer alone, which takes a quarter of the parser's time. Other values have the same limit. */
function hasTooManyScalars(text: string): boolean {
  // Each scalar needs a separator.
  if (text.length < 2 * maxScalars || text.replaceAll(/[\w ]+/g, '').length < maxScalars) return false
  let scalars = 0
  let others = 0
  for (const token of new Lexer().lex(text)) {
    const type = CST.tokenType(token) ?? ''
    if (type.endsWith('scalar') && ++scalars > maxScalars) return true
    if (otherValues.has(type) && ++others > maxScalars) return true
  }
  return false
}

/** Merges two files; the second has priority. */
function mergeContents(base: unknown, content: unknown): unknown {
  if (!isObject(base) || !isObject(content)) return content
  const merged = mergedKeys.flatMap((key) => {
    const first = base[key]
    const second = content[key]
    return isObject(first) && isObject(second) ? [[key, { ...first, ...second }] as const] : []
  })
  return { ...base, ...content, ...Object.fromEntries(merged) }
}

/** Returns whether a key is an unquoted `<<`. */
function isMerge(key: unknown): boolean {
  return isScalar(key) && typeof key.value === 'symbol'
}

function locationOf(node: unknown, otherwise = 0): number {
  return isNode(node) ? ((node as Node).range?.[0] ?? otherwise) : otherwise
}
