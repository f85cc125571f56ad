/** What renaming and deleting share: each needs an entry to change, checks its effect, and names what it left. */
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { Topology } from '#core/spec/spec.ts'
import type { FileAccess } from '../files.ts'
import { parseTopology } from '../parse.ts'
import type { Path } from '../yaml/source.ts'
import { pathAt } from './path-at.ts'
import { definitionOf, referencesTo, shapeOf, valuesOf } from './references.ts'
import { replaced, withCopies, without } from './splice.ts'

/** A changed text, and sentences about what has changed. */
export interface Revision {
  readonly text: string
  readonly note: string
}

/** A vNIC, or only the name of a machine or vLAN. */
export type Wire = readonly [name: string, nic?: string, lan?: string]

const file = 'line'
const place = /^line:(\d+):(\d+): /
/** Most copies of `count:` that get entries of their own. */
const maxWrittenOut = 64
const maxListed = 8
/** Values that can equal a name without meaning it. */
const unrelated = /^name$| (on|image|driver|mode|routing|vswitch \d+)$/

export function topologyOf(text: string, access: FileAccess): Topology {
  return parseTopology(text, { file, ...access })
}

/** Returns the path of the value that `topologyOf` has rejected; empty: it is in another file. */
export function pathOfMistake(text: string, { message }: ViolinError): Path {
  const [, line, column] = place.exec(message) ?? []
  if (line === undefined) return []
  const before = text.split('\n').slice(0, Number(line) - 1)
  return pathAt(
    text,
    before.reduce((sum, { length }) => sum + length + 1, Number(column) - 1)
  )
}

/** Runs an edit, and begins its errors with `failure` instead of a place in a text that the user never sees. */
export function explained<T>(failure: string, edit: () => T): T {
  try {
    return edit()
  } catch (error: unknown) {
    if (!(error instanceof ViolinError)) throw error
    const { message, remedy } = errorData(error)
    if (!place.test(message)) throw new ViolinError('usage', `${failure}: ${message}`, remedy)
    throw new ViolinError(
      'usage',
      `${failure}, because the result has a mistake: ${message.replace(place, '')}`,
      'change that part of the text first'
    )
  }
}

/** Returns the entry with `count:` that creates a machine, with the names of all its copies. */
export function countOf(
  text: string,
  name: string
): { path: Path; range: readonly [number, number]; copies: string[] } | undefined {
  return valuesOf(text)
    .filter(({ path }) => /^(hosts|routers) \* count$/.test(shapeOf(path)))
    .map(({ path, range, text: count }) => ({
      path: path.slice(0, 2),
      range,
      copies: Array.from({ length: Number(count) }, (_, index) => `${path[1]}${index + 1}`)
    }))
    .find(({ copies }) => copies.includes(name))
}

/** Returns a text in which a part has an entry of its own: the copies of its `count:` are written out. */
export function withOwnEntry(text: string, name: string): string {
  const counted = countOf(text, name)
  if (counted === undefined) {
    if (definitionOf(text, name) !== undefined) return text
    throw new ViolinError(
      'usage',
      `${name} has no entry in this text`,
      'change the `include:`, `ports:` or variable that creates it'
    )
  }
  const { path, copies } = counted
  if (copies.length > maxWrittenOut)
    throw new ViolinError(
      'usage',
      `${name} is one of ${copies.length} copies`,
      'change their `count:` in the text'
    )
  const base = String(path[1])
  const listed = referencesTo(text, base)
    .filter((one) => ['after', 'near', 'apart'].includes(String(one.path[2])))
    .reduce(
      (now, one) =>
        one.path.length === 4
          ? withCopies(now, one.path, () => copies)
          : replaced(now, one.range, `[${copies.join(', ')}]`),
      text
    )
  return withCopies(without(listed, [...path, 'count']), path, (entry) =>
    copies.map((copy) => entry.replace(base, copy))
  )
}

export function wiresOf({ lans, entities }: Topology): Wire[] {
  const machines = entities.filter(({ kind }) => kind !== 'jetway')
  return [
    ...[...lans, ...machines].map(({ name }): Wire => [name]),
    ...machines.flatMap(({ name, nics }) => nics.map((nic): Wire => [name, nic.name, nic.lan]))
  ]
}

/** Rejects an edit that has changed more or less than it should, because entries share their text. */
export function checkWires(expected: readonly Wire[], result: Topology): void {
  const keysOf = (wires: readonly Wire[]): Set<string> => new Set(wires.map((wire) => wire.join(':')))
  const wanted = keysOf(expected)
  const found = keysOf(wiresOf(result))
  const wrong = [...wanted, ...found].find((key) => wanted.has(key) !== found.has(key))
  if (wrong !== undefined)
    throw new ViolinError(
      'usage',
      `${wrong.split(':')[0]} gets settings from an anchor, a variable or \`include:\``,
      'make this change in the text'
    )
}

/** Returns a sentence about the scripts, files and other free texts that contain one of these names or addresses. */
export function mentionsOf(text: string, access: FileAccess, words: readonly string[]): string {
  const pattern = new RegExp(`(?<![\\w.-])(${words.join('|').replaceAll('.', '\\.')})(?![\\w-]|\\.\\w)`)
  const found = new Set<string>()
  const search = (content: string, where: (index: number) => string): void => {
    const match = pattern.exec(content)
    if (match !== null) found.add(`${match[0]} in ${where(match.index)}`)
  }
  for (const { path, range } of valuesOf(text))
    if (!unrelated.test(shapeOf(path)))
      search(text.slice(...range), (index) => `line ${text.slice(0, range[0] + index).split('\n').length}`)
  const readFile: FileAccess['readFile'] = (local, maxBytes) => {
    const read = access.readFile(local, maxBytes)
    if (!read.data.includes(0)) search(new TextDecoder().decode(read.data), () => local)
    return read
  }
  topologyOf(text, { ...access, readFile })
  return found.size === 0 ? '' : ` Still mentioned: ${listOf([...found])}.`
}

export function listOf(texts: readonly string[]): string {
  const more = texts.length - maxListed
  return texts.slice(0, maxListed).join(', ') + (more > 0 ? ` and ${more} more` : '')
}
