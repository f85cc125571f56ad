/** Reads the settings of a link in the words of a topology file. */
import { ViolinError } from '#core/base/errors.ts'
import { unknownKey } from '#core/base/suggest.ts'
import { type LinkChange, linkDirections, linkParameterHint, parseLinkParameter } from '#core/spec/link.ts'
import { type ConditionName, conditionWords } from '#core/spec/link/conditions.ts'
import { maxTraceFileBytes, parseTraceFile } from '#topology/links/trace-file.ts'
import type { FileLink } from '#topology/schema.ts'
import { reportFileNote } from '#client/input/file-notes.ts'
import { readFileAt } from '#client/base/user-file.ts'

/** Settings as in `link:` of a topology file, such as `{ delay: '20ms', send: { loss: '1%' } }`. 0 removes a setting. */
export type LinkWords = Omit<FileLink, 'down' | 'carrier'>

/** Returns the change for a request. Throws ViolinError `usage`. */
export function linkChangeOf(words: LinkWords): LinkChange {
  return readWords(words, [...Object.keys(conditionWords), 'seed', ...linkDirections])
}

/** Returns the change of one word. The path of a trace is relative to the current folder. Throws ViolinError `usage`. */
export function readLinkWord(word: ConditionName | 'seed', text: string): LinkChange {
  const invalid = (hint: string): never => {
    throw new ViolinError('usage', `${JSON.stringify(text)} is not a valid ${word}`, hint)
  }
  if (word === 'seed') return { seed: parseLinkParameter(word, text) ?? invalid(linkParameterHint(word)) }
  const { read, hint } = conditionWords[word]
  return (
    read(text, (path) => parseTraceFile(readFileAt(path, hint, maxTraceFileBytes), path, reportFileNote)) ??
    invalid(hint)
  )
}

function readWords(words: object, known: readonly string[]): LinkChange {
  const given = Object.entries(words).filter(([, value]) => value !== undefined)
  if (given.length === 0) throw new ViolinError('usage', 'no setting given', `use one of ${known.join(', ')}`)
  const changes = given.map(([word, value]: [string, unknown]) => {
    if (!known.includes(word)) throw unknownKey('a link has no setting', word, known)
    return linkDirections.some((direction) => direction === word)
      ? { [word]: readWords(Object(value) as object, Object.keys(conditionWords)) }
      : readLinkWord(word as ConditionName | 'seed', String(value))
  })
  return Object.assign({}, ...changes) as LinkChange
}
