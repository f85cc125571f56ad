/**
 * Decides what a checkpoint contains, whether a VIOLIN can return to one, and which stored parts a host still needs. Hosts
 * only prepare a checkpoint or a rollback. The owner's next version commits it, so it happens on all hosts or on none.
 */
import { ascii, hex } from '../base/derive.ts'
import { ViolinError } from '../base/errors.ts'
import { nearestNames } from '../base/suggest.ts'
import { findByName } from '../base/find-by-name.ts'
import type { HostId } from '../base/ids.ts'
import { listFirst } from '../base/list-first.ts'
import { isName, maxNameLength } from '../base/name.ts'
import type { RunsRecord } from '../records/record.ts'
import type { ViolinView } from '../records/view.ts'
import { driverTraits, isMachine } from '../spec/drivers.ts'
import { specLimits } from '../spec/limits.ts'
import {
  type Checkpoint,
  nextVersion,
  type Spec,
  type SpecEntity,
  withNewFiles,
  withoutLinkSettings
} from '../spec/spec.ts'
import { expectedRunner, generationOf } from '../run/claims.ts'
import { expectedKeeper } from './kept-files.ts'
import { restartValues } from '../run/machine-change.ts'
import { machineSpecOf } from '../run/reconcile.ts'

/** A hold ends by itself if the owner's host does not renew it for this time. */
export const holdLeaseMs = 15_000
const maxNamed = 3

type Runs = ReadonlyMap<HostId, RunsRecord>

/** Returns the machines of the VIOLIN's owner. Doors and the machines of other owners are in no checkpoint. */
export function ownMachinesOf({ entities }: Spec): SpecEntity[] {
  return entities.filter((entity) => isMachine(entity) && entity.by === undefined)
}

export function savesMemory({ driver, stopped }: SpecEntity): boolean {
  return driverTraits[driver].checkpointsMemory && stopped !== true
}

/** Returns whether a checkpoint saves anything of a machine. */
export function hasState(entity: SpecEntity): boolean {
  return entity.by === undefined && (entity.keptSince !== undefined || savesMemory(entity))
}

/** Returns the host that runs a machine, or has the files of a stopped one. */
export function locationOf(entity: SpecEntity, runs: Runs): HostId {
  const keeper = entity.stopped === true && entity.keptSince !== undefined
  return (keeper ? expectedKeeper(entity, runs) : undefined) ?? (expectedRunner(runs, entity) as HostId)
}

/** Returns the digest of all settings on which saved files and memory depend. Hosts and link conditions are not among them. */
export function topologyDigest(spec: Spec, sha256: (bytes: Uint8Array) => Uint8Array): string {
  const machines = ownMachinesOf(spec).map((entity) => {
    const machine = machineSpecOf(spec, entity, () => '' as never)
    const changing = {
      keptSince: entity.keptSince !== undefined,
      volumes: entity.volumes?.map(({ path, name }) => ({ path, name })),
      stopped: undefined,
      rollback: undefined
    }
    const network = {
      nics: withoutLinkSettings(machine.nics),
      routes: machine.routes,
      services: machine.services
    }
    return JSON.stringify({ ...restartValues(machine), ...changing, ...network }, canonical)
  })
  return hex(sha256(ascii(encodeURIComponent(machines.toSorted().join()))).subarray(0, 16))
}

/** Returns the images that a rollback to a checkpoint of this version needs. */
export function imagesOf({ entities }: Pick<Spec, 'entities'>): string[] {
  return [...new Set(entities.flatMap(({ image }) => image.hash ?? []))]
}

/** Sorts the keys of objects, whose order can differ between releases. */
export function canonical(_: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return hex(value)
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  return Object.fromEntries(Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1)))
}

/** Finds a checkpoint; without a name, the last one. Throws ViolinError `refused`. */
export function findCheckpoint({ name: violin, checkpoints = [] }: Spec, name?: string): Checkpoint {
  const found = name === undefined ? checkpoints.at(-1) : findByName(checkpoints, name)
  if (found !== undefined) return found
  throw new ViolinError(
    'refused',
    `${violin} has no checkpoint${name === undefined ? '' : ` ${name}`}`,
    checkpoints.length === 0
      ? `save one: violin checkpoint ${violin}`
      : `choose one of ${nearestNames(
          name ?? '',
          checkpoints.map((one) => one.name)
        )}`
  )
}

/** Throws ViolinError if a VIOLIN cannot get a checkpoint of this name. */
export function assertCanSave(spec: Spec, name: string, replaces: boolean): void {
  const { name: violin, checkpoints = [] } = spec
  if (!isName(name))
    throw new ViolinError(
      'usage',
      `${JSON.stringify(name)} is not a valid name for a checkpoint`,
      `use up to ${maxNameLength} lower-case letters, digits and -`
    )
  if (!ownMachinesOf(spec).some(hasState))
    throw new ViolinError(
      'refused',
      `no machine of ${violin} has files or memory that a checkpoint could save`,
      'set `keep: true` or `driver: qemu`, and run `violin up FILE`'
    )
  // It counts as stopped, so it would stay stopped after a rollback.
  const waiting = ownMachinesOf(spec).find(({ waitsFor }) => waitsFor !== undefined)
  if (waiting !== undefined)
    throw new ViolinError(
      'refused',
      `${waiting.name} has not started yet, because of \`after:\``,
      `try again after \`violin wait ${violin} --for running\`, or stop it: violin stop ${violin}/${waiting.name}`
    )
  const exists = findByName(checkpoints, name) !== undefined
  if (exists && !replaces)
    throw new ViolinError(
      'name-taken',
      `${violin} already has a checkpoint ${name}`,
      'choose another name, or use --replace'
    )
  if (!exists && checkpoints.length >= specLimits.checkpoints)
    throw new ViolinError(
      'too-large',
      `${violin} already has ${specLimits.checkpoints} checkpoints`,
      `delete one: violin checkpoint ${violin} ${checkpoints[0]?.name} --delete`
    )
}

/** Adds a checkpoint as the last one. It replaces one of the same name. */
export function withCheckpoint(spec: Spec, checkpoint: Checkpoint): Spec {
  const others = withoutCheckpoint(spec, checkpoint.name).checkpoints ?? []
  return { ...spec, checkpoints: [...others, checkpoint] }
}

export function withoutCheckpoint({ checkpoints = [], ...spec }: Spec, name: string): Spec {
  const others = checkpoints.filter((one) => one.name !== name)
  return others.length === 0 ? spec : { ...spec, checkpoints: others }
}

/** Throws ViolinError `refused` if a rollback could not be whole. `digest`: the present {@link topologyDigest}. */
export function assertCanRollBack(
  { spec, runs }: { readonly spec: Spec; readonly runs: Runs },
  { name, id, topology, parts }: Checkpoint,
  digest: string,
  { nameOf, hasLeft }: { nameOf: (host: HostId) => string; hasLeft: (host: HostId) => boolean }
): void {
  const lost = parts.find(({ host }) => hasLeft(host))
  if (lost !== undefined)
    throw new ViolinError(
      'refused',
      `a part of the checkpoint ${name} is on ${nameOf(lost.host)}, which is no longer a member`,
      `use another checkpoint: violin checkpoint ${spec.name} --list`
    )
  if (digest !== topology)
    throw new ViolinError(
      'refused',
      `the machines of ${spec.name} have changed since the checkpoint ${name}`,
      `run \`violin up FILE\` with the topology of version ${baseVersionOf(id)}, and the addresses of that time; hosts and link conditions may differ`
    )
  for (const { host, machines } of parts) {
    const moved = ownMachinesOf(spec).filter(
      (entity) => machines.includes(entity.name) && locationOf(entity, runs) !== host
    )
    if (moved.length === 0) continue
    const names = moved.map((entity) => entity.name)
    // The files of a stopped machine move only when it starts.
    const start = moved[0]?.stopped === true ? `, then violin start ${spec.name}/${names[0]}` : ''
    const how =
      moved[0]?.pinned === true
        ? `set \`on: ${nameOf(host)}\`, and run \`violin up FILE\``
        : `violin migrate ${spec.name}/${names[0]} --to ${nameOf(host)}${start}`
    throw new ViolinError(
      'refused',
      `${listFirst(names, maxNamed)} moved since the checkpoint ${name}, whose part is on ${nameOf(host)}`,
      `move ${names.length === 1 ? 'it' : 'each'} back: ${how}`
    )
  }
}

/** Returns the spec that commits a rollback: each machine starts again on its host, and gives up its present files. */
export function withRollback(spec: Spec, runs: Runs, checkpoint: Checkpoint, rollback: string): Spec {
  const own = new Set(ownMachinesOf(spec))
  const stopped = new Set(checkpoint.stopped)
  const entities = spec.entities.map((entity): SpecEntity => {
    if (!own.has(entity)) return entity
    const { stopped: _, waitsFor: __, keptOn: ___, ...rest } = entity
    const host = locationOf(entity, runs)
    return {
      ...rest,
      rollback,
      hosts: entity.hosts.toSorted((a, b) => Number(b === host) - Number(a === host)),
      generation: entity.generation + 1,
      ...(stopped.has(entity.name) ? { stopped: true } : {}),
      ...(entity.keptSince === undefined ? {} : { keptSince: nextVersion, keptOn: host }),
      ...(entity.volumes && { volumes: entity.volumes.map((volume) => withNewFiles(volume, host)) })
    }
  })
  return { ...spec, entities }
}

/** Returns the id of a checkpoint or a rollback that the version after `version` will commit. */
export function operationId(version: number, random: Uint8Array): string {
  return `${version}-${hex(random)}`
}

/** Limits the version in the id of a checkpoint from another VIOLIN. Hosts would keep its parts until that version. */
export function withVersionUpTo(checkpoint: Checkpoint, version: number): Checkpoint {
  const { id } = checkpoint
  return { ...checkpoint, id: id.replace(/^\d+/, String(Math.min(baseVersionOf(id), version))) }
}

function baseVersionOf(id: string): number {
  return Number.parseInt(id, 10)
}

/** Returns whether a VIOLIN still has a version. The owners of a shared one sign copies, which change only its hash. */
export function hasVersion(
  now: ViolinView | undefined,
  { hash, version }: Pick<ViolinView, 'hash' | 'version'>
): boolean {
  return now?.spec != null && (now.sharing === null ? now.hash === hash : now.version === version)
}

/** Returns whether a record has committed a checkpoint or a rollback, and still refers to it. */
export function isCommitted({ spec }: Pick<ViolinView, 'spec'>, id: string): boolean {
  if (spec === null) return false
  return (
    spec.checkpoints?.some((one) => one.id === id) === true ||
    spec.entities.some((one) => one.rollback === id)
  )
}

/** Returns whether a version that this host lacks may commit a checkpoint or a rollback. */
export function isUndecided({ spec, version }: Pick<ViolinView, 'spec' | 'version'>, id: string): boolean {
  return spec !== null && version <= baseVersionOf(id)
}

/** Returns whether a machine has started on another host since its rollback. Its saved memory then no longer fits its disk. */
export function hasStartedElsewhere({ name, generation }: SpecEntity, runs: Runs, self: HostId): boolean {
  return [...runs].some(([host, { body }]) => {
    const row = findByName(body.entities, name)
    const hasStarted = row?.state === 'booting' || row?.state === 'running'
    return host !== self && hasStarted && generationOf(row.claim) === generation
  })
}

/** `files`: kept files. `memory`: a folder of `Machine.save`. `loading`: that folder after a machine has begun to load it. */
export type StagedKind = 'files' | 'memory' | 'loading'

/** Returns the name of an entry among the kept files that a checkpoint or a rollback uses. No entity has such a name. */
export function stagedName(key: string, id: string, kind: StagedKind): string {
  return `.${key}.${id}.${kind}`
}
