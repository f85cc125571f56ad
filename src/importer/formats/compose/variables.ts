/** Replaces variables as Compose does, and reads its files of variables. Pure. */

/** Longest text after its variables are replaced. Variables that name each other can grow exponentially. */
const maxExpandedLength = 65_536

/** Returns the value of a variable; undefined: it is not set. `hasDefault`: the text says what to do then. */
export type LookUp = (name: string, hasDefault: boolean) => string | undefined

/** The message says what is wrong. */
export class VariableError extends Error {
  readonly remedy: string
  /** In a file of variables, counted from 1. */
  line = 1

  constructor(message: string, remedy: string) {
    super(message)
    this.remedy = remedy
  }
}

/** Replaces `$NAME` and `${NAME}` with the operators `-`, `+` and `?`, and `$$` by `$`. Throws VariableError. */
export function interpolate(text: string, lookUp: LookUp): string {
  let result = ''
  let at = 0
  for (let dollar = text.indexOf('$'); dollar >= 0; dollar = text.indexOf('$', at)) {
    result += text.slice(at, dollar)
    at = dollar + 1
    const name = /^[A-Za-z_]\w*/.exec(text.slice(at, at + 256))?.[0]
    if (text[at] === '{') {
      const end = closingBrace(text, at)
      result += braced(text.slice(at + 1, end), lookUp)
      at = end + 1
    } else if (name !== undefined) {
      result += lookUp(name, false) ?? ''
      at += name.length
    } else {
      result += '$'
      if (text[at] === '$') at++
    }
    if (result.length > maxExpandedLength)
      throw new VariableError(`a value has over ${maxExpandedLength} characters`, 'put it into a file')
  }
  return result + text.slice(at)
}

/** Deeper references are refused, because each level reads the text again. */
const maxDepth = 32

function closingBrace(text: string, opening: number): number {
  let depth = 0
  for (let at = opening; at < text.length && depth <= maxDepth; at++) {
    if (text[at] === '{') depth++
    if (text[at] === '}' && --depth === 0) return at
  }
  throw new VariableError('`${` has no closing `}`', 'close it, or write `$$` for a dollar sign')
}

function braced(inside: string, lookUp: LookUp): string {
  const [, name, colon, operator, other = ''] = /^([A-Za-z_]\w*)(?:(:?)([-+?])([^]*))?$/.exec(inside) ?? []
  if (name === undefined)
    throw new VariableError(
      'a `${…}` is not a variable of Compose',
      'write `${NAME:-default}`, or `$$` to leave it to the shell'
    )
  const value = lookUp(name, operator !== undefined)
  const isSet = value !== undefined && !(colon === ':' && value === '')
  if (operator === '+') return isSet ? interpolate(other, lookUp) : ''
  if (isSet || operator === undefined) return value ?? ''
  if (operator === '-') return interpolate(other, lookUp)
  throw new VariableError(
    `the variable ${name} is required${other === '' ? '' : `: ${other}`}`,
    'set it in .env or in your environment'
  )
}

const comment = /\s*(?:#.*\s*)*/y
const assignment = /(?:export[ \t]+)?([\w.[\]-]+)[ \t]*(?:([=:])[ \t]*|$)/my
const quotedValue = /"((?:[^"\\]|\\[^])*)"|'((?:[^'\\]|\\[^])*)'/y
const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', $: '$$', '"': '"', '\\': '\\' }

/** Returns the variables of a file such as .env. `lookUp` has priority over its earlier lines. Throws VariableError. */
export function parseVariables(written: string, lookUp: LookUp): Map<string, string> {
  const text = written.replaceAll(/\r\n?/g, '\n')
  const variables = new Map<string, string>()
  const known: LookUp = (name, hasDefault) =>
    lookUp(name, hasDefault || variables.has(name)) ?? variables.get(name)
  let at = 0
  const next = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at
    const match = pattern.exec(text)
    at += match?.[0].length ?? 0
    return match
  }
  const readValue = (): string => {
    if (text[at] !== '"' && text[at] !== "'")
      return interpolate((next(/.*/y)?.[0] ?? '').split(' #', 1)[0]?.trimEnd() ?? '', known)
    const [whole, double, single = ''] = next(quotedValue) ?? []
    if (whole === undefined) throw new VariableError('a quote is not closed', 'close it')
    if (double === undefined) return single.replaceAll("\\'", "'")
    const plain = double.replaceAll(/\\([^])/g, (all, character: string) => escapes[character] ?? all)
    return interpolate(plain, known)
  }
  for (next(comment); at < text.length; next(comment)) {
    const start = at
    try {
      const [, name, separator] = next(assignment) ?? []
      if (name === undefined) throw new VariableError('this line sets no variable', 'write it as NAME=value')
      const value = separator === undefined ? lookUp(name, true) : readValue()
      if (value !== undefined) variables.set(name, value)
    } catch (error: unknown) {
      if (error instanceof VariableError) error.line = text.slice(0, start).split('\n').length
      throw error
    }
  }
  return variables
}
