/** Decides which volume each mount of a topology gets: one that the VIOLIN has, an idle one of the same name, or a new one. */
import { ViolinError } from '../base/errors.ts'
import { fromFields } from '../base/fields.ts'
import { findByName } from '../base/find-by-name.ts'
import type { HostId } from '../base/ids.ts'
import { listFirst } from '../base/list-first.ts'
import { sharedIdentity } from '../spec/shared-identity.ts'
import { isNamespace } from '../spec/drivers.ts'
import {
  nextVersion,
  type Spec,
  type SpecEntity,
  survivesHost,
  type Topology,
  type TopologyEntity
} from '../spec/spec.ts'
import { parseTmpfs } from '../spec/tmpfs.ts'
import { type SpecVolume, type VolumeFormat, volumeGroups, type VolumeMount } from '../spec/volumes.ts'
import { isMountPoint, maxVolumes } from '../spec/words.ts'
import { isOneOff } from '../spec/service-words.ts'

type Volume = Omit<SpecVolume, 'path'>
/** The named volumes that no machine mounts, as the next version would have them. */
export type IdleVolumes = ReadonlyMap<string, Volume>

interface Use {
  readonly machine: TopologyEntity
  readonly mount: VolumeMount
}

const maxNamed = 3

/** Returns the named volumes that a topology mounts, and the current version does not. */
export function newlyMounted({ entities, hasOwnVolumes }: Topology, current: Spec | null): string[] {
  if (hasOwnVolumes) return []
  const mounted = namedVolumesOf(current)
  const names = entities.flatMap(({ volumes = [] }) =>
    volumes.flatMap(({ name, mirror }) => (mirror === undefined ? (name ?? []) : []))
  )
  return [...new Set(names)].filter((name) => !mounted.has(name))
}

export function namedVolumesOf(spec: Spec | null): Map<string, SpecVolume> {
  const all = spec?.entities.flatMap(({ volumes = [] }) => volumes) ?? []
  return new Map(all.filter(({ scope }) => scope !== 'machine').map((volume) => [volume.name, volume]))
}

/**
 * Adds an anonymous volume for each `VOLUME` of an image whose machine gets fresh roots, unless the path has a mount.
 * `declared`: these paths, by the name of each machine.
 */
export function withImageVolumes(
  topology: Topology,
  declared: ReadonlyMap<string, readonly string[]>
): Topology {
  const entities = topology.entities.map((entity) => {
    const { name, keep, volumes = [], binds = [], shared = [], files, container } = entity
    if (keep !== 'until-change') return entity
    const mounts = [...volumes, ...binds, ...shared, ...files, ...(container?.tmpfs ?? []).map(parseTmpfs)]
    const paths = new Set(declared.get(name)?.map((path) => path.replace(/\/+$/, '')))
    const added = [...paths].filter((path) => isMountPoint(path) && !mounts.some((one) => one.path === path))
    if (added.length === 0) return entity
    return { ...entity, volumes: [...volumes, ...added.map((path) => ({ path }))].slice(0, maxVolumes) }
  })
  return { ...topology, entities }
}

/** Returns the volumes of each machine that has any. Throws ViolinError `topology-invalid`. */
export function resolveVolumes(
  topology: Topology,
  previous: Spec | null,
  idle: IdleVolumes
): Map<string, SpecVolume[]> {
  assertGroupsAgree(topology.entities)
  const formerOf = ({ name, formerName = name }: TopologyEntity): SpecEntity | undefined =>
    findByName(previous?.entities ?? [], name) ?? findByName(previous?.entities ?? [], formerName)
  const uses = topology.entities.flatMap((machine) =>
    (machine.volumes ?? []).map((mount) => ({ machine, mount }))
  )
  const named = namedVolumesOf(previous)
  const usedNames = new Set(previous?.entities.flatMap(({ volumes = [] }) => volumes.map(({ name }) => name)))
  const volumeOf = (group: readonly Use[]): Volume => {
    const { machine, mount } = group[0] as Use
    const { name, mirror } = mount
    const existing =
      name === undefined
        ? formerOf(machine)?.volumes?.find(({ path, scope }) => scope === 'machine' && path === mount.path)
        : (named.get(name) ?? idle.get(name))
    assertOneKind(group, existing)
    // The folder of a mirror changes when the user moves the project.
    if (existing !== undefined)
      return { ...existing, format: fittingFormat(existing, group, topology.name), ...(mirror && { mirror }) }
    const sharedFolder = group.map((use) => replacedFolder(use, formerOf(use.machine))).find(Boolean)
    const format = bestFormat(group)
    const isTemporary = mirror !== undefined || topology.hasOwnVolumes === true
    return fromFields<Volume>({
      name: name ?? reserveName(machine.name, usedNames),
      scope: name === undefined ? 'machine' : isTemporary ? 'violin' : undefined,
      format: format === 'disk' && sharedFolder !== undefined ? 'folder' : format,
      since: nextVersion,
      keptOn: undefined,
      from: undefined,
      replaces: undefined,
      sharedFolder,
      mirror
    })
  }
  const groups = Map.groupBy(uses, ({ machine, mount }) => mount.name ?? `${machine.name}:${mount.path}`)
  const resolved = new Map<string, SpecVolume[]>()
  for (const group of groups.values()) {
    const volume = volumeOf(group)
    for (const { machine, mount } of group) {
      const volumes = [...(resolved.get(machine.name) ?? []), { ...volume, path: mount.path }]
      // The order in the file must restart nothing.
      resolved.set(
        machine.name,
        volumes.toSorted((a, b) => (a.path < b.path ? -1 : 1))
      )
    }
  }
  return resolved
}

/** A mirror would replace the files of a plain volume, or carry the writes of a machine that has no bind. */
function assertOneKind(group: readonly Use[], existing: Volume | undefined): void {
  const { name, mirror } = (group[0] as Use).mount
  const keepsKind = existing === undefined || (existing.mirror === undefined) === (mirror === undefined)
  if (keepsKind && group.every(({ mount }) => mount.mirror === mirror)) return
  throw new ViolinError(
    'topology-invalid',
    `the volume ${name} stands for a bind only in some of its mounts`,
    'give one of them another name'
  )
}

function reserveName(machine: string, used: Set<string>): string {
  let number = 1
  while (used.has(`${machine}+${number}`)) number++
  used.add(`${machine}+${number}`)
  return `${machine}+${number}`
}

/** Returns the identity of the shared folder that a mount replaces, if only machines have filled that folder. */
function replacedFolder({ mount }: Use, former: SpecEntity | undefined): string | undefined {
  const folder = former?.shared?.find(({ path }) => path === mount.path)
  const beganEmpty = folder !== undefined && (folder.archive?.entries ?? folder.files.length) === 0
  return beganEmpty && mount.mirror === undefined ? sharedIdentity(folder) : undefined
}

function bestFormat(group: readonly Use[]): VolumeFormat {
  const machines = [...new Set(group.map(({ machine }) => machine))]
  if (machines.length === 1 && !machines.some(isNamespace)) return 'disk'
  return machines.some(({ users }) => users === true) ? 'folder with owners' : 'folder'
}

/** Returns the format of an existing volume with these mounts. Throws ViolinError if they could not open its files. */
function fittingFormat({ name, scope, format }: Volume, group: readonly Use[], violin: string): VolumeFormat {
  const best = bestFormat(group)
  if (format === best) return format
  if (format === 'folder') return best === 'disk' ? format : best
  const machines = listFirst([...new Set(group.map(({ machine }) => machine.name))], maxNamed)
  const volume = scope === 'machine' ? `at ${group[0]?.mount.path}` : name
  const remedy = group.some(({ machine }) => isOneOff(machine))
    ? `use \`violin exec\`, or first run \`violin down ${violin}\``
    : `use \`--driver ${format === 'disk' ? 'uml' : 'netns'}\` as before, or delete it: violin down ${violin} --volumes`
  throw new ViolinError(
    'topology-invalid',
    `${machines} cannot mount the volume ${volume}, which needs ${format === 'disk' ? 'one virtual machine alone' : 'a `netns` machine with users'}`,
    remedy
  )
}

/** Throws ViolinError `topology-invalid` if a machine would have to fail over without a `snapshot:` of its own. */
function assertGroupsAgree(entities: readonly TopologyEntity[]): void {
  for (const group of new Set(volumeGroups(entities).values())) {
    const copied = group.find(survivesHost)
    const other = group.find((machine) => !survivesHost(machine))
    if (copied !== undefined && other !== undefined)
      throw new ViolinError(
        'topology-invalid',
        `volumes connect ${copied.name} and ${other.name}, so they fail over together, but only ${copied.name} has \`snapshot:\``,
        'write `snapshot:` for both, or for neither'
      )
  }
}

/** Returns the host that has a named volume of each machine, as far as it is known. */
export function volumeHosts(
  { entities }: Topology,
  previous: Spec | null,
  idle: IdleVolumes,
  runnerOf: (entity: SpecEntity) => HostId | null
): Map<string, HostId> {
  const hosts = new Map<string | undefined, HostId | null | undefined>()
  for (const { name, keptOn } of idle.values()) hosts.set(name, keptOn)
  for (const former of previous?.entities ?? [])
    for (const { name } of former.volumes ?? []) hosts.set(name, runnerOf(former))
  return new Map(
    entities.flatMap(({ name, volumes = [] }) =>
      volumes.flatMap((mount) => hosts.get(mount.name) ?? []).map((host) => [name, host] as const)
    )
  )
}
