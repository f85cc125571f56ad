/** Parses YAML like the library's `parseDocument`, but stops at a map with too many entries. */
import { Composer, CST, type Document, Lexer, type LineCounter, Parser, YAMLParseError } from 'yaml'

/** Limit for the entries of each of some maps. */
export interface EntryLimit {
  /** The keys that lead to each map, such as `topology.nodes`. */
  readonly paths: readonly string[]
  readonly max: number
  readonly remedy: string
}

/** Items of the parser that are no entries: a `<<`, and the start of the next one. The caller checks the exact number. */
const otherItems = 2

/** Returns the document of a text, or the map that exceeds the limit. */
export function parseBounded(
  text: string,
  lines: LineCounter,
  options: ConstructorParameters<typeof Composer>[0],
  limit: EntryLimit | undefined
): Document | { readonly path: string; readonly offset: number } {
  const parser = new Parser(lines.addNewLine)
  const tokens: CST.Token[] = []
  const checked = new Set<CST.Token>()
  lines.addNewLine(0)
  for (const lexeme of new Lexer().lex(text)) {
    for (const token of parser.next(lexeme)) tokens.push(token)
    const open = parser.stack.at(-1)
    if (
      limit === undefined ||
      !CST.isCollection(open) ||
      open.items.length <= limit.max + otherItems ||
      checked.has(open)
    )
      continue
    checked.add(open)
    const path = parser.stack.slice(1, -1).map(lastKeyOf).join('.')
    if (limit.paths.includes(path)) return { path, offset: open.offset }
  }
  const [first, second] = new Composer(options).compose([...tokens, ...parser.end()], true, text.length)
  const document = first as Document
  if (second !== undefined)
    document.errors.push(
      new YAMLParseError([second.range[0], second.range[1]], 'MULTIPLE_DOCS', 'several documents')
    )
  return document
}

function lastKeyOf(token: CST.Token): string {
  const key = CST.isCollection(token) ? token.items.at(-1)?.key : undefined
  return CST.isScalar(key) ? key.source.replaceAll(/["']/g, '') : ''
}
