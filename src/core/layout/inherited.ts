/**
 * Keeps the machines of an earlier release as they are while their entries in the topology file are unchanged. Releases
 * read the same entry differently, and an upgrade brings new images: either would restart a machine and delete its files.
 */
import { findByName } from '../base/find-by-name.ts'
import { isMachine } from '../spec/drivers.ts'
import { isDeepEqual } from '../spec/equality.ts'
import type { ImageHash } from '../spec/image.ts'
import { imageNameOf } from '../spec/image-reference.ts'
import { withUnixLines } from '../spec/line-ends.ts'
import {
  type EntityFile,
  noAddress,
  type Spec,
  type SpecEntity,
  type Topology,
  type TopologyEntity
} from '../spec/spec.ts'
import { addressOf } from './addresses.ts'

/** A machine that keeps values which a new machine with the same entry would not get. */
export interface Inherited {
  /** Its entry with these values. */
  readonly entity: TopologyEntity
  /** The values, with the words of the topology file. */
  readonly words: readonly string[]
  /** It is a node of a lab, as release 0.2.0 imported it. */
  readonly isImported?: true
}

/** Scalars that release 0.1.0 read as numbers, by the core schema of YAML 1.2. */
const yamlNumber = /^(?:[-+]?(?:\.\d+|\d+(?:\.\d*)?)(?:[eE][-+]?\d+)?|0o[0-7]+|0x[\da-fA-F]+)$/

/**
 * Returns the machines among `former`, which an earlier release defined, that differ from their entries only by the way in
 * which that release read them, or by the content of their images. `images`: this host's images by name.
 */
export function findInherited(
  topology: Topology,
  former: readonly SpecEntity[],
  images: ReadonlyMap<string, ImageHash>
): Inherited[] {
  const imported = findImported(topology, former)
  const names = new Set(imported.map(({ entity }) => entity.name))
  const others = topology.entities.filter(({ name }) => !names.has(name))
  return [...imported, ...findSameEntries(others, former, images)]
}

/** Returns the nodes of a lab that run as release 0.2.0 would import them today. */
function findImported({ entities, former: lab }: Topology, former: readonly SpecEntity[]): Inherited[] {
  return entities.flatMap(({ name }) => {
    const [entry, running] = [findByName(lab?.entities ?? [], name), findByName(former, name)]
    if (entry === undefined || running === undefined || !isMachine(entry)) return []
    if (!isSameEntry(entry, running) || !hasSameNics(entry, running)) return []
    const entity = { ...withValuesOf(entry, running), keptRoutes: running.routes }
    return [{ entity, words: ['addresses and script of the former import'], isImported: true }]
  })
}

/** That release moved addresses from the script to the vNICs, so a changed address is a changed script. */
function hasSameNics(entry: TopologyEntity, running: SpecEntity): boolean {
  return (
    entry.nics.length === running.nics.length &&
    entry.nics.every(({ name, lan, ip, ipv6 }) => {
      const nic = findByName(running.nics, name)
      return (
        nic?.lan === lan &&
        (ip === undefined || ip === addressOf(nic, false)) &&
        (ipv6 === undefined || ipv6 === addressOf(nic, true))
      )
    })
  )
}

function findSameEntries(
  entities: readonly TopologyEntity[],
  former: readonly SpecEntity[],
  images: ReadonlyMap<string, ImageHash>
): Inherited[] {
  return entities.flatMap((entity) => {
    const running = findByName(former, entity.name)
    if (running === undefined || !isMachine(entity) || !isSameEntry(entity, running)) return []
    const { env, files, run, memoryMiB, image } = running
    const words = [
      ...(image.hash === (images.get(entity.image) ?? null) ? [] : [`image ${image.name}`]),
      ...(memoryMiB === entity.memoryMiB ? [] : ['memory']),
      ...(running.limitsPrograms === entity.limitsPrograms ? [] : ['memory limit']),
      ...Object.keys(env).flatMap((name) => (env[name] === entity.env[name] ? [] : [`${name}=${env[name]}`])),
      ...files.flatMap((file, index) => (isDeepEqual(file, entity.files[index]) ? [] : [file.path])),
      ...(run === (entity.run ?? '') ? [] : ['run'])
    ]
    return words.length === 0 ? [] : [{ entity: withValuesOf(entity, running), words }]
  })
}

function withValuesOf(entity: TopologyEntity, running: SpecEntity): TopologyEntity {
  const { env, files, run, memoryMiB, image } = running
  const imageHash = image.hash === null ? {} : { imageHash: image.hash }
  const { limitsPrograms: _, ...entry } = entity
  const limit = running.limitsPrograms === undefined ? {} : { limitsPrograms: running.limitsPrograms }
  return { ...entry, env, files, run, memoryMiB, ...limit, ...imageHash }
}

/** Returns the topology with the values that these machines keep. The vLANs of imported ones keep their subnets. */
export function withInherited(
  topology: Topology,
  inherited: readonly Inherited[],
  running: Spec | null
): Topology {
  const kept = new Map(inherited.map(({ entity }) => [entity.name, entity]))
  const imported = inherited.flatMap(({ entity, isImported }) => (isImported === true ? [entity] : []))
  const keptLans = new Set(imported.flatMap(({ nics }) => nics.map(({ lan }) => lan)))
  const allLans = topology.lans.map((lan) => {
    if (!keptLans.has(lan.name)) return lan
    const { subnet: _, ipv6: __, ...words } = findByName(topology.former?.lans ?? [], lan.name) ?? lan
    const { subnet, ipv6 } = findByName(running?.lans ?? [], lan.name) ?? {}
    return { ...words, ...(subnet === undefined ? {} : { subnet }), ...(ipv6 === undefined ? {} : { ipv6 }) }
  })
  // The other machines get no address from a subnet that only stays for these.
  const withoutNewAddresses = (entity: TopologyEntity): TopologyEntity => ({
    ...entity,
    nics: entity.nics.map((nic) => {
      if (!keptLans.has(nic.lan)) return nic
      const { subnet, ipv6 } = findByName(topology.lans, nic.lan) ?? {}
      const { ip, ...unnumbered } = nic
      const fits = ip === noAddress || subnet === findByName(allLans, nic.lan)?.subnet
      if (!isMachine(entity)) return fits ? nic : unnumbered
      return {
        ...(fits ? nic : unnumbered),
        ...(subnet === undefined ? { ip: noAddress } : {}),
        ...(ipv6 === undefined ? { ipv6: noAddress } : {})
      }
    })
  })
  // That release connected no machine to the real network.
  const newLans = new Set(
    topology.entities.flatMap((one) =>
      isMachine(one) && !findByName(imported, one.name) ? one.nics.map(({ lan }) => lan) : []
    )
  )
  const isNeeded = ({ optional, nics }: TopologyEntity): boolean =>
    optional !== true ||
    imported.length === 0 ||
    nics.some(({ lan }) => newLans.has(lan) && !keptLans.has(lan))
  const entities = topology.entities.filter(isNeeded).map((entity) => {
    const one = kept.get(entity.name) ?? entity
    return findByName(imported, one.name) === one ? one : withoutNewAddresses(one)
  })
  // That release left out the vNICs above its limit, and their vLANs.
  const used = new Set(entities.flatMap(({ nics }) => nics.map(({ lan }) => lan)))
  const lans = allLans.filter(({ name }) => imported.length === 0 || used.has(name))
  // A large lab has another order now. Kept machines stay in theirs, so an unchanged lab gives the same specification.
  const order = new Map(topology.former?.entities.map(({ name }, index) => [name, index]))
  const rank = (entity: TopologyEntity): number =>
    (findByName(imported, entity.name) === entity ? order.get(entity.name) : undefined) ?? order.size
  return { ...topology, lans, entities: entities.toSorted((one, other) => rank(one) - rank(other)) }
}

/** Returns whether release 0.1.0 or 0.2.0 could have read the values of a running machine from this entry. */
function isSameEntry(entry: TopologyEntity, running: SpecEntity): boolean {
  const { env, files, run = '', memoryMiB, written = {} } = entry
  // The memory that was added for the files of the image depends on the image and on the release.
  const hasSameMemory =
    running.memoryMiB >= (written.memoryMiB ?? memoryMiB) && running.memoryMiB <= memoryMiB
  return (
    running.image.name === imageNameOf(entry.image) &&
    hasSameMemory &&
    (running.run === run || running.run === written.run) &&
    Object.keys(running.env).length === Object.keys(env).length &&
    Object.entries(env).every(([name, text]) =>
      [text, asScalar(text)].some((one) => one === running.env[name])
    ) &&
    running.files.length === files.length &&
    files.every((file, index) => {
      const original = written.files?.find(({ path }) => path === file.path) ?? file
      return readingsOf(original).some((reading) => isDeepEqual(reading, running.files[index]))
    })
  )
}

/** Returns the value of a variable in release 0.1.0, which printed the numbers and booleans of YAML again. */
function asScalar(text: string): string {
  if (/^(?:True|TRUE|False|FALSE)$/.test(text)) return text.toLowerCase()
  return yamlNumber.test(text) ? String(Number(text)) : text
}

/** Release 0.1.0 converted no file, and 0.2.0 every text file. */
function readingsOf(file: EntityFile): EntityFile[] {
  return [file, { ...file, data: withUnixLines(file.data) }]
}
