/**
 * Reads the hosts and routers of a topology file: their settings, machines and vNICs.
 */
import { withoutValue } from '#core/base/secrets.ts'
import { copyNames } from '#core/layout/counts.ts'
import { fromFields } from '#core/base/fields.ts'
import { defaultDriver, type DriverName, driverTraits, isNamespace } from '#core/spec/drivers.ts'
import { isBuiltInImage, tinyImage } from '#core/spec/image.ts'
import { looksLikeReference, parseReference, referenceRemedy } from '#core/spec/image-reference.ts'
import { specLimits } from '#core/spec/limits.ts'
import { cutOf, mergeLinkSettings, type LinkSettings, linkSettingsOrNull } from '#core/spec/link.ts'
import {
  filesMemory,
  hasStandardUmlMemory,
  nicsMemory,
  limitsProgramsField,
  parseMemoryMiB,
  standardMemory
} from '#core/spec/memory.ts'
import {
  noAddress,
  type EntityKind,
  maxNicsPerEntity,
  type TopologyEntity,
  type TopologyNic
} from '#core/spec/spec.ts'
import { isVariableName, namesProgram } from '#core/spec/programs.ts'
import { wordList } from '#core/spec/word-types.ts'
import { type ContainerSettings, containerWords, entityWords, placementWords } from '#core/spec/words.ts'
import type { LocalFiles } from './files.ts'
import type { LinkReader } from './links/reader.ts'
import { checkLan, checkName, reserveName } from './names.ts'
import { imageOf, readEntityWords } from './networking.ts'
import type { FileEntity, FileNic, FileSettings, TopologyFile } from './schema.ts'
import type { Path, Source } from './yaml/source.ts'
import { hasVolumeMap, keepOf, readMounts } from './volumes.ts'
import { readWords } from './words.ts'

/** Largest memory that a record can store, MiB. */
const maxMemoryMiB: number = 1024 * 1024
const maxVariableLength = 128

/** An entity with its place in the file, for error messages. */
export interface PlacedEntity {
  readonly entity: TopologyEntity
  readonly path: Path
  /** Place of each vNIC in the file. */
  readonly nicPaths: readonly Path[]
}

/** Returns all hosts and routers, with `count` expanded. Throws ViolinError `topology-invalid`. */
export function readEntities(
  source: Source,
  file: TopologyFile,
  usedNames: Map<string, Path>,
  files: LocalFiles
): PlacedEntity[] {
  const sections: readonly [EntityKind, 'hosts' | 'routers'][] = [
    ['host', 'hosts'],
    ['router', 'routers']
  ]
  return sections.flatMap(([kind, section]) =>
    Object.entries(file[section] ?? {}).flatMap(([entityName, entity]) =>
      readEntity(source, file, kind, [section, entityName], entity ?? {}, usedNames, files)
    )
  )
}

/** The fields that no entry of a machine sets. */
const withoutWords = {
  jetway: undefined,
  optional: undefined,
  by: undefined,
  device: undefined,
  formerName: undefined,
  imageHash: undefined
}

function readEntity(
  source: Source,
  file: TopologyFile,
  kind: EntityKind,
  path: Path,
  entity: FileEntity,
  usedNames: Map<string, Path>,
  files: LocalFiles
): PlacedEntity[] {
  const base = path[1] as string
  checkName(source, path, base, kind === 'host' ? 'a vHost' : 'a vRouter', 'key')
  const { nics, nicPaths } = readNics(source, file, path, entity, files.links)
  const settings: FileSettings = {
    ...file.defaults,
    ...entity,
    env: { ...file.defaults?.env, ...entity.env }
  }
  const driver = entity.driver ?? file.defaults?.driver ?? file.driver ?? defaultDriver
  checkDriverWords(source, path, entity, driver)
  checkFailover(source, path, entity, settings)
  const snapshot = snapshotOf(source, path, entity, settings)
  const words = {
    ...readWords(source, path, placementWords, settings),
    ...readEntityWords(source, kind, path, entity, { ...usersIn(driver, settings), snapshot })
  }
  const image = imageOf(source, file, path, entity, words, nics, driver)
  checkImage(source, [...path, 'image'], image)
  if (words.usr === 'host') checkHostUsr(source, path, driver, image)
  const container = readContainer(source, path, entity, settings, image)
  const names = expandNames(source, path, entity.count, nics)
  const ownFiles = files.readFor(entity, path, file.defaults, names)
  const mounts = readMounts(source, path, settings, { ...ownFiles, ...(container && { container }) })
  if (words.seed === 'none') checkNeedsNoSeed(source, path, ownFiles, entity)
  const filesMiB = filesMemory({ ...ownFiles, ...mounts })
  const addedMiB = filesMiB + nicsMemory({ driver, nics })
  const memoryMiB = readMemory(source, path, settings.memory, { image, driver, filesMiB, addedMiB })
  const isStated = settings.memory !== undefined
  return names.map((entityName) => {
    checkName(source, path, entityName, kind === 'host' ? 'a vHost' : 'a vRouter', 'key')
    reserveName(source, usedNames, entityName, path)
    return {
      entity: fromFields<TopologyEntity, typeof words>(
        {
          name: entityName,
          kind,
          driver,
          image,
          memoryMiB,
          limitsPrograms: limitsProgramsField({ driver, image, memoryMiB }, isStated),
          isMemoryStated:
            (isStated && hasStandardUmlMemory({ driver, image, memoryMiB }, addedMiB)) || undefined,
          hasOnlyRoot: declinesUsers(settings, driver, image) || undefined,
          nics,
          env: readEnv(source, [...path, 'env'], settings.env ?? {}),
          files: ownFiles.files,
          shared: ownFiles.shared,
          ...mounts,
          run: ownFiles.run,
          written: ownFiles.written,
          container,
          ...withoutWords
        },
        words
      ),
      path,
      nicPaths
    }
  })
}

function checkHostUsr(source: Source, path: Path, driver: DriverName, image: string): void {
  const remedy = `give ${path[1]} \`usr: image\``
  if (driver !== 'netns')
    throw source.errorAt(
      path,
      '`usr: host` works only with `driver: netns`',
      `add that driver, or ${remedy}`,
      'key'
    )
  if (image !== tinyImage.name)
    throw source.errorAt(path, `\`usr: host\` would hide the image ${image}`, remedy, 'key')
}

function checkNeedsNoSeed(
  source: Source,
  path: Path,
  { files, run = '' }: { readonly files: readonly unknown[]; readonly run?: string | undefined },
  entity: FileEntity
): void {
  const word = ['workdir', 'ready', 'respawn'].find((key) => key in entity)
  if (word !== undefined)
    throw source.errorAt(
      [...path, word],
      `without a seed, \`${word}:\` does not reach the machine`,
      'omit one of the two words',
      'key'
    )
  if (files.length > 0 || run !== '')
    throw source.errorAt(
      [...path, 'seed'],
      'without a seed, no files and no script reach the machine',
      'omit `seed:`, or `files:` and `run:`'
    )
}

function declinesUsers({ users, usr }: FileSettings, driver: DriverName, image: string): boolean {
  return users === false && isNamespace({ driver }) && (usr === 'host' || !isBuiltInImage(image))
}

/** Virtual machines always have users, so `users:` changes nothing in them. */
function usersIn(driver: DriverName, settings: FileSettings): FileSettings {
  return isNamespace({ driver }) ? settings : { ...settings, users: false }
}

function checkDriverWords(source: Source, path: Path, entity: FileEntity, driver: DriverName): void {
  const word = wordList(entityWords).find((one) => (one.driver ?? driver) !== driver && one.key in entity)
  if (word === undefined) return
  throw source.errorAt(
    [...path, word.key],
    `\`${word.key}:\` works only with \`driver: ${word.driver}\``,
    'add that driver, or omit the word',
    'key'
  )
}

/** Returns the settings for the watched program; undefined: none. */
function readContainer(
  source: Source,
  path: Path,
  entity: FileEntity,
  settings: FileSettings,
  image: string
): ContainerSettings | undefined {
  const written = hasVolumeMap(settings) ? { ...settings, volumes: undefined } : settings
  const container = readWords(source, path, containerWords, written)
  // `defaults:` also apply to machines without a program.
  const word = (['user', 'respawn'] as const).find((key) => key in entity)
  if (word !== undefined && isBuiltInImage(image) && !namesProgram(container))
    throw source.errorAt(
      [...path, word],
      `the image ${image} has no program to which \`${word}:\` applies`,
      'add `command:`'
    )
  const ofReady = (['readyLimit', 'afterReady'] as const).find((key) => key in entity)
  if (ofReady !== undefined && container.ready === undefined)
    throw source.errorAt([...path, ofReady], `\`${ofReady}:\` needs a check`, 'add `ready:`')
  if (container.boot !== undefined && isBuiltInImage(image))
    throw source.errorAt(
      [...path, 'boot'],
      `the image ${image} has no program to which \`boot:\` applies`,
      'add the `image:` of a container, or omit `boot:`'
    )
  return Object.keys(container).length === 0 ? undefined : container
}

/**
 * Returns the names of the entities that `count` creates, numbered from 1. Without `count`, returns the entity's own
 * name.
 */
function expandNames(
  source: Source,
  path: Path,
  count: number | undefined,
  nics: readonly TopologyNic[]
): string[] {
  const base = path[1] as string
  if (count === undefined) return [base]
  if (count > 1 && nics.some(({ ip, ipv6 }) => [ip, ipv6].some((one) => (one ?? noAddress) !== noAddress))) {
    throw source.errorAt(
      [...path, 'count'],
      'machines made by `count` cannot share one address',
      'omit `ip:` and `ipv6:`; each gets the next free address'
    )
  }
  return copyNames(base, count)
}

function readNics(
  source: Source,
  file: TopologyFile,
  path: Path,
  entity: FileEntity,
  links: LinkReader
): { nics: TopologyNic[]; nicPaths: Path[] } {
  const shortKey = (['ip', 'ipv6', 'link'] as const).find((word) => entity[word] !== undefined)
  if (entity.nics !== undefined && (entity.lan !== undefined || shortKey !== undefined)) {
    throw source.errorAt(
      [...path, 'nics'],
      '`nics:` and `lan:` exclude each other',
      'omit one of them',
      'key'
    )
  }
  if (entity.lan === undefined && shortKey !== undefined) {
    throw source.errorAt(
      [...path, shortKey],
      `${shortKey === 'link' ? 'a link' : 'an address'} without a vLAN`,
      'add `lan:`',
      'key'
    )
  }
  const shortForm =
    entity.lan === undefined
      ? []
      : [
          {
            lan: entity.lan,
            ...addressesOf(entity),
            ...(entity.link === undefined ? {} : { link: entity.link })
          }
        ]
  const nics: readonly FileNic[] = entity.nics ?? shortForm
  if (nics.length > maxNicsPerEntity) {
    throw source.errorAt(
      [...path, 'nics'],
      `${nics.length} vNICs exceed the limit of ${maxNicsPerEntity}`,
      'remove some'
    )
  }
  const nicPaths = nics.map((_, index): Path => (entity.nics === undefined ? path : [...path, 'nics', index]))
  const seen = new Set<string>()
  const read = nics.map((nic, index): TopologyNic => {
    const at = nicPaths[index] as Path
    const nicName = nic.name ?? `eth${index}`
    if (!/^[a-z][a-z0-9.-]{0,14}$/.test(nicName) || nicName === 'lo') {
      throw source.errorAt(
        [...at, 'name'],
        `${JSON.stringify(nicName)} is not a valid name for a vNIC`,
        'use letters, digits, dots and hyphens, at most 15'
      )
    }
    if (seen.has(nicName))
      throw source.errorAt([...at, 'name'], `duplicate vNIC ${nicName}`, 'rename one of them')
    seen.add(nicName)
    checkLan(source, file, at, nic.lan)
    const link = linkOf(links, file, nic, at)
    return { name: nicName, lan: nic.lan, ...addressesOf(nic), ...(link === null ? {} : { link }) }
  })
  return { nics: read, nicPaths }
}

function addressesOf({ ip, ipv6 }: Pick<FileNic, 'ip' | 'ipv6'>): Pick<TopologyNic, 'ip' | 'ipv6'> {
  return { ...(ip === undefined ? {} : { ip }), ...(ipv6 === undefined ? {} : { ipv6 }) }
}

/** Returns the settings of a vNIC's link, with the defaults of its vLAN. */
function linkOf(
  links: LinkReader,
  file: TopologyFile,
  { lan, link }: FileNic,
  at: Path
): LinkSettings | null {
  const defaults = file.lans[lan]?.link
  if (defaults === undefined && link === undefined) return null
  const ofLan = mergeLinkSettings({}, links.read(defaults ?? {}, ['lans', lan, 'link']))
  return linkSettingsOrNull({
    ...mergeLinkSettings(ofLan, links.read(link ?? {}, [...at, 'link'])),
    ...cutOf({ ...defaults, ...link })
  })
}

/** Rejects `restart: failover` for a machine that no other host can take over. */
function checkFailover(source: Source, path: Path, entity: FileEntity, settings: FileSettings): void {
  if (settings.restart !== 'failover') return
  if (settings.on !== undefined)
    throw source.errorAt(
      [...path, entity.restart === undefined ? 'on' : 'restart'],
      `a machine pinned to ${settings.on as string} cannot fail over`,
      'omit `on:`, or use `restart: on-failure`'
    )
  const hasVolumes = hasVolumeMap(settings)
  if (keepOf(settings) !== undefined && entity.snapshot === undefined)
    throw source.errorAt(
      entity.restart === undefined ? path : [...path, 'restart'],
      `a machine with ${hasVolumes ? 'volumes' : '`keep:`'} cannot fail over, because only its host has its files`,
      `give it a \`snapshot:\` of its own, or use \`restart: on-failure\`${hasVolumes ? '' : ' or `keep: false`'}`
    )
}

/** Returns `snapshot:`. No default applies to a machine that stays on its host, or whose kept files a failover would set back. */
function snapshotOf(source: Source, path: Path, { snapshot }: FileEntity, settings: FileSettings): unknown {
  if (settings.on === undefined && (settings.restart ?? 'failover') === 'failover')
    return keepOf(settings) === undefined ? settings.snapshot : snapshot
  if (snapshot === undefined) return undefined
  throw source.errorAt(
    [...path, 'snapshot'],
    'copies are only for machines that fail over to other hosts',
    'omit `snapshot:`, or `on:` and `restart:`'
  )
}

function readMemory(
  source: Source,
  path: Path,
  text: string | undefined,
  {
    image,
    driver,
    filesMiB,
    addedMiB
  }: {
    readonly image: string
    readonly driver: DriverName
    readonly filesMiB: number
    readonly addedMiB: number
  }
): number {
  const memoryMiB =
    text === undefined ? standardMemory(image, driver) + addedMiB : (parseMemoryMiB(text) as number)
  const at = [...path, 'memory']
  if (memoryMiB <= filesMiB)
    throw source.errorAt(
      at,
      `${text} is not enough for its files, which can fill half of the memory`,
      `use ${addedMiB + standardMemory(image, driver)}M, or omit \`memory:\``
    )
  const { minMemoryMiB } = driverTraits[driver]
  if (memoryMiB < minMemoryMiB)
    throw source.errorAt(at, `${text} is not enough for a virtual machine`, `use ${minMemoryMiB}M or more`)
  if (memoryMiB > maxMemoryMiB) throw source.errorAt(at, `${text} exceeds the memory of any host`, 'use less')
  return memoryMiB
}

function readEnv(source: Source, path: Path, env: NonNullable<FileSettings['env']>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(env).map(([key, value]) => {
      if (!isVariableName(key) || key.length > maxVariableLength) {
        throw source.errorAt(
          [...path, key],
          `${JSON.stringify(withoutValue(key))} is not a valid variable name`,
          `use up to ${maxVariableLength} letters, digits, underscores, dots and hyphens, and begin with a letter`,
          'key'
        )
      }
      const text = String(value)
      if (text.includes('\0') || text.length > specLimits.text)
        throw source.errorAt(
          [...path, key],
          `the value of ${key} has a NUL, or over ${specLimits.text} characters`,
          'use a file instead'
        )
      return [key, text]
    })
  )
}

function checkImage(source: Source, path: Path, image: string): void {
  if (!looksLikeReference(image)) return checkName(source, path, image, 'an image')
  if (parseReference(image) === null)
    throw source.errorAt(path, `${JSON.stringify(image)} is not a valid container image`, referenceRemedy)
}
