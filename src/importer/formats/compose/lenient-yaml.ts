/** Compose's parser accepts some text that YAML forbids. Spaces correct that text, and change neither values nor line numbers. */
import { parseDocument, type YAMLError } from 'yaml'

/** Each correction parses the text again, so this limits the sum of the lengths. */
const maxParsedLength = 1_000_000
const maxCorrections = 200
const indentation = ' '.repeat(16)

/** Returns the corrected text; null: it has no such mistake, or also another one. */
export function withMissingSpaces(written: string): string | null {
  let text = written
  for (
    let count = 0;
    count < Math.min(maxCorrections, Math.floor(maxParsedLength / written.length));
    count++
  ) {
    const [error] = parseDocument(text, { schema: 'failsafe', prettyErrors: false, uniqueKeys: false }).errors
    if (error === undefined) return count === 0 ? null : text
    const corrected = correct(text, error)
    if (corrected === null) return null
    text = corrected
  }
  return null
}

function correct(text: string, { message, pos: [at] }: YAMLError): string | null {
  const insert = (index: number, spaces: string): string => text.slice(0, index) + spaces + text.slice(index)
  if (message.startsWith('Comments must be separated')) return insert(at, ' ')
  // The further lines of quotes and brackets need no indentation.
  if (message.includes('must be sufficiently indented') && at < text.length)
    return insert(text.lastIndexOf('\n', at) + 1, indentation)
  const nextLine = message.startsWith('Missing closing') ? /\n(?= *\S)/.exec(text.slice(at)) : null
  return nextLine && insert(at + nextLine.index + 1, indentation)
}
