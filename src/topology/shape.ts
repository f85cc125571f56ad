/** Checks a topology file against its schema, and finds the right place or name for a wrong key. */
import type { ViolinError } from '#core/base/errors.ts'
import { isObject } from '#core/base/json.ts'
import { closestKeyword } from '#core/base/suggest.ts'
import { issueError, mainIssue, unknownKeyError, valueAt } from './yaml/issues.ts'
import { keysBySection, plannedKeys, schema, type TopologyFile } from './schema.ts'
import type { Path, Source } from './yaml/source.ts'

const manual = 'docs/reference/topology.md'

/** Keys of Docker Compose, containerlab and tc, with our keys of the same purpose. */
const foreignKeys: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    services: ['hosts'],
    nodes: ['hosts'],
    machines: ['hosts'],
    networks: ['lans', 'nics'],
    network: ['lan', 'subnet'],
    switches: ['lans'],
    vlans: ['lans'],
    interfaces: ['nics'],
    endpoints: ['ends'],
    environment: ['env'],
    volumes: ['files'],
    binds: ['files'],
    depends_on: ['after'],
    cmd: ['command'],
    exec: ['run'],
    script: ['run'],
    mem_limit: ['memory'],
    ram: ['memory'],
    replicas: ['count'],
    address: ['ip'],
    ipv4: ['ip', 'subnet'],
    ipv4_address: ['ip'],
    cidr: ['subnet'],
    bandwidth: ['rate'],
    latency: ['delay']
  })
)

/** The places to which a key can belong. The first that has the key is named. */
const places = [
  ['hosts.*', 'to a machine under `hosts:` or `routers:`'],
  ['lans.*', 'to a vLAN under `lans:`'],
  ['hosts.*.link', 'under `link:` of a machine, a vNIC or a vLAN'],
  ['', 'at the top level of the file'],
  ['links.*', 'to a cable under `links:`'],
  ['jetways.*', 'to a jetway under `jetways:`'],
  ['routers.*.rules.*', 'to an entry of `rules:` of a router']
] as const

const outdent = 'move it to the left, with the lines that belong to it'

type Message = readonly [problem: string, remedy: string]

/** Returns the content of a topology file. Throws ViolinError `topology-invalid`. */
export function checkShape(source: Source): TopologyFile {
  const value = source.value()
  if (!isObject(value)) throw source.errorAt([], 'is not a topology', 'start with `name:` and `lans:`')
  const parsed = schema.safeParse('links' in value ? { lans: {}, ...value } : value)
  if (parsed.success) return parsed.data
  const issue = mainIssue(parsed.error.issues)
  const path = issue.path as Path
  if (issue.code === 'unrecognized_keys') {
    // A Compose file begins with `version:`, but `services:` shows what it is.
    const key = issue.keys.find((one) => foreignKeys.has(one)) ?? (issue.keys[0] as string)
    throw keyError(source, value, path, key)
  }
  const message = issue.code === 'invalid_type' ? wrongType(path, valueAt(value, path)) : null
  throw message === null ? issueError(source, value, issue, manual) : source.errorAt(path, ...message, 'key')
}

function keyError(source: Source, file: unknown, path: Path, key: string): ViolinError {
  const at = [...path, key]
  if (plannedKeys.has(key)) return source.errorAt(at, `\`${key}:\` is not yet supported`, 'remove it', 'key')
  const keys = keysAt(path)
  const ours = foreignKeys.get(key)?.find((one) => keys.includes(one))
  if (ours !== undefined) return source.errorAt(at, `unknown key \`${key}\``, `use \`${ours}:\``, 'key')
  if (closestKeyword(key, keys) !== null) return unknownKeyError(source, at, keys, manual)
  const value = valueAt(file, at)
  const name = String(path[1])
  if (path.length === 2 && keysAt([]).includes(name) && (typeof value === 'object' || name === 'defaults'))
    return source.errorAt(path, `\`${name}:\` is indented too far`, outdent, 'key')
  const message = misplaced(path, key, value)
  return message === null ? unknownKeyError(source, at, keys, manual) : source.errorAt(at, ...message, 'key')
}

/** Returns where a key belongs that `path` does not allow; null: nowhere. */
function misplaced(path: Path, key: string, value: unknown): Message | null {
  const [before = '', after] = key.split(/:(.*)/s)
  if (after !== undefined && keysAt(path).includes(before))
    return [
      `a space is missing after \`${before}:\``,
      `write \`${before}: ${before === 'env' ? '…' : after}\``
    ]
  const linkKey = foreignKeys.get(key)?.[0] ?? key
  if (keysAt([...path, 'link']).includes(linkKey))
    return [
      `\`${key}:\` belongs under \`link:\``,
      `write \`link: { ${linkKey}: ${typeof value === 'string' ? value : '…'} }\``
    ]
  if (
    path.some((_, depth) => keysAt(path.slice(0, depth)).includes(key)) &&
    !(key === 'name' && path.length === 2)
  )
    return [`\`${key}:\` is indented too far`, outdent]
  const place = places.find(([section]) => keysBySection.get(section)?.includes(key))
  if (place !== undefined) return [`\`${key}:\` belongs ${place[1]}`, 'move it there, or remove it']
  const isEntryOf = (section: string | number): boolean =>
    isObject(value) &&
    Object.keys(value).length > 0 &&
    Object.keys(value).every((one) => keysAt([section, key]).includes(one))
  if (path.length === 2 && isEntryOf(path[0] as string)) return [`\`${key}:\` is indented too far`, outdent]
  const section = path.length === 0 ? ['hosts', 'lans', 'links', 'jetways'].find(isEntryOf) : undefined
  return section === undefined ? null : [`\`${key}:\` belongs under \`${section}:\``, 'indent it there']
}

/** Returns the message for a value of the wrong type that a habit or the indentation explains; null: it is none. */
function wrongType(path: Path, value: unknown): Message | null {
  const key = String(path.at(-1))
  if (path.length === 2 && typeof value === 'string' && keysAt(path).length > 0) {
    if (keysAt(path).includes(key))
      return [
        `\`${key}:\` belongs to an entry of \`${path[0]}:\``,
        'indent it further than the name of that entry'
      ]
    if (keysAt([]).includes(key)) return [`\`${key}:\` is indented too far`, outdent]
    const first = path[0] === 'lans' ? 'subnet' : 'lan'
    if (keysAt(path).includes(first))
      return [
        `\`${key}:\` needs keys with values`,
        `write \`${key}: { ${first}: ${value.replace(`${first}:`, '')} }\``
      ]
  }
  if (!Array.isArray(value)) return null
  if (path.length === 1 && key === 'links')
    return [
      '`links:` needs a name for each cable',
      'write `links: { cable1: { ends: ["r1:eth1", "r2:eth1"] } }`'
    ]
  if (path.length === 3 && key === 'lan' && keysAt(path.slice(0, 2)).includes('nics'))
    return ['`lan:` takes one vLAN', 'write `nics:` for a list of vLANs']
  return key === 'run'
    ? ['`run:` is not a list', 'write `run: |`, and one command on each line below it']
    : null
}

/** Returns the keys that a place of the file allows; none: it has names or values. */
function keysAt(path: Path): readonly string[] {
  const isNamed = path[0] !== 'defaults'
  const steps = path.map((step, depth) => (typeof step === 'number' || (depth === 1 && isNamed) ? '*' : step))
  return keysBySection.get(steps.join('.')) ?? []
}
