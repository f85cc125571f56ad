/**
 * Encodes an entity in a VIOLIN's record. Each text is checked by its own grammar, because it becomes part of a guest's
 * configuration or of a path.
 */
import { fromFields } from '../../base/fields.ts'
import { isVariableName } from '../../spec/programs.ts'
import { containerWords, type EntityWords, entityWords, restartPolicies } from '../../spec/words.ts'
import { drivers, isMachine } from '../../spec/drivers.ts'
import { isHostId } from '../../admission/host-id.ts'
import { hex, unhex } from '../../base/derive.ts'
import type { HostId } from '../../base/ids.ts'
import { type ImageHash, type ImageRef, tinyImage } from '../../spec/image.ts'
import {
  type Device,
  type EntityFile,
  type EntityKind,
  type Jetway,
  type SpecEntity,
  type SpecNic,
  type SpecRoute,
  jetwayModes,
  maxNicsPerEntity
} from '../../spec/spec.ts'
import { maxPublishedPorts, parsePublishedPort } from '../../spec/published-port.ts'
import { maxNicName, specLimits } from '../../spec/limits.ts'
import { maxFileSets, readPath } from '../../spec/stored-files.ts'
import { isAddress, isPrefix } from '../../ip/address.ts'
import {
  MalformedDataError,
  addUnique,
  readBoolean,
  readBytes,
  readExtensibleMap,
  readInteger,
  readList,
  readMap,
  readName,
  readOneOf,
  readOpenMap,
  readOptional,
  readText
} from '../../base/cbor.ts'
import { isInterface, maxNameLength } from '../../base/name.ts'
import { anyExit } from '../../networks/exits.ts'
import { readOperationId } from './checkpoint-body.ts'
import { readHostIndexes } from './host-list.ts'
import { linkFromWire, linkToWire } from './link-body.ts'
import { bindsFromWire, volumesFromWire, volumeToWire } from './volume-body.ts'
import { readMapWithWords, readWithoutNul, wordsToWire } from './words.ts'

const entityKinds: readonly EntityKind[] = ['host', 'router', 'jetway']
/** The fields that every release writes, besides words. */
const entityFields = [
  'name',
  'kind',
  'driver',
  'image',
  'memoryMiB',
  'nics',
  'routes',
  'env',
  'files',
  'run',
  'hosts',
  'pinned',
  'restart',
  'stopped',
  'generation',
  'click',
  'jetway',
  'by'
] as const
/** The fields that format 1 lacks. */
const laterFields = [
  'container',
  'limitsPrograms',
  'keptSince',
  'keptOn',
  'keptAs',
  'keptUntilChange',
  'volumes',
  'binds',
  'rollback',
  'starts',
  'toInternet',
  'fileSets',
  'hasArchives',
  'computesRoutes',
  'exit',
  'device'
] as const

/** The variable of a stopped entity that stores `waitsFor`, which has no field in the record. */
const waitsForVariable = 'VIOLIN_WAITS_FOR'

/** Encodes an entity as plain data for CBOR. `indexesOf` returns the indexes of hosts in the record's list. */
export function entityToWire(
  entity: SpecEntity,
  indexesOf: (hosts: readonly HostId[]) => readonly number[]
): unknown {
  return {
    ...entity.unknown,
    ...wordsToWire(entityWords, entity),
    ...(entity.limitsPrograms === undefined ? {} : { limitsPrograms: entity.limitsPrograms }),
    ...(entity.container === undefined ? {} : { container: wordsToWire(containerWords, entity.container) }),
    ...(entity.exit === undefined ? {} : { exit: true }),
    ...(entity.keptSince === undefined ? {} : { keptSince: entity.keptSince }),
    ...(entity.keptAs === undefined ? {} : { keptAs: entity.keptAs }),
    ...(entity.keptUntilChange === undefined ? {} : { keptUntilChange: true }),
    ...(entity.volumes === undefined ? {} : { volumes: entity.volumes.map(volumeToWire) }),
    ...(entity.binds === undefined ? {} : { binds: entity.binds }),
    ...(entity.rollback === undefined ? {} : { rollback: entity.rollback }),
    // The previous release rejects a further field inside `jetway`.
    ...(entity.jetway?.toInternet && { toInternet: true }),
    ...(entity.starts === undefined ? {} : { starts: entity.starts }),
    ...(entity.fileSets === undefined ? {} : { fileSets: entity.fileSets.map((set) => unhex(set)) }),
    ...(entity.hasArchives === undefined ? {} : { hasArchives: true }),
    ...(entity.computesRoutes === undefined ? {} : { computesRoutes: true }),
    ...(entity.device === undefined ? {} : { device: deviceToWire(entity.device) }),
    ...({
      name: entity.name,
      kind: entity.kind,
      driver: entity.driver,
      image: imageToWire(entity.image),
      memoryMiB: entity.memoryMiB,
      nics: entity.nics.map(({ name, lan, ips, link, unknown }) => ({
        ...unknown,
        name,
        lan,
        ips,
        ...linkToWire(link)
      })),
      routes: entity.routes.map(({ to, via }) => ({ to, via })),
      env:
        entity.waitsFor === undefined
          ? entity.env
          : { ...entity.env, [waitsForVariable]: entity.waitsFor.join(' ') },
      files: entity.files.map(({ path, mode, data }) => ({ path, mode, data })),
      run: entity.run,
      hosts: indexesOf(entity.hosts),
      pinned: entity.pinned,
      restart: entity.restart,
      stopped: entity.stopped === true,
      generation: entity.generation,
      click: entity.click ?? null,
      jetway: entity.jetway === undefined ? null : jetwayToWire(entity.jetway),
      by: entity.by === undefined ? [] : indexesOf([entity.by])
    } satisfies Record<
      Exclude<
        keyof SpecEntity,
        keyof EntityWords | (typeof laterFields)[number] | 'shared' | 'waitsFor' | 'unknown'
      >,
      unknown
    >),
    ...(entity.keptOn === undefined ? {} : { keptOn: indexesOf([entity.keptOn]) })
  }
}

/** Hosts only compare these names with those of their files, so they never become a path. */
function keptNamesFromWire(value: unknown): string[] {
  return readList(value, 'keptAs', 1, specLimits.formerNames).map((name) => readText(name, 'keptAs', 256))
}

const readCount = (value: unknown, name: string): number | undefined =>
  readOptional(value, (count) => readInteger(count, name, 1, Number.MAX_SAFE_INTEGER))

/** Decodes an entity. Throws {@link MalformedDataError}. */
export function entityFromWire(
  value: unknown,
  hosts: readonly HostId[],
  lans: ReadonlySet<string>
): SpecEntity {
  const {
    values,
    fields: wire,
    unknown
  } = readMapWithWords(value, 'entity', entityWords, entityFields, laterFields)
  const { container = null, limitsPrograms, keptSince = null, keptOn = null, fileSets = null } = wire
  const stopped = readBoolean(wire.stopped, 'stopped')
  const variables = envFromWire(wire.env)
  const { [waitsForVariable]: awaited, ...ownVariables } = variables
  const nicNames = new Set<string>()
  const entity = fromFields<SpecEntity, EntityWords>(
    {
      name: readName(wire.name, 'name of an entity'),
      kind: readOneOf(wire.kind, 'kind of entity', entityKinds),
      driver: readOneOf(wire.driver, 'driver', drivers),
      image: imageFromWire(wire.image),
      memoryMiB: readInteger(wire.memoryMiB, 'memory', 1, specLimits.memoryMiB),
      limitsPrograms:
        limitsPrograms === undefined ? undefined : readBoolean(limitsPrograms, 'limitsPrograms'),
      nics: readList(wire.nics, 'nics', 0, maxNicsPerEntity).map((item) => {
        const nic = nicFromWire(item, lans)
        addUnique(nicNames, nic.name)
        return nic
      }),
      routes: readList(wire.routes, 'routes', 0, specLimits.routes).map(routeFromWire),
      computesRoutes: readBoolean(wire.computesRoutes ?? false, 'computesRoutes') || undefined,
      env: stopped ? ownVariables : variables,
      files: readList(wire.files, 'files', 0, specLimits.files).map(fileFromWire),
      run: readWithoutNul(wire.run, 'run script'),
      shared: undefined,
      fileSets: readOptional(fileSets, fileSetsFromWire),
      hasArchives: readBoolean(wire.hasArchives ?? false, 'hasArchives') || undefined,
      hosts: readHostIndexes(wire.hosts, hosts, 1, specLimits.hostsPerEntity),
      pinned: readBoolean(wire.pinned, 'pinned'),
      restart: readOneOf(wire.restart, 'restart', restartPolicies),
      keptSince: readCount(keptSince, 'keptSince'),
      keptOn: readOptional(keptOn, (list) => readHostIndexes(list, hosts, 1, 1)[0]),
      keptAs: readOptional(wire.keptAs ?? null, keptNamesFromWire),
      keptUntilChange: readBoolean(wire.keptUntilChange ?? false, 'keptUntilChange') || undefined,
      volumes: readOptional(wire.volumes ?? null, volumesFromWire),
      binds: readOptional(wire.binds ?? null, bindsFromWire),
      rollback: readOptional(wire.rollback ?? null, readOperationId),
      stopped: stopped || undefined,
      waitsFor: stopped ? awaited?.split(' ') : undefined,
      generation: readInteger(wire.generation, 'generation', 0, specLimits.generation),
      starts: readCount(wire.starts ?? null, 'starts'),
      container: readOptional(
        container,
        (map) => readMapWithWords(map, 'container', containerWords, []).values
      ),
      click: readOptional(wire.click, programFromWire),
      jetway: readOptional(wire.jetway, (map) => jetwayFromWire(map, wire.toInternet ?? false)),
      exit: readBoolean(wire.exit ?? false, 'exit') || undefined,
      device: readOptional(wire.device ?? null, deviceFromWire),
      by: readHostIndexes(wire.by, hosts, 0, 1)[0],
      unknown
    },
    values
  )
  if (entity.volumes !== undefined && entity.keptSince === undefined)
    throw new MalformedDataError('a machine with volumes must keep its files')
  return checkJetwayEntity(entity)
}

/** Reads a path that is safe in a shell script. */
function programFromWire(value: unknown): string {
  const program = readText(value, 'program', specLimits.path)
  if (!/^(\/[A-Za-z0-9][A-Za-z0-9._+-]*)+$/.test(program))
    throw new MalformedDataError('the path of a program is not valid')
  return program
}

function jetwayToWire({ mode, bridge, enabled, ports }: Jetway): unknown {
  return { mode, bridge, enabled, ...(ports === undefined ? {} : { ports }) }
}

function jetwayFromWire(value: unknown, toInternet: unknown): Jetway {
  const { fields: wire, unknown = {} } = readExtensibleMap(value, 'jetway', ['mode', 'bridge', 'enabled'])
  const mode = readOneOf(wire.mode, 'mode', jetwayModes)
  const { ports, ...others } = unknown
  if (Object.keys(others).length > 0 || (mode === 'ports') !== (ports !== undefined))
    throw new MalformedDataError('the fields of a jetway do not fit its mode')
  const bridge = readText(wire.bridge, 'bridge', maxNicName)
  if (mode === 'bridge' ? !isInterface(bridge) : bridge !== '')
    throw new MalformedDataError('the bridge is not a valid interface name')
  const enabled = readBoolean(wire.enabled, 'enabled')
  const jetway = { mode, bridge, enabled, ...(ports === undefined ? {} : { ports: portsFromWire(ports) }) }
  return readBoolean(toInternet, 'toInternet') ? { ...jetway, toInternet: true } : jetway
}

function portsFromWire(value: unknown): string[] {
  return readList(value, 'ports', 1, maxPublishedPorts).map((item) => {
    const port = readText(item, 'port', specLimits.text)
    if (parsePublishedPort(port) === null) throw new MalformedDataError('a published port is not valid')
    return port
  })
}

function deviceToWire({ key, exit }: Device): unknown {
  return { key: unhex(key), exit: exit ?? null }
}

function deviceFromWire(value: unknown): Device {
  const wire = readMap(value, 'device', ['key', 'exit'])
  const key = hex(readBytes(wire.key, 'key of a device', 32, 32))
  if (wire.exit === null) return { key }
  const exit = readText(wire.exit, 'exit of a device', specLimits.path)
  if (exit !== anyExit && !isHostId(exit)) throw new MalformedDataError('the exit of a device is not a host')
  return { key, exit }
}

/** Checks that doors, and only these, have one vNIC, one pinned host and no machine. A device can have several hosts. */
function checkJetwayEntity(entity: SpecEntity): SpecEntity {
  const { kind, driver, jetway, device, nics, hosts, pinned } = entity
  const isJetway = kind === 'jetway'
  if ((jetway !== undefined) !== isJetway || (isJetway && driver !== 'tap') || kind + driver === 'routertap')
    throw new MalformedDataError('the driver of a jetway is not valid')
  if (device !== undefined && kind + driver !== 'hosttap')
    throw new MalformedDataError('the driver of a device is not valid')
  if (!isMachine(entity) && (nics.length !== 1 || (hosts.length !== 1 && device === undefined) || !pinned))
    throw new MalformedDataError('a jetway or attachment must have one vNIC and one host')
  return entity
}

/** Encodes an image by name and hash; null: `tiny`, which each host builds itself. */
function imageToWire({ name, hash }: ImageRef): unknown {
  return hash === null ? null : { name, hash: unhex(hash) }
}

function imageFromWire(value: unknown): ImageRef {
  if (value === null) return tinyImage
  const wire = readMap(value, 'image', ['name', 'hash'])
  const name = readName(wire.name, 'name of an image')
  if (name === tinyImage.name) throw new MalformedDataError('the image tiny must not have a hash')
  return { name, hash: hex(readBytes(wire.hash, 'hash of an image', 32, 32)) as ImageHash }
}

function nicFromWire(value: unknown, lans: ReadonlySet<string>): SpecNic {
  const { fields: wire, unknown: others = {} } = readExtensibleMap(value, 'nic', [
    'name',
    'lan',
    'ips',
    'link'
  ])
  const { linkSeed, linkCarrier, linkModel, ...unknown } = others
  const name = readName(wire.name, 'name of a nic')
  if (name.length > maxNicName) throw new MalformedDataError('name of a nic is too long')
  const lan = readText(wire.lan, 'lan', maxNameLength)
  if (!lans.has(lan)) throw new MalformedDataError('a vNIC refers to an unknown vLAN')
  const ips = readList(wire.ips, 'ips', 0, specLimits.ipsPerNic).map((item) => {
    const ip = readText(item, 'ip', 49)
    if (!isPrefix(ip)) throw new MalformedDataError('the address of a vNIC has no prefix length')
    return ip
  })
  const link = linkFromWire({ link: wire.link, linkSeed, linkCarrier, linkModel })
  return {
    name,
    lan,
    ips,
    ...(link === null ? {} : { link }),
    ...(Object.keys(unknown).length === 0 ? {} : { unknown })
  }
}

function routeFromWire(value: unknown): SpecRoute {
  const wire = readMap(value, 'route', ['to', 'via'])
  const to = readText(wire.to, 'to', 49)
  const via = readText(wire.via, 'via', 45)
  if (to !== 'default' && !isPrefix(to))
    throw new MalformedDataError('the destination of a route is not a prefix')
  if (!isAddress(via)) throw new MalformedDataError('the next hop of a route is not an address')
  return { to, via }
}

function envFromWire(value: unknown): Readonly<Record<string, string>> {
  const env: Record<string, string> = {}
  for (const [name, text] of Object.entries(readOpenMap(value, 'env', specLimits.env))) {
    if (!isVariableName(name) || name.length > 255) throw new MalformedDataError('name of a variable')
    // Avoids a plain assignment, because `__proto__` is a valid name of a variable.
    Object.defineProperty(env, name, {
      value: readWithoutNul(text, 'value of a variable'),
      enumerable: true,
      configurable: true,
      writable: true
    })
  }
  return env
}

function fileFromWire(value: unknown): EntityFile {
  const wire = readMap(value, 'file', ['path', 'mode', 'data'])
  const mode = readInteger(wire.mode, 'mode', 0, 0o7777)
  return { path: readPath(wire.path), mode, data: readBytes(wire.data, 'data', 0, 65_536) }
}

function fileSetsFromWire(value: unknown): ImageHash[] {
  return readList(value, 'file sets', 1, maxFileSets).map(
    (hash) => hex(readBytes(hash, 'hash of a file set', 32, 32)) as ImageHash
  )
}
