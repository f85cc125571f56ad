/** Replaces variables as Compose does. Pure. */
import { checkExpandedLength, type References, VariableError } from '../env-file.ts'

/** Returns the value of a variable; undefined: it is not set. `hasDefault`: the text says what to do then. */
export type LookUp = (name: string, hasDefault: boolean) => string | undefined

/** An error whose message quotes the text. A value of an env file gets `withoutQuote` instead. */
class QuotingError extends VariableError {
  readonly withoutQuote: string

  constructor(message: string, withoutQuote: string, remedy: string) {
    super(message, remedy)
    this.withoutQuote = withoutQuote
  }
}

/**
 * Returns the rules for the values of an env file. `variable` has priority over the file's earlier lines. `onUnset` gets the
 * line of a value that names an unset variable, but not that name: it can be the end of a password.
 */
export function composeReferences(
  variable: (name: string) => string | undefined,
  onUnset: (line: number) => void
): References {
  return {
    escapedDollar: '$$',
    inherit: variable,
    replace(text, earlier, line) {
      try {
        return interpolate(text, (name, hasDefault) => {
          const value = variable(name) ?? earlier.get(name)
          if (value === undefined && !hasDefault) onUnset(line)
          return value
        })
      } catch (error: unknown) {
        throw error instanceof QuotingError ? new VariableError(error.withoutQuote, error.remedy) : error
      }
    }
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
    checkExpandedLength(result.length)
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
  throw new QuotingError(
    `the variable ${name} is required${other === '' ? '' : `: ${other}`}`,
    'this value requires a variable that is not set',
    'set it in .env or in your environment'
  )
}
