/** Merges the files of a project, and a service with the one that it extends, by the rules of Compose. Pure. */
import type { Path, Source } from '#topology/yaml/source.ts'

/** A file of a project, with what its values depend on. */
export interface ProjectFile {
  readonly source: Source
  /** Its name in messages. */
  readonly name: string
  /** The folder to which its paths are relative. */
  readonly folder: string
  /** Those of the files of variables of its project. */
  readonly variables: ReadonlyMap<string, string>
}

/** A part of a file. Its texts still have their variables. */
export interface Part {
  readonly file: ProjectFile
  readonly path: Path
  readonly value: string | null | readonly Part[] | Entries
  /** As in the file; absent: the part is merged with an earlier one. */
  readonly tag?: Tag
}

export type Entries = ReadonlyMap<string, Part>

export const mergeTags = ['!reset', '!override'] as const
type Tag = (typeof mergeTags)[number]

/** A later value of these keys replaces the earlier one. */
const replacedKeys: ReadonlySet<string> = new Set(['command', 'entrypoint', 'test'])
/** These keys have a map, or a list of `NAME=VALUE` or of names. */
const mapKeys: ReadonlyMap<string, RegExp> = new Map([
  ...['environment', 'args', 'labels', 'annotations', 'sysctls', 'depends_on', 'networks'].map(
    (key) => [key, /=/] as const
  ),
  ['extra_hosts', /[=:]/]
])

export function partOf(file: ProjectFile, value: unknown = file.source.value(), path: Path = []): Part {
  const tag = mergeTags.find((one) => one === file.source.tagOf(path))
  const place = { file, path, ...(tag && { tag }) }
  if (Array.isArray(value))
    return { ...place, value: value.map((item, index) => partOf(file, item, [...path, index])) }
  if (typeof value !== 'object' || value === null)
    return { ...place, value: typeof value === 'string' ? value : null }
  const entries = Object.entries(value).map(
    ([key, item]) => [key, partOf(file, item, [...path, key])] as const
  )
  return { ...place, value: new Map(entries) }
}

export function isList(value: Part['value'] | undefined): value is readonly Part[] {
  return Array.isArray(value)
}

export function entriesOf(part: Part | undefined): Entries {
  return part?.value instanceof Map ? (part.value as Entries) : new Map()
}

/** Returns the part at a path. One with the tag `!reset` counts as absent. */
export function partAt(root: Part | undefined, path: Path): Part | undefined {
  let part = root
  for (const step of path) {
    part = isList(part?.value) ? part.value[Number(step)] : entriesOf(part).get(String(step))
    if (part?.tag === '!reset') return undefined
  }
  return part
}

export function withEntry(part: Part, key: string, entry: Part | undefined): Part {
  const entries = new Map(entriesOf(part))
  if (entry === undefined) entries.delete(key)
  else entries.set(key, entry)
  return { ...part, value: entries }
}

/** `at` is the path of both parts in the project. */
export function merge(earlier: Part | undefined, later: Part, at: Path = []): Part {
  if (earlier?.value == null || earlier.tag === '!reset' || later.tag !== undefined) return later
  // The names of services, variables and other entries are no keys of Compose.
  const key =
    at[0] === 'services' && at.length > 2 && !mapKeys.has(String(at.at(-2))) ? String(at.at(-1)) : ''
  if (later.value === null) return isList(earlier.value) || earlier.value instanceof Map ? earlier : later
  if (replacedKeys.has(key) || (at[1] !== undefined && at.at(-2) === 'ipam')) return later
  const [first, second] = [earlier, later].map((part) => inLongForm(part, key, [earlier, later])) as [
    Part,
    Part
  ]
  if (isList(first.value) && isList(second.value)) {
    const texts = new Set(first.value.map(({ value }) => value))
    // The order of variables matters, and a repeated port would be a second one.
    const added = second.value.filter(({ value }) => key !== 'ports' || !texts.has(value))
    return { ...second, value: [...first.value, ...added] }
  }
  if (!(first.value instanceof Map && second.value instanceof Map)) return later
  const entries = new Map(entriesOf(first))
  for (const [name, entry] of entriesOf(second))
    // Compose resets no item of a list by its name.
    if (entry.tag !== '!reset' || !isList(earlier.value))
      entries.set(name, merge(entries.get(name), entry, [...at, name]))
  return { ...first, value: entries }
}

/** Returns a part in the form that it can have in common with the other one. */
function inLongForm(part: Part, key: string, both: readonly Part[]): Part {
  const { value } = part
  if (typeof value === 'string') {
    if (key === 'build') return { ...part, value: new Map([['context', part]]) }
    return ['env_file', 'tmpfs', 'dns', 'dns_search'].includes(key) ? { ...part, value: [part] } : part
  }
  const separator = mapKeys.get(key)
  if (separator === undefined || !isList(value) || both.every((one) => isList(one.value))) return part
  const entries = value.flatMap((item): [string, Part][] => {
    if (typeof item.value !== 'string') return []
    const end = item.value.search(separator)
    if (end < 0) return [[item.value, { ...item, value: null }]]
    return [[item.value.slice(0, end), { ...item, value: item.value.slice(end + 1) }]]
  })
  return { ...part, value: new Map(entries) }
}
