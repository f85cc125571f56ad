/** Text of shell scripts and commands. Pure. */

/** Quotes a word for the shell. */
export function quote(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`
}

/** Returns a script that begins with an assignment for each variable. */
export function withVariables(script: string, variables: Readonly<Record<string, string | number>>): string {
  const assignments = Object.entries(variables).map(([name, value]) => `${name}=${quote(String(value))}`)
  return [...assignments, script].join('\n')
}

/** Matches a word of a command, with its quotes and escapes. */
export const wordPattern: RegExp = /(?:[^\s'"\\]|\\[^]|'[^']*'|"(?:[^"\\]|\\[^])*")+/g

/** Returns whether a command has a quote that is not closed, or ends with a backslash. */
export function isUnfinished(command: string, word: RegExp = wordPattern): boolean {
  return command.replaceAll(word, '').trim() !== ''
}

/** Splits a command into its words, without replacing variables and patterns. `escape` applies in double quotes. */
export function splitWords(command: string, escape: RegExp = /\\(["\\$`])/g): string[] {
  const part = /'([^']*)'|"((?:[^"\\]|\\[^])*)"|\\([^])/g
  return Array.from(command.matchAll(wordPattern), ([text]) =>
    text.replaceAll(
      part,
      (_, single?: string, double?: string, escaped?: string) =>
        single ?? double?.replaceAll(escape, '$1') ?? (escaped as string)
    )
  )
}

export interface SimpleCommand {
  /** The program and its arguments, without quotes. Variables stay as written, and a substitution becomes `$()`. */
  readonly words: readonly string[]
  /** The line of its program, counted from 1. */
  readonly line: number
  /** Operators of its redirections, such as `2>`. Those of a loop or of braces form a command without words. */
  readonly redirections: readonly string[]
  /** The operator after it, such as `&&` or a line break. */
  readonly end: string
  /** It is inside a condition, a loop, braces, parentheses or a substitution. */
  readonly isNested: boolean
}

/** Returns the simple commands of a script in the order of their ends. Accepts any text, in linear time. */
export function parseScript(script: string, entersHereDocuments = false): SimpleCommand[] {
  return new Lexer(script, entersHereDocuments).commands
}

/** Also joins continued lines. */
export function withoutComments(script: string): string {
  return new Lexer(script, false).code
}

const quotedToken = /\\[^]|\$\(|[^\\$"`]+|[^]/y
const plainToken =
  /\\[^]|'[^']*'?|\$\{[^}]*\}?|[$<>]\(|\( *\)|\d?(?:<<[<-]?|>>|[<>][&|]?)|&>>?|&&|\|[|&]|;[;&]|[\w./:=+-]+|[^]/y
/** Reserved words before a command, with their change of the depth. */
const reserved: ReadonlyMap<string, number> = new Map([
  ...['if', 'while', 'until', 'for', 'select', 'case', '{'].map((word) => [word, 1] as const),
  ...['then', 'elif', 'else', 'do', 'function', '!'].map((word) => [word, 0] as const),
  ...['fi', 'done', 'esac', '}'].map((word) => [word, -1] as const)
])

/** The unfinished command of a script, or of a part in parentheses or backquotes. */
class Scope {
  closer = ''
  /** `data`: arithmetic or an array. `head`: the words after `for` or `function`. `pattern`: one of `case`. */
  mode: 'command' | 'data' | 'head' | 'pattern' = 'command'
  words: string[] = []
  word: string | null = null
  line = 0
  isQuoted = false
  redirections: string[] = []
  awaitsTarget = false
}

class Lexer {
  readonly commands: SimpleCommand[] = []
  code = ''
  readonly #text: string
  readonly #entersHereDocuments: boolean
  readonly #outer: Scope[] = []
  /** End markers of the here-documents that begin on the next line. */
  readonly #markers: string[] = []
  #scope = new Scope()
  #at = 0
  #line = 1
  #depth = 0

  constructor(text: string, entersHereDocuments: boolean) {
    this.#text = `${text}\n`
    this.#entersHereDocuments = entersHereDocuments
    while (this.#at < this.#text.length) {
      const scope = this.#scope
      if (scope.word === null && this.#text[this.#at] === '#') this.#at = this.#text.indexOf('\n', this.#at)
      const token = this.#next(scope.isQuoted ? quotedToken : plainToken)
      if (token === '\\\n') continue
      if (token === '"') scope.isQuoted = !scope.isQuoted
      if (token === '$(' || (token === '`' && scope.closer !== '`')) this.#open(token)
      else if (token === '"') this.#append('')
      else if (scope.isQuoted) this.#append(token.replace(/^\\(?=["\\$`])/, ''))
      else this.#readPlain(token, scope)
    }
  }

  #next(pattern: RegExp): string {
    pattern.lastIndex = this.#at
    const token = pattern.exec(this.#text)?.[0] ?? ''
    this.#at += token.length
    if (token !== '\\\n') this.code += token
    this.#line += token.split('\n').length - 1
    return token
  }

  #readPlain(token: string, scope: Scope): void {
    if (/^[<>]?\($/.test(token) && scope.mode !== 'pattern') this.#open(token)
    else if (/^[ \t\r(]$/.test(token)) this.#endWord(scope)
    // `()` follows the name of a function.
    else if (token.startsWith('(')) Object.assign(scope, { words: [], word: null })
    else if (/^[\d&]?[<>]/.test(token)) {
      this.#endWord(scope)
      if (scope.words.length === 0) scope.line = this.#line
      scope.redirections.push(token)
      scope.awaitsTarget = true
    } else if (/^[\n;&|)`]/.test(token)) this.#endCommand(token, scope)
    else this.#append(token.startsWith("'") ? token.slice(1, -1) : token.replace(/^\\/, ''))
  }

  #append(text: string): void {
    const scope = this.#scope
    if (scope.word === null && scope.words.length === 0) scope.line = this.#line
    scope.word = (scope.word ?? '') + text
  }

  #open(token: string): void {
    const isInData = this.#scope.mode === 'data' || this.#text[this.#at - 2] === '='
    if (token === '(') this.#endWord(this.#scope)
    else this.#append('$()')
    this.#outer.push(this.#scope)
    this.#scope = new Scope()
    this.#scope.closer = token === '`' ? token : ')'
    if (this.#text[this.#at] === '(' || (token === '(' && isInData)) this.#scope.mode = 'data'
  }

  #endWord(scope: Scope): void {
    const { word, mode } = scope
    scope.word = null
    if (word === null || mode === 'data') return
    if (scope.awaitsTarget) {
      if (/^\d?<<-?$/.test(scope.redirections.at(-1) ?? '')) this.#markers.push(word)
      scope.awaitsTarget = false
    } else if (mode !== 'command' && word !== (mode === 'head' ? '{' : 'esac')) return
    else if (scope.words.length === 0 && reserved.has(word)) {
      this.#depth = Math.max(0, this.#depth + (reserved.get(word) as number))
      scope.mode = word === 'case' ? 'pattern' : /^(?:for|select|function)$/.test(word) ? 'head' : 'command'
    } else if (scope.words.length > 0 || !/^\w+\+?=/.test(word)) scope.words.push(word)
  }

  #endCommand(end: string, scope: Scope): void {
    this.#endWord(scope)
    const { words, line, redirections, mode } = scope
    const isNested = this.#depth + this.#outer.length > 0
    if (mode !== 'data' && words.length + redirections.length > 0)
      this.commands.push({ words, line, redirections, end, isNested })
    Object.assign(scope, { words: [], redirections: [], awaitsTarget: false })
    if (mode === 'head' || (mode === 'pattern' && end === ')')) scope.mode = 'command'
    else if (end === scope.closer) this.#scope = this.#outer.pop() as Scope
    else if (mode === 'command' && /^;./.test(end)) scope.mode = 'pattern'
    for (const marker of end === '\n' ? this.#markers.splice(0) : []) {
      const start = this.#at
      const linesBefore = this.#line - 1
      while (this.#at < this.#text.length) if (this.#next(/[^\n]*\n/y).trim() === marker) break
      for (const one of this.#entersHereDocuments ? parseScript(this.#text.slice(start, this.#at)) : [])
        this.commands.push({ ...one, line: linesBefore + one.line, isNested: true })
    }
  }
}
