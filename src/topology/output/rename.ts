/** Renames an entity or a vLAN in the text of a topology, with every reference to it. All other text stays. */
import { ViolinError } from '#core/base/errors.ts'
import { isName, maxNameLength } from '#core/base/name.ts'
import type { FileAccess } from '../files.ts'
import { definitionOf, fieldOfName, referencesTo } from './references.ts'
import {
  checkWires,
  explained,
  mentionsOf,
  type Revision,
  topologyOf,
  type Wire,
  wiresOf,
  withOwnEntry
} from './revision.ts'
import { documentOf, itemAt, rangeOf, replaced } from './splice.ts'

/** These have another meaning where a name can stand, as in `gateway: none`. */
const keywords: ReadonlySet<string> = new Set(['none', 'null', 'true', 'false'])

/** Throws ViolinError `usage`. */
export function withName(
  original: string,
  access: FileAccess,
  from: string,
  to: string
): Revision & { readonly name: string } {
  return explained(`${from} was not renamed`, () => {
    const before = topologyOf(original, access)
    if (!isName(to))
      throw new ViolinError(
        'usage',
        `${JSON.stringify(to)} is not a valid name`,
        `use letters a-z, digits and hyphens, at most ${maxNameLength}`
      )
    const isUsed = [...before.lans, ...before.entities].some(({ name }) => name === to)
    if (isUsed || keywords.has(to) || definitionOf(original, to) !== undefined)
      throw new ViolinError('usage', `the name ${to} is taken`, 'choose another')
    let text = withOwnEntry(original, from)
    const change = (range: readonly [number, number], old: string, next: string): void => {
      text = replaced(text, range, text.slice(...range).replace(old, next))
    }
    for (const one of referencesTo(text, from))
      change(one.range, one.text, one.text.split(':').with(fieldOfName(one), to).join(':'))
    change(rangeOf(text, itemAt(documentOf(text), definitionOf(text, from) ?? [])), from, to)
    const renamed = (name: string): string => (name === from ? to : name)
    const expected = wiresOf(before).map(([name, nic, lan = '']): Wire =>
      nic === undefined ? [renamed(name)] : [renamed(name), nic, renamed(lan)]
    )
    checkWires(expected, topologyOf(text, access))
    return { text, name: to, note: `Renamed ${from} to ${to}.${mentionsOf(text, access, [from])}` }
  })
}
