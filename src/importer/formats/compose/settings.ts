/** Reads the keys of a service that become its word `service:`. The parser of topologies checks their values. */
import type { HealthSettings, ServiceSettings } from '#core/spec/service-words.ts'
import type { Path } from '#topology/yaml/source.ts'
import { Derived, type Parts, withoutUnset } from './draft.ts'
import type { ComposeReader } from './reader.ts'

export const settingKeys: readonly string[] = [
  ['healthcheck', 'stop_signal', 'stop_grace_period', 'ulimits', 'sysctls'],
  ['extra_hosts', 'group_add', 'cap_drop', 'cap_add', 'dns', 'dns_search', 'dns_opt']
].flat()

/** Docker's usual address for `host-gateway`. A project that runs in Docker has no subnet with it. */
const hostGateway = '172.17.0.1'

export function readSettings(reader: ComposeReader, service: Path): Parts<ServiceSettings> {
  const at = (key: string): Path => [...service, key]
  const from = <T>(key: string, read: (path: Path) => T): Derived<T> => new Derived(at(key), read(at(key)))
  const capabilities = (path: Path): string[] =>
    reader.texts(path).map((name) => name.toUpperCase().replace(/^CAP_/, ''))
  return withoutUnset<Parts<ServiceSettings>>({
    healthcheck: from('healthcheck', (path) => readHealthCheck(reader, path)),
    stopSignal: from(
      'stop_signal',
      (path) => reader.text(path)?.toUpperCase().replace(/^SIG/, '') || undefined
    ),
    stopGrace: from('stop_grace_period', (path) => readDuration(reader, path)),
    tty: reader.flag(at('tty')) || undefined,
    maxRestarts: readMaxRestarts(reader, service),
    ulimits: from('ulimits', (path) => readLimits(reader, path)),
    sysctls: from('sysctls', (path) =>
      Object.fromEntries(reader.pairs(path).map(([name, value]) => [name, value ?? '']))
    ),
    hosts: from('extra_hosts', (path) => readHosts(reader, path)),
    dns: from('dns', (path) => reader.texts(path)),
    // A single dot stands for no domain.
    dnsSearch: from('dns_search', (path) => reader.texts(path).filter((domain) => domain !== '.')),
    dnsOptions: from('dns_opt', (path) => reader.texts(path)),
    groups: from('group_add', (path) => reader.texts(path)),
    capDrop: from('cap_drop', capabilities),
    // Without `cap_drop:`, root has all capabilities in its machine.
    capAdd: reader.texts(at('cap_drop')).length === 0 ? undefined : from('cap_add', capabilities)
  })
}

/** As in Docker, 0 is no limit. */
function readMaxRestarts(reader: ComposeReader, service: Path): number | undefined {
  const attempts = [...service, 'deploy', 'restart_policy', 'max_attempts']
  const path = reader.has(attempts) ? attempts : [...service, 'restart']
  const limit = (path === attempts ? reader.text(path) : reader.text(path)?.split(':')[1]) || '0'
  if (/^\d{1,9}$/.test(limit)) return Number(limit) || undefined
  reader.refuse(path, `${JSON.stringify(limit)} is not a number of restarts`, 'write a whole number')
  return undefined
}

function readHealthCheck(reader: ComposeReader, path: Path): Parts<HealthSettings> {
  reader.checkKeys(path, [
    'test',
    'disable',
    'interval',
    'timeout',
    'retries',
    'start_interval',
    'start_period'
  ])
  if (reader.flag([...path, 'disable']) === true) return { test: [] }
  const time = (key: string): Derived<string | undefined> =>
    new Derived([...path, key], readDuration(reader, [...path, key]))
  const retries = reader.text([...path, 'retries']) || '0'
  if (!/^\d{1,9}$/.test(retries))
    reader.refuse([...path, 'retries'], '`retries:` is not a number', 'correct it')
  const words = {
    test: new Derived([...path, 'test'], readTest(reader, [...path, 'test'])),
    interval: time('interval'),
    timeout: time('timeout'),
    startPeriod: time('start_period'),
    startInterval: time('start_interval'),
    retries: Number(retries) || undefined
  }
  return withoutUnset<Parts<HealthSettings>>(words, ['test'])
}

/** Returns undefined for the check of the image. */
function readTest(reader: ComposeReader, path: Path): string[] | undefined {
  const [kind, ...words] = reader.isList(path) ? reader.texts(path) : ['CMD-SHELL', reader.text(path) ?? '']
  if (kind === 'NONE') return []
  if (kind === undefined || words.join('') === '') return undefined
  if (kind === 'CMD') return words
  if (kind === 'CMD-SHELL') return ['/bin/sh', '-c', ...words]
  reader.refuse(path, 'a list in `test:` begins with CMD, CMD-SHELL or NONE', 'add one of these')
  return undefined
}

/** Go accepts a zero without a unit. */
function readDuration(reader: ComposeReader, path: Path): string | undefined {
  const text = reader.text(path) || undefined
  return text === '0' ? '0s' : text
}

function readLimits(reader: ComposeReader, path: Path): Record<string, string> {
  const valuesOf = (at: Path): string => {
    if (!reader.isMap(at)) return `${reader.text(at)}:${reader.text(at)}`
    reader.checkKeys(at, ['soft', 'hard'])
    return `${reader.text([...at, 'soft'])}:${reader.text([...at, 'hard'])}`
  }
  return Object.fromEntries(reader.keys(path).map((name) => [name, valuesOf([...path, name])]))
}

function readHosts(reader: ComposeReader, path: Path): Derived<string>[] {
  const rows = reader.isMap(path)
    ? reader
        .keys(path)
        .flatMap((name) => reader.items([...path, name]).map((at) => [name, reader.text(at), at] as const))
    : reader.pairs(path, /[=:]/)
  return rows.map(([name, address, at]) => {
    if (address !== 'host-gateway') return new Derived(at, `${name}=${address?.replaceAll(/[[\]]/g, '')}`)
    reader.note(at, `the name ${name} resolves, but services cannot reach their host`)
    return new Derived(at, `${name}=${hostGateway}`)
  })
}
