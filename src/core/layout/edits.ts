/** Changes entities of a running VIOLIN: each function returns a new spec. */
import { isMachine } from '../spec/drivers.ts'
import { ViolinError } from '../base/errors.ts'
import { nearestNames } from '../base/suggest.ts'
import type { HostId } from '../base/ids.ts'
import {
  cutOf,
  mergeLinkSettings,
  type LinkSettings,
  type LinkChange,
  linkSettingsOrNull
} from '../spec/link.ts'
import { lansOf } from '../spec/lan-index.ts'
import { hasUsualCandidates, usualCandidates } from './editable-topology.ts'
import { findByName } from '../base/find-by-name.ts'
import { type SpecVolume, volumesOf } from '../spec/volumes.ts'
import { volumeGroups } from '../spec/volumes.ts'
import {
  hostsPerEntity,
  nextVersion,
  type Spec,
  type SpecEntity,
  type SpecNic,
  withNewFiles
} from '../spec/spec.ts'
import { isService } from '../spec/service-words.ts'

/** Change of a link: resets it if requested, then sets values and plugs the cable in or out. */
export interface LinkEdit {
  readonly entity: string
  readonly nic: string
  readonly reset?: boolean
  readonly set?: LinkChange
  readonly down?: boolean
  /** Cuts the link, and removes the carrier of the machine's interface. */
  readonly carrier?: false
}

/** Changes the link settings of a vNIC. Throws ViolinError `unknown-entity`. */
export function withLink(
  spec: Spec,
  { entity: name, nic: nicName, reset, set, down, carrier }: LinkEdit
): Spec {
  const entity = entityOf(spec, name)
  const { link: formerLink = {}, ...plain } = nicOf(entity, nicName)
  const {
    down: wasDown,
    carrier: formerCarrier,
    ...words
  } = mergeLinkSettings(reset === true ? {} : formerLink, set ?? {})
  const cut = down === undefined ? { down: wasDown, carrier: carrier ?? formerCarrier } : { down, carrier }
  const link: LinkSettings = { ...words, ...cutOf(cut) }
  const changed: SpecNic = linkSettingsOrNull(link) === null ? plain : { ...plain, link }
  const nics = entity.nics.map((nic) => (nic.name === nicName ? changed : nic))
  return withEntity(spec, { ...entity, nics })
}

/**
 * Stops or starts an entity. A stopped entity keeps its hosts and addresses. `ranOn`: the host that ran it. This host
 * moves to the front of the list, because the first host starts an entity without a claim. Throws ViolinError.
 */
export function withPower(spec: Spec, name: string, on: boolean, ranOn: HostId | null = null): Spec {
  const entity = entityOf(spec, name)
  if (!isMachine(entity))
    throw new ViolinError(
      'refused',
      `${name} is a connection to a real network, not a machine`,
      entity.device === undefined
        ? 'use `violin jetway off` or `violin detach`'
        : `to remove it: violin network device remove ${spec.name} ${name}`
    )
  const { stopped: wasStopped, waitsFor: _waitsFor, ...rest } = entity
  if (on) return withEntity(spec, wasStopped === true ? withNextStart(rest) : rest)
  if (wasStopped === true || ranOn === null || !entity.hosts.includes(ranOn))
    return withEntity(spec, { ...rest, stopped: true })
  const hosts = [ranOn, ...entity.hosts.filter((host) => host !== ranOn)]
  return withEntity(spec, { ...rest, hosts, stopped: true })
}

/** Returns a service that runs its program again. Any other machine runs its program at each of its own starts. */
export function withNextStart(entity: SpecEntity): SpecEntity {
  return isService(entity) ? { ...entity, starts: (entity.starts ?? 0) + 1 } : entity
}

/** Gives up the files that an entity keeps, and its anonymous volumes. Throws ViolinError `unknown-entity`. */
export function withReset(spec: Spec, name: string): Spec {
  const anonymous = volumesOf(entityOf(spec, name)).filter(({ scope }) => scope === 'machine')
  return withNewVolumes(withNewRoot(spec, name), anonymous)
}

/** Gives up the files of these volumes. `keptOn`: the host with their next ones. */
export function withNewVolumes(
  spec: Spec,
  replaced: readonly Pick<SpecVolume, 'name'>[],
  keptOn?: HostId
): Spec {
  const renew = (volume: SpecVolume): SpecVolume =>
    findByName(replaced, volume.name) === undefined ? volume : withNewFiles(volume, keptOn)
  const entities = spec.entities.map((entity) =>
    entity.volumes === undefined ? entity : { ...entity, volumes: entity.volumes.map(renew) }
  )
  return { ...spec, entities }
}

/** Gives up the root that an entity keeps, if any. `keptOn`: the host with its next one. Throws ViolinError `unknown-entity`. */
export function withNewRoot(spec: Spec, name: string, keptOn?: HostId): Spec {
  const { rollback: _, keptOn: __, ...entity } = entityOf(spec, name)
  if (entity.keptSince === undefined) return spec
  return withEntity(spec, { ...entity, keptSince: nextVersion, ...(keptOn && { keptOn }) })
}

/** Returns an entity, and then the machines that volumes connect to it. Throws ViolinError `unknown-entity`. */
export function movingWith(spec: Spec, name: string): SpecEntity[] {
  return [...new Set([entityOf(spec, name), ...(volumeGroups(spec.entities).get(name) ?? [])])]
}

/** Moves the entities of {@link movingWith}. Throws ViolinError `unknown-entity`. */
export function withMove(spec: Spec, name: string, to: HostId, runsOn: HostId | null = null): Spec {
  return movingWith(spec, name).reduce((moved, entity) => withNewHost(moved, entity, to, runsOn), spec)
}

/** The new host becomes the first in the entity's list, and its generation increases. */
function withNewHost(spec: Spec, entity: SpecEntity, to: HostId, runsOn: HostId | null): Spec {
  // The candidates for a vSwitch follow the ports, unless the file names them.
  const following = lansOf(spec.lans, entity).filter((lan) => hasUsualCandidates(spec, lan))
  const others = entity.hosts.filter((host) => host !== to)
  // A host that is not listed stops the machine at once, before the new host has its files.
  const spares = others.length < hostsPerEntity ? [] : others.filter((host) => host !== runsOn)
  const dropped = spares.findLast((host) => following.every((lan) => lan.hosts[0] !== host)) ?? spares.at(-1)
  const hosts = [to, ...others.filter((host) => host !== dropped)].slice(0, hostsPerEntity)
  const moved = withEntity(spec, { ...entity, hosts, generation: entity.generation + 1 })
  return withUsualCandidates(moved, following)
}

/** Removes hosts from the lists of machines that can fail over. Returns the same object if none is unwanted. */
export function withoutSpares(spec: Spec, isUnwanted: (entity: SpecEntity, host: HostId) => boolean): Spec {
  const entities = spec.entities.map((entity) => {
    if (entity.pinned || !isMachine(entity)) return entity
    const hosts = entity.hosts.filter((host) => !isUnwanted(entity, host))
    return hosts.length === entity.hosts.length ? entity : { ...entity, hosts }
  })
  if (entities.every((entity, index) => entity === spec.entities[index])) return spec
  return withUsualCandidates(
    { ...spec, entities },
    spec.lans.filter((lan) => hasUsualCandidates(spec, lan))
  )
}

function withUsualCandidates(spec: Spec, following: Spec['lans']): Spec {
  const lans = spec.lans.map((lan) => {
    if (!following.includes(lan)) return lan
    const usual = usualCandidates(spec, lan.name)
    return { ...lan, hosts: [...new Set([...lan.hosts.filter((host) => usual.has(host)), ...usual])] }
  })
  return { ...spec, lans }
}

/** Makes a host the preferred one for the vSwitch of a vLAN. */
export function withFirstCandidate(spec: Spec, name: string, to: HostId): Spec {
  const lans = spec.lans.map((lan) =>
    lan.name === name ? { ...lan, hosts: [to, ...lan.hosts.filter((host) => host !== to)] } : lan
  )
  return { ...spec, lans }
}

/** Finds an entity. Throws ViolinError `unknown-entity`. */
export function entityOf(spec: Spec, name: string): SpecEntity {
  const entity = spec.entities.find((candidate) => candidate.name === name)
  if (entity !== undefined) return entity
  throw new ViolinError(
    'unknown-entity',
    `${spec.name} has no machine ${name}`,
    `choose one of ${nearestNames(name, spec.entities)}`
  )
}

/** Finds a vNIC. Throws ViolinError `unknown-entity`. */
export function nicOf(entity: SpecEntity, name: string): SpecNic {
  const nic = entity.nics.find((candidate) => candidate.name === name)
  if (nic !== undefined) return nic
  throw new ViolinError(
    'unknown-entity',
    `${entity.name} has no vNIC ${name}`,
    `it has ${nearestNames(name, entity.nics)}`
  )
}

function withEntity(spec: Spec, entity: SpecEntity): Spec {
  return {
    ...spec,
    entities: spec.entities.map((candidate) => (candidate.name === entity.name ? entity : candidate))
  }
}
