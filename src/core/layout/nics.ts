/**
 * Adds and removes vNICs, and opens and closes jetways, of a running VIOLIN. The result is what `apply` of the changed
 * file would give, with the same addresses and hosts and with all routes computed again. Pure.
 */
import { isMachine } from '../spec/drivers.ts'
import { topologyOfSpec } from './editable-topology.ts'
import { entityOf } from './edits.ts'
import { ViolinError } from '../base/errors.ts'
import { nearestNames } from '../base/suggest.ts'
import type { ImageHash } from '../spec/image.ts'
import { type Placement, resolveTopology } from './resolve.ts'
import {
  maxCableEnds,
  maxNicsPerEntity,
  type Spec,
  type SpecEntity,
  type SpecNic,
  type TopologyEntity,
  type TopologyNic
} from '../spec/spec.ts'

/** A vNIC to add. Without `ip`, it gets the next free address. */
export interface NicSpec {
  readonly lan: string
  /** An address without prefix length, of either family. */
  readonly ip?: string
}

/**
 * Returns the spec with another vNIC. Throws ViolinError `unknown-entity`, `unknown-lan`, `topology-invalid`,
 * `refused`.
 */
export function addNic(spec: Spec, entity: string, newNic: NicSpec): { spec: Spec; nic: SpecNic } {
  const machine = machineOf(spec, entity)
  if (!spec.lans.some(({ name }) => name === newNic.lan))
    throw new ViolinError(
      'unknown-lan',
      `${spec.name} has no vLAN ${newNic.lan}`,
      `choose one of ${nearestNames(newNic.lan, spec.lans)}`
    )
  if (machine.nics.length >= maxNicsPerEntity)
    throw new ViolinError(
      'refused',
      `${entity} already has ${machine.nics.length} vNICs, the maximum`,
      'remove one first'
    )
  const ends = spec.entities.flatMap(({ nics }) => nics.filter((nic) => nic.lan === newNic.lan))
  if (ends.length >= maxCableEnds && spec.lans.some((one) => one.name === newNic.lan && one.cable === true))
    throw new ViolinError(
      'refused',
      `the cable ${newNic.lan} already has ${maxCableEnds} ends`,
      'remove one first'
    )
  const name = freeName(machine)
  const { lan, ip } = newNic
  const family = ip === undefined ? {} : ip.includes(':') ? { ipv6: ip } : { ip }
  const changed = changeNics(spec, machine, (nics) => [...nics, { name, lan, ...family }])
  const nic = entityOf(changed, entity).nics.find((candidate) => candidate.name === name) as SpecNic
  return { spec: changed, nic }
}

/** Returns the spec without a vNIC. Throws ViolinError `unknown-entity`, `refused`. */
export function removeNic(spec: Spec, entity: string, nic: string): Spec {
  const machine = machineOf(spec, entity)
  if (!machine.nics.some(({ name }) => name === nic))
    throw new ViolinError(
      'refused',
      `${entity} has no vNIC ${nic}`,
      `it has ${nearestNames(nic, machine.nics)}`
    )
  return changeNics(spec, machine, (nics) => nics.filter(({ name }) => name !== nic))
}

function machineOf(spec: Spec, name: string): SpecEntity {
  const entity = entityOf(spec, name)
  if (isMachine(entity)) return entity
  throw new ViolinError(
    'refused',
    `${name} is not a machine`,
    'change it in the topology file, or attach it to another vLAN'
  )
}

function freeName({ nics }: SpecEntity): string {
  for (let index = 0; ; index++) if (!nics.some(({ name }) => name === `eth${index}`)) return `eth${index}`
}

function changeNics(
  spec: Spec,
  changed: SpecEntity,
  change: (nics: readonly TopologyNic[]) => readonly TopologyNic[]
): Spec {
  const entities = topologyOfSpec(spec).entities.map((entity) =>
    entity.name === changed.name ? { ...entity, nics: change(entity.nics) } : entity
  )
  return resolveAgain(spec, entities, placementOf(spec, changed, entities))
}

/**
 * Returns the spec with changed entities. Images, files and stopped entities stay as they are; all routes are computed again.
 */
function resolveAgain(spec: Spec, entities: readonly TopologyEntity[], placement: Placement): Spec {
  const images = new Map<string, ImageHash>()
  for (const { image } of spec.entities) if (image.hash !== null) images.set(image.name, image.hash)
  const resolved = resolveTopology({ ...topologyOfSpec(spec), entities }, placement, spec, images)
  const formerOf = new Map(spec.entities.map((entity) => [entity.name, entity]))
  return {
    ...resolved,
    entities: resolved.entities.map((entity) => {
      const formerEntity = formerOf.get(entity.name)
      return {
        ...entity,
        // Two entities of one spec can have different images of the same name.
        image: formerEntity?.image ?? entity.image,
        ...(formerEntity?.fileSets === undefined ? {} : { fileSets: formerEntity.fileSets }),
        ...(formerEntity?.hasArchives && { hasArchives: true }),
        ...(formerEntity?.stopped === undefined ? {} : { stopped: formerEntity.stopped }),
        ...(formerEntity?.waitsFor === undefined ? {} : { waitsFor: formerEntity.waitsFor })
      }
    })
  }
}

/**
 * Returns the spec with a jetway opened or closed, which changes the routes of other entities. Throws ViolinError
 * `topology-invalid`.
 */
export function withJetwayEnabled(spec: Spec, jetway: string, enabled: boolean): Spec {
  const { entities } = topologyOfSpec(spec)
  const changed = entities.map((entity) =>
    entity.name === jetway && entity.jetway !== undefined
      ? { ...entity, jetway: { ...entity.jetway, enabled } }
      : entity
  )
  return resolveAgain(spec, changed, placementOf(spec, null, entities))
}

/**
 * Keeps all hosts. If the candidates for a vSwitch are the hosts with ports on the vLAN, the hosts of the changed
 * entity become candidates, too.
 */
function placementOf(spec: Spec, changed: SpecEntity | null, entities: readonly TopologyEntity[]): Placement {
  const nics = entities.find(({ name }) => name === changed?.name)?.nics ?? []
  return {
    entities: new Map(
      spec.entities.map(({ name, hosts, pinned }) => [name, { hosts, pinned, away: false, why: '' }])
    ),
    lans: new Map(
      spec.lans.map(({ name, hosts }) => {
        const isOn = nics.some(({ lan }) => lan === name)
        const otherEntities = spec.entities.filter(
          (entity) => entity !== changed && entity.nics.some(({ lan }) => lan === name)
        )
        const byPorts =
          otherEntities.length === 0 ||
          otherEntities.some((entity) => entity.hosts.some((host) => hosts.includes(host)))
        const candidates = isOn && byPorts ? [...new Set([...hosts, ...(changed?.hosts ?? [])])] : hosts
        return [name, { hosts: candidates, why: '' }]
      })
    )
  }
}
