/** Reads the settings of a link in the words of a topology file. */
import type { Service } from '#api/contract.ts'
import { ViolinError } from '#core/base/errors.ts'
import { type LinkParameter, linkParameterHint, linkParameters, parseLinkParameter } from '#core/spec/link.ts'
import type { FileLink } from '#topology/schema.ts'

/** Settings as in `link:` of a topology file, such as `{ delay: '20ms', loss: '1%' }`. 0 removes a setting. */
export type LinkWords = Omit<FileLink, 'down' | 'carrier'>

/** Returns the change for a request. Throws ViolinError `usage`. */
export function linkChangeOf(words: LinkWords): NonNullable<Parameters<Service['link']>[0]['set']> {
  const known = `use one of ${Object.keys(linkParameters).join(', ')}`
  const entries = Object.entries(words).flatMap(([key, text]) => {
    if (text === undefined) return []
    if (!Object.hasOwn(linkParameters, key))
      throw new ViolinError('usage', `a link has no setting ${JSON.stringify(key)}`, known)
    const word = key as LinkParameter
    const value = parseLinkParameter(word, String(text))
    if (value !== null) return [[linkParameters[word].field, value] as const]
    throw new ViolinError('usage', `${JSON.stringify(text)} is not a valid ${word}`, linkParameterHint(word))
  })
  if (entries.length === 0) throw new ViolinError('usage', 'no setting given', known)
  return Object.fromEntries(entries)
}
