/** Reads files of variables such as .env, for Compose and containerlab. Pure. */

/** Longest text after its variables are replaced. Variables that name each other can grow exponentially. */
const maxExpandedLength = 65_536

/** The message says what is wrong. It never quotes a value, because values can be secrets. */
export class VariableError extends Error {
  readonly remedy: string
  /** In a file of variables, counted from 1. */
  line = 1

  constructor(message: string, remedy: string) {
    super(message)
    this.remedy = remedy
  }
}

/** The tools share the syntax of the file, but differ in how a value names other variables. */
export interface References {
  /** Replaces the variables in the value on a line. `earlier` has those of the lines before it. Throws VariableError. */
  replace(value: string, earlier: ReadonlyMap<string, string>, line: number): string
  /** The text that `replace` turns into a dollar sign. */
  readonly escapedDollar: string
  /** Returns the value for a line that has only a name; undefined: the line sets nothing. */
  inherit(name: string): string | undefined
}

const comment = /\s*(?:#.*\s*)*/y
const assignment = /(?:export[ \t]+)?([\w.[\]-]+)[ \t]*(?:([=:])[ \t]*|$)/my
const quotedValue = /"((?:[^"\\]|\\[^])*)"|'((?:[^'\\]|\\[^])*)'/y
const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', '"': '"', '\\': '\\' }

/** Returns the variables of a file. Throws VariableError. */
export function parseEnvFile(written: string, references: References): Map<string, string> {
  const text = written.replaceAll(/\r\n?/g, '\n')
  const variables = new Map<string, string>()
  let at = 0
  let line = 1
  const next = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at
    const match = pattern.exec(text)
    const consumed = match?.[0] ?? ''
    at += consumed.length
    line += consumed.split('\n').length - 1
    return match
  }
  const unescape = (escape: string, character: string): string =>
    character === '$' ? references.escapedDollar : (escapes[character] ?? escape)
  const readValue = (firstLine: number): string => {
    if (text[at] !== '"' && text[at] !== "'") {
      const [plain = ''] = (next(/.*/y)?.[0] ?? '').split(/\s#/, 1)
      return references.replace(plain.trimEnd(), variables, firstLine)
    }
    const [whole, double, single = ''] = next(quotedValue) ?? []
    if (whole === undefined) throw new VariableError('a quote is not closed', 'close it')
    if (double === undefined) return single.replaceAll("\\'", "'")
    return references.replace(double.replaceAll(/\\([^])/g, unescape), variables, firstLine)
  }
  for (next(comment); at < text.length; next(comment)) {
    const firstLine = line
    try {
      const [, name, separator] = next(assignment) ?? []
      if (name === undefined) throw new VariableError('this line sets no variable', 'write it as NAME=value')
      const value = separator === undefined ? references.inherit(name) : readValue(firstLine)
      if (value !== undefined) variables.set(name, value)
    } catch (error: unknown) {
      if (error instanceof VariableError) error.line = firstLine
      throw error
    }
  }
  return variables
}

/** Throws VariableError if a value has grown too long. */
export function checkExpandedLength(length: number): void {
  if (length > maxExpandedLength)
    throw new VariableError(`a value has over ${maxExpandedLength} characters`, 'put it into a file')
}
