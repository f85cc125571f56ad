/** Changes one entry of a YAML text, and leaves all other lines as they are. */
import {
  type Document,
  isMap,
  isNode,
  isScalar,
  type Node,
  type Pair,
  parseDocument,
  type YAMLMap
} from 'yaml'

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

function linesOf(text: string, { key, value }: Pair): Lines {
  const [keyStart = 0, keyEnd = 0] = (key as Node).range ?? []
  const start = text.lastIndexOf('\n', keyStart) + 1
  const valueEnd = Math.max(keyEnd, isNode(value) ? (value.range?.[1] ?? 0) : 0)
  const lineEnd = text.indexOf('\n', text.slice(0, valueEnd).trimEnd().length)
  return { start, end: lineEnd === -1 ? text.length : lineEnd + 1, indent: ' '.repeat(keyStart - start) }
}
