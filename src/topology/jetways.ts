/**
 * Reads the jetways of a topology file.
 */
import { noAddress } from '#core/spec/spec.ts'
import { nearestNames } from '#core/base/suggest.ts'
import { hostBridge, interfaceVariable, isHostInterface } from '#core/spec/host-interface.ts'
import { tinyImage } from '#core/spec/image.ts'
import { isInterface, maxNameLength } from '#core/base/name.ts'
import { isMachine } from '#core/spec/drivers.ts'
import {
  isSamePort,
  parsePublishedPort,
  type PublishedPort,
  publishedPortHint
} from '#core/spec/published-port.ts'
import type { PlacedEntity } from './entities.ts'
import { checkLan, checkName, reserveName } from './names.ts'
import type { FileEntity, FileJetway, FileLan, TopologyFile } from './schema.ts'
import type { Path, Source } from './yaml/source.ts'

/** Returns the file with a jetway for the `ports:` of each machine. Throws ViolinError `topology-invalid`. */
export function expandPorts(source: Source, file: TopologyFile): TopologyFile {
  const jetways = new Map(Object.entries(file.jetways ?? {}))
  for (const section of ['hosts', 'routers'] as const)
    for (const [name, entity] of Object.entries(file[section] ?? {})) {
      if (entity?.ports === undefined) continue
      const path = [section, name]
      checkName(source, path, name, 'a machine', 'key')
      const jetway = `${name.slice(0, maxNameLength - '-ports'.length)}-ports`
      if (jetways.has(jetway))
        throw source.errorAt(
          [...path, 'ports'],
          `\`ports:\` needs the name ${jetway} for its jetway`,
          'rename the other one',
          'key'
        )
      jetways.set(jetway, jetwayFor(source, file, path, entity))
      source.redirect(['jetways', jetway], path)
    }
  return { ...file, jetways: Object.fromEntries(jetways) }
}

function jetwayFor(source: Source, file: TopologyFile, path: Path, entity: FileEntity): FileJetway {
  const at = [...path, 'ports']
  const { count, ports = [], nics = [entity] } = entity
  if (count !== undefined && count > 1)
    throw source.errorAt(at, 'machines made by `count` cannot share ports', 'list them one by one', 'key')
  const lan = nics.find((nic) => {
    // An unknown vLAN is reported with the machine.
    const { cable, subnet, ipv6 } = file.lans[nic.lan ?? ''] ?? { subnet: '' }
    return cable !== true && nic.ip !== noAddress && (subnet ?? ipv6) !== undefined
  })?.lan
  if (lan === undefined)
    throw source.errorAt(
      at,
      '`ports:` needs an address on a vLAN that is no cable',
      'add `lan:` with a `subnet:`',
      'key'
    )
  const published = ports.map((port, index) => {
    const text = port.replace(/:(?=[^:]*$)/, `:${path[1]}${count ?? ''}:`)
    if (parsePublishedPort(text) !== null) return text
    throw source.errorAt(
      [...at, index],
      `${JSON.stringify(port)} is not a port of the host with one of the machine`,
      'write it as 8080:80, 127.0.0.1:8080:80 or 5300:53/udp'
    )
  })
  return { lan, mode: 'ports', ports: published }
}

/** Returns the jetways, which are stored as entities. Throws ViolinError `topology-invalid`. */
export function readJetways(
  source: Source,
  file: TopologyFile,
  usedNames: Map<string, Path>
): PlacedEntity[] {
  const interfaces = new Set<string>()
  return Object.entries(file.jetways ?? {}).map(([jetwayName, jetway]) => {
    const path = ['jetways', jetwayName]
    checkName(source, path, jetwayName, 'a jetway', 'key')
    reserveName(source, usedNames, jetwayName, path)
    checkLan(source, file, path, jetway.lan)
    if (jetway.interface !== undefined) checkInterface(source, path, jetway, interfaces)
    else checkMode(source, path, jetway, file.lans[jetway.lan] as FileLan)
    const {
      lan,
      on,
      mode,
      bridge = jetway.interface === undefined ? '' : hostBridge,
      ports,
      ip,
      optional = false,
      enabled = optional || undefined
    } = jetway
    return {
      entity: {
        name: jetwayName,
        kind: 'jetway',
        driver: 'tap',
        image: tinyImage.name,
        memoryMiB: 1,
        ...(on === undefined ? {} : { on }),
        ...(optional ? { optional } : {}),
        nics: [{ name: 'lan', lan, ...(ip === undefined ? {} : { ip }) }],
        env: jetway.interface === undefined ? {} : { [interfaceVariable]: jetway.interface },
        files: [],
        jetway: {
          mode,
          bridge,
          ...(ports === undefined ? {} : { ports }),
          ...(enabled === undefined ? {} : { enabled })
        }
      },
      path,
      nicPaths: [path]
    }
  })
}

/** Checks a jetway with `interface:`, and adds that name to `used`. */
function checkInterface(source: Source, path: Path, jetway: FileJetway, used: Set<string>): void {
  const { interface: name = '', mode, optional } = jetway
  const at = [...path, 'interface']
  if (mode !== 'bridge')
    throw source.errorAt(
      at,
      `mode ${mode} does not use \`interface:\``,
      'omit it, or use `mode: bridge`',
      'key'
    )
  for (const word of ['bridge', 'on', 'ports'] as const)
    if (jetway[word] !== undefined)
      throw source.errorAt(
        [...path, word],
        `a jetway with \`interface:\` does not use \`${word}:\``,
        'omit it',
        'key'
      )
  if (optional === true && jetway.enabled !== undefined)
    throw source.errorAt([...path, 'optional'], '`optional:` replaces `enabled:`', 'omit one of them', 'key')
  if (!isHostInterface(name))
    throw source.errorAt(
      at,
      `${JSON.stringify(name)} is not a valid interface name`,
      'write it as lab0, without vj or violin at its start'
    )
  if (used.has(name)) throw source.errorAt(at, `duplicate interface ${name}`, 'choose another name')
  used.add(name)
}

/** Words that only one mode of a jetway has, with the remedy where the word is missing or superfluous. */
const ownWords = {
  bridge: { mode: 'bridge', without: 'mode bridge needs the name of a bridge', remedy: 'add `bridge: br0`' },
  ports: {
    mode: 'ports',
    without: 'mode ports needs a list of ports',
    remedy: 'add `ports: ["8080:web:80"]`'
  }
} as const

function checkMode(source: Source, path: Path, jetway: FileJetway, lan: FileLan): void {
  const { mode, bridge, on, ip, optional = false } = jetway
  if (optional && (mode !== 'nat' || on !== undefined || jetway.enabled !== undefined))
    throw source.errorAt(
      [...path, 'optional'],
      '`optional:` is for mode nat or `interface:`, without `on:` and `enabled:`',
      'omit one of them',
      'key'
    )
  if (mode === 'nat' && lan.subnet === undefined)
    throw source.errorAt(
      [...path, 'mode'],
      'mode nat needs IPv4, which the vLAN does not have',
      'add `subnet:` to the vLAN, or use `mode: bridge`'
    )
  if (mode === 'ports' && lan.subnet === undefined && lan.ipv6 === undefined)
    throw source.errorAt(
      [...path, 'mode'],
      'mode ports needs addresses, which the vLAN does not have',
      'add `subnet:` to the vLAN'
    )
  for (const [word, needed] of Object.entries(ownWords)) {
    const isPresent = jetway[word as keyof typeof ownWords] !== undefined
    if (mode === needed.mode && !isPresent)
      throw source.errorAt([...path, 'mode'], needed.without, needed.remedy, 'key')
    if (mode !== needed.mode && isPresent)
      throw source.errorAt(
        [...path, word],
        `mode ${mode} does not use \`${word}:\``,
        `omit it, or use \`mode: ${needed.mode}\``,
        'key'
      )
  }
  if (mode === 'ports' && on !== undefined)
    throw source.errorAt(
      [...path, 'on'],
      'mode ports opens the ports on the host that applies the file',
      'omit `on:`, and run `violin up FILE` on that host',
      'key'
    )
  if (mode !== 'ports' && !optional && on === undefined)
    throw source.errorAt(path, '`on:` is missing', 'add it')
  if (mode === 'bridge' && ip !== undefined)
    throw source.errorAt(
      [...path, 'ip'],
      'mode bridge does not use an address on the vLAN',
      'omit `ip:`',
      'key'
    )
  if (bridge !== undefined && (!isInterface(bridge) || bridge === hostBridge))
    throw source.errorAt(
      [...path, 'bridge'],
      `${JSON.stringify(bridge)} is not a valid interface name`,
      'write it as br0'
    )
}

/** Checks that published ports differ, and lead to machines on the vLAN of their jetway. */
export function checkPorts(source: Source, entities: readonly PlacedEntity[]): void {
  const seen: PublishedPort[] = []
  for (const { entity, path } of entities)
    for (const [index, text] of (entity.jetway?.ports ?? []).entries()) {
      const at = [...path, 'ports', index]
      const port = parsePublishedPort(text)
      if (port === null)
        throw source.errorAt(at, `${JSON.stringify(text)} is not a published port`, publishedPortHint)
      const lan = entity.nics[0]?.lan as string
      const onLan = entities.flatMap(({ entity: { name, driver, nics } }) =>
        isMachine({ driver }) && nics.some((nic) => nic.lan === lan) ? [name] : []
      )
      if (!onLan.includes(port.entity))
        throw source.errorAt(
          at,
          `${port.entity} is not a machine on ${lan}`,
          `choose one of ${nearestNames(port.entity, onLan)}, or another \`lan:\``
        )
      const target = entities.find((one) => one.entity.name === port.entity)?.entity
      if (target?.nics.find((nic) => nic.lan === lan)?.ip === noAddress)
        throw source.errorAt(at, `${port.entity} has no address on ${lan}`, 'remove its `ip: none`')
      if (seen.some((other) => isSamePort(other, port)))
        throw source.errorAt(at, `duplicate port ${port.port} of the host`, 'choose another one')
      seen.push(port)
    }
}

/** Rejects two open bridges on one vLAN, which would create a loop through the real network. */
export function checkBridges(source: Source, entities: readonly PlacedEntity[]): void {
  const openBridges = new Map<string, string>()
  for (const { entity, path } of entities) {
    const { jetway, name: jetwayName, nics } = entity
    if (jetway?.mode !== 'bridge' || jetway.enabled !== true) continue
    const lan = nics[0]?.lan as string
    const other = openBridges.get(lan)
    if (other !== undefined)
      throw source.errorAt(
        [...path, 'enabled'],
        `${lan} already has an open bridge, ${other}; a second one would create a loop`,
        'enable only one of them'
      )
    openBridges.set(lan, jetwayName)
  }
}
