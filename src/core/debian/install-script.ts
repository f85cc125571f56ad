/** Reads the commands of a package's installation script, without running the script. Pure. */

/** The values of each variable. The variable of a loop has several. */
type Variables = ReadonlyMap<string, readonly string[]>

const reference = /\$\{(\w+)\}|\$(\w+)/g
/** Limits the combinations of the variables in one line. */
const maxExpansions = 1_000

/**
 * Returns the arguments of each call of the programs that match `names`, a regular expression. It follows `for` loops and
 * assignments without commands, and ignores conditions and quotes. Unknown variables stay in the words.
 */
export function callsIn(script: string, names: string): string[][] {
  const variables = new Map<string, readonly string[]>([['DPKG_ROOT', ['']]])
  const call = new RegExp(String.raw`(?:^|[\s/(])(?:${names})\s([^&|<>#]*)`, 'g')
  const calls: string[][] = []
  for (const text of script
    .replaceAll('\\\n', ' ')
    .replaceAll(/^\s*#.*/gm, '')
    .split(/[\n;]/)) {
    const line = text.replaceAll(/["']|\s#.*|\b\d(?=>)/g, '').trim()
    const [, variable, value = ''] = /^(\w+)=(.*)/.exec(line) ?? []
    const [, loopVariable, list = ''] = /^for (\w+) in (.*)/.exec(line) ?? []
    const found = /^(?:echo|printf)\s/.test(line) ? [] : [...line.matchAll(call)]
    if (found.length > 0)
      calls.push(...found.flatMap(([, rest = '']) => expand(rest, variables).map(wordsOf)))
    else if (variable !== undefined && !/`|\$\(/.test(value))
      variables.set(variable, expand(value, variables))
    else if (loopVariable !== undefined) variables.set(loopVariable, expand(list, variables).flatMap(wordsOf))
  }
  return calls
}

/** Returns whether a word is an absolute path without variables, patterns and `..`. */
export function isPlainPath(word: string): boolean {
  return /^(?:\/\w[\w.+-]*)+\/?$/.test(word)
}

/** Returns the text once for each combination of the values of its known variables. */
function expand(text: string, variables: Variables): string[] {
  let texts = [text]
  for (const [, braced, name = braced ?? ''] of text.matchAll(reference)) {
    const values = variables.get(name) ?? []
    const pattern = new RegExp(`\\$\\{${name}\\}|\\$${name}\\b`, 'g')
    if (values.length === 0) continue
    const expanded = texts.flatMap((one) => values.map((value) => one.replaceAll(pattern, () => value)))
    texts = [...new Set(expanded)].slice(0, maxExpansions)
  }
  return texts
}

function wordsOf(text: string): string[] {
  return text.match(/\S+/g) ?? []
}
