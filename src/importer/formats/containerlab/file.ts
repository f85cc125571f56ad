/** The content of a containerlab file. A node inherits settings from its group, its kind and `defaults`. */
import * as z from 'zod'
import type { Parsed } from '#core/base/fields.ts'
import { maxEntities } from '#topology/schema.ts'
import { type Path, Source } from '#topology/yaml/source.ts'
import type { Notes, Place } from '../../foreign.ts'

const text = z.union([z.string(), z.number()]).transform(String)
const texts = z.array(text).nullish()
const stage = z.looseObject({
  'wait-for': z.array(z.looseObject({ node: z.string(), stage: z.string().optional() })).nullish(),
  exec: z
    .array(
      z.looseObject({ command: z.string(), target: z.string().optional(), phase: z.unknown().optional() })
    )
    .nullish()
})
const certificate = z.looseObject({
  issue: text.nullish(),
  sans: texts,
  'key-size': text.nullish(),
  'validity-duration': text.nullish(),
  cert: text.nullish(),
  key: text.nullish()
})
const settings = z.looseObject({
  kind: z.string().optional(),
  group: z.string().nullish(),
  image: z.string().nullish(),
  entrypoint: z.string().nullish(),
  cmd: z.string().nullish(),
  user: text.nullish(),
  exec: z.array(z.string()).nullish(),
  binds: z.array(z.string()).nullish(),
  env: z.record(z.string(), z.string().nullable()).nullish(),
  'env-files': z.array(z.string()).nullish(),
  sysctls: z.record(z.string(), text).nullish(),
  memory: z.string().nullish(),
  'startup-config': z.string().nullish(),
  'startup-delay': text.nullish(),
  cpu: text.nullish(),
  aliases: texts,
  certificate: certificate.nullish(),
  dns: z.looseObject({ servers: texts, search: texts, options: texts }).nullish(),
  healthcheck: z
    .looseObject({
      test: texts,
      'start-period': text.nullish(),
      interval: text.nullish(),
      timeout: text.nullish(),
      retries: text.nullish()
    })
    .nullish(),
  stages: z.record(z.string(), stage.nullable()).nullish(),
  'mgmt-ipv4': z.string().nullish(),
  'mgmt-ipv6': z.string().nullish(),
  ports: z.array(text).nullish(),
  'network-mode': z.string().nullish()
})
const endpoint = z.union([
  z.string(),
  z.looseObject({
    node: z.string(),
    interface: z.string(),
    mac: z.string().nullish(),
    ipv4: z.string().nullish(),
    ipv6: z.string().nullish()
  })
])
const link = z.looseObject({
  type: z.string().optional(),
  endpoints: z.array(endpoint).max(2).optional(),
  endpoint: endpoint.optional(),
  mtu: text.nullish(),
  ipv4: z.array(z.string()).max(2).nullish(),
  ipv6: z.array(z.string()).max(2).nullish()
})
const schema = z.looseObject({
  name: z.string().max(256),
  /** First part of the names of containers; absent: `clab`. */
  prefix: z.string().nullish(),
  settings: z.looseObject({ 'certificate-authority': certificate.nullish() }).nullish(),
  mgmt: z
    .looseObject({
      'ipv4-subnet': z.string().nullish(),
      'ipv6-subnet': z.string().nullish(),
      'ipv4-gw': z.string().nullish(),
      'ipv6-gw': z.string().nullish()
    })
    .nullish(),
  topology: z.looseObject({
    defaults: settings.nullish(),
    kinds: z.record(z.string(), settings.nullable()).nullish(),
    groups: z.record(z.string(), settings.nullable()).nullish(),
    nodes: z.record(z.string(), settings.nullable()),
    links: z.array(link).nullish()
  })
})

/** Those of a node, or of the authority. */
export type CertificateSettings = Parsed<typeof certificate>
export type Settings = Parsed<typeof settings>
export type Endpoint = Parsed<typeof endpoint>
export type Link = Parsed<typeof link>

/** Supported keys of a node. */
export const nodeKeys: ReadonlySet<string> = new Set(Object.keys(settings.shape))
/** Keys without effect on the behaviour of a node or link. */
const ignoredKeys: ReadonlySet<string> = new Set([
  'labels',
  'vars',
  'runtime',
  'image-pull-policy',
  'auto-remove',
  'restart-policy',
  'cpu-set',
  'enforce-startup-config',
  'suppress-startup-config',
  // Every machine has all capabilities, as a privileged container of containerlab has.
  'cap-add'
])
/** Former spellings of keys. */
const formerKeys: readonly (readonly [string, string])[] = [
  ['mgmt_ipv4', 'mgmt-ipv4'],
  ['mgmt_ipv6', 'mgmt-ipv6'],
  ['ipv4_subnet', 'ipv4-subnet'],
  ['ipv6_subnet', 'ipv6-subnet']
]
/** Keys of a node with a text that replaces the inherited one. */
type TextKey =
  | ('kind' | 'group' | 'image' | 'entrypoint' | 'cmd' | 'user')
  | ('memory' | 'startup-config' | 'startup-delay' | 'network-mode' | 'cpu')

/** A setting with its place in the file. */
export interface Found<T> {
  readonly value: T
  readonly path: Path
}

export class ContainerlabFile {
  readonly source: Source
  readonly content: Parsed<typeof schema>
  readonly notes: Notes
  readonly #file: string

  /** Throws `topology-invalid`. */
  constructor(yaml: string, file: string, notes: Notes) {
    const limit = { paths: ['topology.nodes'], max: maxEntities, remedy: 'split it into several labs' }
    this.source = new Source(yaml, file, limit)
    this.#file = file
    this.notes = notes
    const parsed = schema.safeParse(withCurrentKeys(this.source.value()))
    if (parsed.success) this.content = parsed.data
    else {
      const [issue] = parsed.error.issues
      const key = (issue?.path ?? [])
        .join('.')
        .replaceAll(/[^ -~]/g, '?')
        .slice(0, 100)
      throw this.source.errorAt(
        (issue?.path ?? []) as Path,
        `is not a containerlab file: ${key === '' ? '' : `\`${key}\`: `}${issue?.message}`,
        'see containerlab.dev/manual/topo-def-file'
      )
    }
  }

  at(path: Path): Place {
    return { file: this.#file, line: this.source.lineOf(path) }
  }

  /** Adds a note for each unsupported key of a map. */
  noteUnsupported(
    path: Path,
    map: Readonly<Record<string, unknown>>,
    supported: ReadonlySet<string>,
    why = 'VIOLIN has no such setting'
  ): void {
    for (const word of Object.keys(map)) {
      if (supported.has(word) || ignoredKeys.has(word)) continue
      this.notes.add(this.at([...path, word]), 'settings', `\`${word.slice(0, 60)}\` is not imported: ${why}`)
    }
  }

  /** Returns the parts from which a node inherits its settings, highest priority first. */
  settingsOf(name: string): Found<Settings>[] {
    const { defaults, kinds, groups, nodes } = this.content.topology
    const own = pick(nodes, name)
    const stated = own.group ?? defaults?.group ?? undefined
    const kind = own.kind ?? pick(groups, stated).kind ?? defaults?.kind
    const group = own.group ?? pick(kinds, kind).group ?? stated
    return [
      { value: own, path: ['topology', 'nodes', name] },
      { value: pick(groups, group), path: ['topology', 'groups', group ?? ''] },
      { value: pick(kinds, kind), path: ['topology', 'kinds', kind ?? ''] },
      { value: defaults ?? {}, path: ['topology', 'defaults'] }
    ]
  }

  kindOf(name: string): string {
    return (this.first(name, 'kind')?.value ?? '').toLowerCase()
  }

  first(name: string, word: TextKey): Found<string> | null {
    for (const { value, path } of this.settingsOf(name)) {
      const found = value[word]
      if (typeof found === 'string' && found !== '') return { value: found, path: [...path, word] }
    }
    return null
  }

  /** Returns the map with the highest priority. */
  firstMap<W extends 'dns' | 'healthcheck'>(name: string, word: W): Found<NonNullable<Settings[W]>> | null {
    for (const { value, path } of this.settingsOf(name)) {
      const found = value[word]
      if (found != null) return { value: found, path: [...path, word] }
    }
    return null
  }

  /** Returns the list items of all parts, lowest priority first, and equal ones once. `ports` replace inherited ones. */
  all(name: string, word: 'exec' | 'binds' | 'env-files' | 'ports' | 'aliases'): Found<string>[] {
    const lists = this.settingsOf(name)
      .toReversed()
      .map(({ value, path }) =>
        (value[word] ?? []).map((item, index) => ({ value: item, path: [...path, word, index] }))
      )
    if (word === 'ports') return lists.findLast((list) => list.length > 0) ?? []
    return [...Map.groupBy(lists.flat(), ({ value }) => value).values()].flatMap((equal) => equal.slice(0, 1))
  }

  /** Returns the entries of a map in all parts; those with the highest priority replace the others. */
  merged(name: string, word: 'env' | 'sysctls'): Record<string, string> {
    const parts = this.settingsOf(name).toReversed()
    const entries = parts.flatMap(({ value }) => Object.entries(value[word] ?? {}))
    return Object.fromEntries(entries.map(([key, value]) => [key, value ?? '']))
  }
}

function pick(
  map: Readonly<Record<string, Settings | null>> | null | undefined,
  key: string | undefined
): Settings {
  return (key !== undefined && map != null && Object.hasOwn(map, key) ? map[key] : null) ?? {}
}

/** Replaces former spellings of keys. */
function withCurrentKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withCurrentKeys)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, inner]) => [
      formerKeys.find(([former]) => former === key)?.[1] ?? key,
      withCurrentKeys(inner)
    ])
  )
}
