/** Changes one entry of a YAML text, and leaves all other lines as they are. */
import {
  type Document,
  isMap,
  isNode,
  isScalar,
  isSeq,
  isPair,
  type Node,
  type Pair,
  parseDocument,
  type YAMLMap
} from 'yaml'
import type { Path } from '../yaml/source.ts'

/** The lines of an entry of a block map. */
interface Lines {
  readonly start: number
  readonly end: number
  readonly indent: string
}

export function documentOf(text: string): Document {
  return parseDocument(text, { schema: 'failsafe', customTags: ['null'] })
}

/** Adds `name: value` at the end of a section, which need not exist. `value` is YAML of one line. */
export function withEntry(text: string, section: string, name: string, value: string): string {
  const whole = text.endsWith('\n') ? text : `${text}\n`
  const root = documentOf(whole).contents as YAMLMap
  const entries = root.get(section, true)
  const insert = ({ end }: Lines, lines: string): string => whole.slice(0, end) + lines + whole.slice(end)
  if (isMap(entries) && entries.flow !== true) {
    const last = linesOf(whole, entries.items.at(-1) as Pair)
    return insert(last, `${last.indent}${name}: ${value}\n`)
  }
  if (entries === undefined && root.flow !== true) {
    const last = linesOf(whole, root.items.at(-1) as Pair)
    return insert(last, `${last.indent}${section}:\n${last.indent}  ${name}: ${value}\n`)
  }
  return rewrite(whole, [section], (document, path) => {
    const map = document.getIn(path, true)
    // `{}` becomes a block, so that each entry has a line.
    if (isMap(map) && map.items.length === 0) map.flow = false
    document.setIn([...path, name], documentOf(value).contents)
  })
}

/**
 * Formats anew the fewest lines that contain the value at `path`, after `change` has changed them. `change` gets a
 * document of these lines, and the path in it.
 */
export function rewrite(
  text: string,
  path: readonly string[],
  change: (document: Document, path: readonly string[]) => void
): string {
  let node: unknown = documentOf(text).contents
  let lines: Lines = { start: 0, end: text.length, indent: '' }
  let inner = path
  for (const [depth, key] of path.entries()) {
    const pairs: readonly Pair[] = isMap(node) && node.flow !== true ? node.items : []
    const pair = pairs.find((one) => isScalar(one.key) && one.key.value === key)
    if (pair === undefined) break
    lines = linesOf(text, pair)
    inner = path.slice(depth)
    node = pair.value
  }
  const { start, end, indent } = lines
  const document = documentOf(text.slice(start, end))
  change(document, inner)
  const changed = document.toString({ lineWidth: 0, verifyAliasOrder: false })
  return text.slice(0, start) + changed.replaceAll(/^(?=.)/gm, indent) + text.slice(end)
}

/** Returns where an entry of a map or an item of a list begins and ends, without comments after it. */
export function rangeOf(text: string, item: unknown): readonly [start: number, end: number] {
  if (isPair(item)) {
    const [start, keyEnd] = rangeOf(text, item.key)
    const [valueStart, end] = rangeOf(text, item.value)
    return [start, end > valueStart ? end : keyEnd + (text[keyEnd] === ':' ? 1 : 0)]
  }
  const [start = 0, end = 0] = (isNode(item) && item.range) || []
  const isBlock = (isMap(item) || isSeq(item)) && item.flow !== true
  return [
    start,
    isBlock ? rangeOf(text, item.items.at(-1))[1] : start + text.slice(start, end).trimEnd().length
  ]
}

/** Returns the entry or the item at a path; undefined: the text does not spell it out. */
export function itemAt(document: Document, path: Path): unknown {
  const parent = document.getIn(path.slice(0, -1), true)
  if (isSeq(parent)) return parent.items[Number(path.at(-1))]
  return isMap(parent)
    ? parent.items.find(({ key }) => isScalar(key) && key.value === path.at(-1))
    : undefined
}

export function replaced(text: string, [start, end]: readonly [number, number], by: string): string {
  return text.slice(0, start) + by + text.slice(end)
}

/** Puts several entries or items in the place of one. `copy` makes their texts from its text. */
export function withCopies(text: string, path: Path, copy: (written: string) => readonly string[]): string {
  const document = documentOf(text)
  const range = rangeOf(text, itemAt(document, path))
  const { flow } = document.getIn(path.slice(0, -1), true) as YAMLMap
  const separator = flow === true ? ', ' : text.slice(text.lastIndexOf('\n', range[0]), range[0])
  return replaced(text, range, copy(text.slice(...range)).join(separator))
}

/** Removes an entry or an item, if the text has it, with the comments in its own lines. A list goes with its last item. */
export function without(text: string, path: Path): string {
  const document = documentOf(text)
  const item = itemAt(document, path)
  if (item === undefined) return text
  const above = path.slice(0, -1)
  const parent = document.getIn(above, true) as YAMLMap
  const [start, end] = rangeOf(text, item)
  const isOnly = parent.items.length === 1
  if (isOnly && !isPair(item)) return without(text, above)
  if (parent.flow === true) {
    if (isOnly) return replaced(text, rangeOf(text, parent), '{}')
    const [comma] = /^\s*,\s*/.exec(text.slice(end)) ?? []
    if (comma !== undefined) return replaced(text, [start, end + comma.length], '')
    return text.slice(0, start).replace(/, *$/, '') + text.slice(end)
  }
  const first = text.lastIndexOf('\n', isPair(item) ? start : text.lastIndexOf('-', start - 1)) + 1
  const rest = replaced(text, [first, text.indexOf('\n', end) + 1 || text.length], '')
  if (!isOnly) return rest
  // A block cannot be empty.
  const colon = text.indexOf(':', rangeOf(text, (itemAt(document, above) as Pair).key)[1])
  return replaced(rest, [colon, colon + 1], ': {}')
}

function linesOf(text: string, { key, value }: Pair): Lines {
  const [keyStart = 0, keyEnd = 0] = (key as Node).range ?? []
  const start = text.lastIndexOf('\n', keyStart) + 1
  const valueEnd = Math.max(keyEnd, isNode(value) ? (value.range?.[1] ?? 0) : 0)
  const lineEnd = text.indexOf('\n', text.slice(0, valueEnd).trimEnd().length)
  return { start, end: lineEnd === -1 ? text.length : lineEnd + 1, indent: ' '.repeat(keyStart - start) }
}
