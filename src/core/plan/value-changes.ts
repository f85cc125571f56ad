/** Lists the old and new values of the settings that an `apply` changes, with the terms of the topology file. */
import { accessTexts } from '../access/explain.ts'
import { redactSecrets, secretsAmong } from '../base/secrets.ts'
import { correctionsFolder } from '../files/corrections.ts'
import { dnsTexts } from '../names/bind.ts'
import { aliasesOf } from '../spec/aliases.ts'
import { formatLinkSettings, linkDirections } from '../spec/link.ts'
import { isDeepEqual } from '../spec/equality.ts'
import { describePathRule } from '../spec/path-rules.ts'
import { parentFolders, sizeOfFile } from '../spec/stored-files.ts'
import type { EntityFile, Spec, SpecEntity, SpecLan, SpecNic } from '../spec/spec.ts'
import { type Words, writeWords } from '../spec/word-types.ts'
import { containerWords, entityWords, lanWords, violinWords } from '../spec/words.ts'
import { mountOf } from '../spec/volumes.ts'
import { serviceWords } from '../spec/service-words.ts'

export interface ValueChange {
  /** The entity or vLAN and its setting, such as `vhost1 eth0`. */
  readonly of: string
  /** Null: it had none. */
  readonly from: string | null
  readonly to: string | null
}

export interface Value {
  readonly text: string
  /** The value to compare, if the text is not complete. */
  readonly whole?: unknown
}

type Values = Readonly<Record<string, Value>>

/** Longest value that is shown whole, characters. */
const maxText = 60
/** Most changed files below one folder that are listed one by one. */
const maxListedFiles = 10
const hidden = '(hidden)'
/** Settings to which a file can pass the value of a variable. */
const commandSettings = ['command', 'entrypoint', 'ready', 'run', 'service healthcheck']

export function violinValueChanges(before: Spec, after: Spec): ValueChange[] {
  const values = ({ access, dns, delays, faults, ...spec }: Spec): Values =>
    texts({
      ...wordTexts(violinWords, spec),
      ...accessTexts(access),
      ...dnsTexts(dns),
      delays: delays?.map(describePathRule).join('; '),
      faults: faults?.map(describePathRule).join('; ')
    })
  return differences(after.name, values(before), values(after))
}

export function lanValueChanges(before: SpecLan, after: SpecLan): ValueChange[] {
  return differences(after.name, lanValues(before), lanValues(after))
}

/** Omits routes, because they follow from the other settings. Hides the values of `env:`. */
export function entityValueChanges(before: SpecEntity, after: SpecEntity): ValueChange[] {
  const secrets = secretsAmong([before, after].flatMap(({ env }) => Object.entries(env)))
  const valuesOf = (entity: SpecEntity): Values => withoutSecrets(entityValues(entity), secrets)
  return [...differences(after.name, valuesOf(before), valuesOf(after)), ...fileChanges(before, after)]
}

function withoutSecrets(values: Values, secrets: readonly string[]): Values {
  return Object.fromEntries(
    Object.entries(values).map(([setting, value]) => {
      const whole = typeof value.whole === 'string' ? value.whole : value.text
      const isSecret =
        setting.startsWith('env ') ||
        (commandSettings.includes(setting) && redactSecrets(whole, secrets) !== whole)
      return [setting, isSecret ? { text: hidden, whole } : value]
    })
  )
}

/** Lists the changed files, or counts those of a folder that has many. */
function fileChanges(before: SpecEntity, after: SpecEntity): ValueChange[] {
  const valuesOf = ({ files }: SpecEntity): Values =>
    Object.fromEntries(files.map((file) => [file.path, fileValue(file)]))
  const pathOf = ({ of }: ValueChange): string => of.slice(after.name.length + 1)
  const groups = Map.groupBy(differences(after.name, valuesOf(before), valuesOf(after)), (change) =>
    // `class update` hides its own files by their path.
    pathOf(change).startsWith(correctionsFolder) ? correctionsFolder : pathOf(change).split('/')[1]
  )
  return [...groups.values()].flatMap((changes) => {
    if (changes.length <= maxListedFiles) return changes
    const paths = changes.map(pathOf)
    const folder = parentFolders(paths[0] ?? '').findLast((one) =>
      paths.every((path) => path.startsWith(`${one}/`))
    )
    const count = ({ files }: SpecEntity): string =>
      `${files.filter(({ path }) => path.startsWith(`${folder}/`)).length} files`
    return {
      of: `${after.name} ${folder}`,
      from: count(before),
      to: `${count(after)}, ${changes.length} changed`
    }
  })
}

function differences(name: string, before: Values, after: Values): ValueChange[] {
  const settings = new Set([...Object.keys(before), ...Object.keys(after)])
  return [...settings].flatMap((setting) => {
    const from = before[setting]
    const to = after[setting]
    if (isDeepEqual(from, to)) return []
    const hasSameText = from !== undefined && from.text === to?.text
    return [
      {
        of: `${name} ${setting}`,
        from: from?.text ?? null,
        to: hasSameText ? `${to?.text}, changed` : (to?.text ?? null)
      }
    ]
  })
}

function lanValues(lan: SpecLan): Values {
  return texts({ ...wordTexts(lanWords, lan), ...lan.services })
}

function entityValues(entity: SpecEntity): Values {
  const { kind, driver, image, memoryMiB, restart, click } = entity
  const { service: { env: serviceEnv = [], ...service } = {}, ...container } = entity.container ?? {}
  const { rules: ownRules = [], ...withoutRules } = entity
  const nics = entity.nics.map(({ name, lan, ips, link = {} }) => ({
    [name]: ips.map((ip) => ip.split('/')[0]).join(' ') || 'no address',
    [`${name} vlan`]: lan,
    ...prefixed(`${name} link`, formatLinkSettings(link))
  }))
  const rules = ownRules.map((rule, index) => ({
    [`rule ${index + 1}`]: Object.entries(rule)
      .map(([word, value]) => `${word} ${value}`)
      .join(', ')
  }))
  return {
    ...texts({
      ...Object.assign({}, ...nics),
      kind,
      driver,
      memory: `${memoryMiB} MiB`,
      restart,
      keep: entity.keptSince === undefined ? undefined : 'true',
      ...Object.fromEntries(
        (entity.volumes ?? []).map(mountOf).map(({ path, name = 'anonymous' }) => [`volume ${path}`, name])
      ),
      ...Object.fromEntries((entity.binds ?? []).map(({ path, folder }) => [`volume ${path}`, folder])),
      ...wordTexts(containerWords, container),
      ...prefixed('service', wordTexts(serviceWords, service)),
      ...Object.fromEntries(serviceEnv.map((row) => [`env ${row.split('=', 1).join()}`, row])),
      ...wordTexts(entityWords, withoutRules),
      alias: aliasesOf(entity).join(' ') || undefined,
      'nat.kind': entity.natKind,
      click,
      state: entity.stopped === true ? 'stopped' : 'running',
      ...Object.assign({}, ...rules),
      ...prefixed('env', entity.env)
    }),
    ...Object.fromEntries(entity.nics.flatMap(traceValues)),
    image: { text: image.name, whole: image.hash },
    ...(entity.run === '' ? {} : { run: shortened(entity.run) }),
    ...Object.fromEntries(
      (entity.shared ?? []).map((folder) => [
        `shared ${folder.path}`,
        { text: `${folder.archive?.entries ?? folder.files.length} files`, whole: folder }
      ])
    )
  }
}

/** A trace can change and keep its name. */
function traceValues({ name, link = {} }: SpecNic): [string, Value][] {
  const places = [
    ['trace', link] as const,
    ...linkDirections.map((one) => [`${one} trace`, link[one]] as const)
  ]
  return places.flatMap(([word, { trace } = {}]) =>
    trace === undefined ? [] : [[`${name} link ${word}`, { text: trace.name, whole: trace.data }]]
  )
}

function fileValue(file: EntityFile): Value {
  return { text: `${sizeOfFile(file)} bytes`, whole: [file.mode, file.stored ?? file.data] }
}

function wordTexts<T>(words: Words<T>, from: NoInfer<T>): Record<string, string> {
  const written = Object.entries(writeWords(words, from))
  return Object.fromEntries(written.map(([key, value]) => [key, textOf(value)]))
}

function textOf(value: unknown): string {
  if (Array.isArray(value)) return value.map(textOf).join(' ')
  if (typeof value !== 'object' || value === null) return String(value)
  // A record has the keys in another order than its file.
  return Object.entries(value)
    .map(([key, part]) => `${key} ${textOf(part)}`)
    .toSorted()
    .join(', ')
}

function texts(values: Readonly<Record<string, string | undefined>>): Values {
  return Object.fromEntries(
    Object.entries(values).flatMap(([word, text]) => (text === undefined ? [] : [[word, shortened(text)]]))
  )
}

export function shortened(text: string): Value {
  return text.length <= maxText ? { text } : { text: `${text.slice(0, maxText)}…`, whole: text }
}

function prefixed(prefix: string, values: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(values).map(([word, value]) => [`${prefix} ${word}`, value]))
}

/** Returns the changes without those values that can contain a variable of the user's environment, or of a `.env`. */
export function withHiddenValues(changes: readonly ValueChange[]): ValueChange[] {
  return changes.map((change) => {
    if (!/^\S+ (?:command|entrypoint|ready|run|hostname|alias|user|workdir|service \w+)$/.test(change.of))
      return change
    return { of: change.of, from: change.from && hidden, to: change.to && hidden }
  })
}
