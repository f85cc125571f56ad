/**
 * Decides where a volume, or the root of a machine with `keep:`, is. Its files are on exactly one host, which hands them over
 * to the next. So a machine waits while that host does not answer, unless `snapshot:` permits a copy (kept-copies.ts).
 */
import { findByName } from '../base/find-by-name.ts'
import type { HostId } from '../base/ids.ts'
import type { RunState } from '../records/format/bodies.ts'
import type { RunsRecord } from '../records/record.ts'
import { inherits, nextVersion, type Spec, type SpecEntity } from '../spec/spec.ts'
import { type SpecVolume, volumeKey, volumeNameOf, volumesOf } from '../spec/volumes.ts'
import { generationOf, hostWithFiles, publishedClaimHolder } from '../run/claims.ts'
import { hasWritableBind } from './mirrored-folders.ts'

/** A volume or the root of a machine. */
export interface Kept {
  /** The name of the machine for its root, or else the {@link volumeKey}. */
  readonly key: string
  readonly since: number
  /** The machine, with the `keptOn` of these files. */
  readonly machine: SpecEntity
  readonly volume?: SpecVolume
}

/** Returns the files that a machine needs on its host. Volumes come first, because a move copies the first while it runs. */
export function keptOf(machine: SpecEntity): Kept[] {
  if (machine.keptSince === undefined) return []
  const { keptOn: _, keptAs: __, ...user } = machine
  const volumes = volumesOf(machine).map((volume) => {
    const { name, since, keptOn } = volume
    return { key: volumeKey(name), since, machine: { ...user, ...(keptOn && { keptOn }) }, volume }
  })
  return [...volumes, { key: machine.name, since: machine.keptSince, machine }]
}

/** Returns the files of these machines, each once. */
export function keptOfAll(machines: readonly SpecEntity[]): Kept[] {
  return [...new Map(machines.flatMap(keptOf).map((kept) => [kept.key, kept])).values()]
}

/** Returns the files with a key, once for each machine that uses them. */
export function findKept(spec: Spec | null | undefined, key: string): Kept[] {
  const { entities = [] } = spec ?? {}
  const users = volumeNameOf(key) === null ? [findByName(entities, key) ?? []].flat() : entities
  return users.flatMap(keptOf).filter((kept) => kept.key === key)
}

/** Returns the machine whose runs decide which set of a volume counts, if two hosts have one. All hosts choose the same. */
export function decidingUser(uses: readonly Kept[]): SpecEntity | undefined {
  return (uses.find(({ machine }) => machine.stopped !== true) ?? uses[0])?.machine
}

/** What one host has of such files. */
export type KeptState =
  | { readonly kind: 'none' }
  /** `bytes`: their space on the disk. */
  | { readonly kind: 'here'; readonly bytes: number }
  /** It has all files, but does not know yet whether `from` has given them up. */
  | { readonly kind: 'received'; readonly from: HostId }
  | { readonly kind: 'moved'; readonly to: HostId }

export type KeptPlace =
  | { readonly kind: 'fetch'; readonly from: HostId; readonly bytes: number }
  /** `hosts`: those that may have the files and have not decided, the likeliest first. */
  | { readonly kind: 'wait'; readonly hosts: readonly [HostId, ...HostId[]] }
  /** `lostOn`: the host that had files; null: the machine never had any. */
  | { readonly kind: 'create'; readonly lostOn: HostId | null }

/**
 * Returns where a host without the files gets them. `states`: the answers of the hosts that may have them, null for no
 * answer. `expected`: the host that has them according to the records.
 */
export function locateKeptFiles(
  states: ReadonlyMap<HostId, KeptState | null>,
  expected: HostId | undefined,
  hasLeft: (host: HostId) => boolean
): KeptPlace {
  const suspects = expected === undefined ? [] : [expected]
  for (const [host, state] of states) {
    if (state?.kind === 'here') return { kind: 'fetch', from: host, bytes: state.bytes }
    if (state?.kind === 'moved') suspects.unshift(state.to)
    if (state?.kind === 'received') suspects.unshift(state.from, host)
  }
  const isUndecided = (host: HostId): boolean => {
    const state = states.get(host) ?? null
    return state === null ? !hasLeft(host) : state.kind === 'received'
  }
  const [host, ...others] = new Set([...suspects, ...states.keys()].filter(isUndecided))
  if (host === undefined) return { kind: 'create', lostOn: suspects[0] ?? null }
  return { kind: 'wait', hosts: [host, ...others] }
}

/** States that an entity reaches only on the host that has its files. */
const statesWithFiles: ReadonlySet<RunState> = new Set(['booting', 'running', 'failed'])

/** Returns the host that has the files of an entity according to the records; undefined: none is known. */
export function expectedKeeper(
  entity: SpecEntity,
  runs: ReadonlyMap<HostId, RunsRecord>
): HostId | undefined {
  return startedOn(entity, runs) ?? entity.keptOn
}

/** Returns the host that has started an entity in its current generation. */
export function startedOn(
  { name, generation }: SpecEntity,
  runs: ReadonlyMap<HostId, RunsRecord>
): HostId | undefined {
  return runsWithFiles(name, runs).find(({ claim }) => generationOf(claim) === generation)?.host
}

/**
 * Returns another host that has run a machine after this one got its files under `ownClaim`, and after its last run here.
 * That host must have a second set. Undefined: there is none. The claim is null if only the VIOLIN's record names the
 * run: a host withdraws its claim when the machine stops, or when a version no longer lists that host.
 */
export function laterRunner(
  { name, generation, hosts, keptOn }: SpecEntity,
  runs: ReadonlyMap<HostId, RunsRecord>,
  self: HostId,
  ownClaim: number
): { readonly host: HostId; readonly claim: number | null } | undefined {
  const [last] = runsWithFiles(name, runs)
    .filter(
      ({ host, claim }) => generationOf(claim) <= generation && (hosts.includes(host) || host === keptOn)
    )
    .toSorted((a, b) => b.claim - a.claim || hosts.indexOf(a.host) - hosts.indexOf(b.host))
  if (last === undefined)
    return keptOn === undefined || keptOn === self ? undefined : { host: keptOn, claim: null }
  return last.host !== self && last.claim >= ownClaim ? last : undefined
}

/** Returns the hosts that have started a machine, from the highest claim down. */
function runsWithFiles(
  name: string,
  runs: ReadonlyMap<HostId, RunsRecord>
): { host: HostId; claim: number }[] {
  const rows = [...runs].flatMap(([host, { body }]) => {
    const row = findByName(body.entities, name)
    return row !== undefined && statesWithFiles.has(row.state) ? [{ host, claim: row.claim }] : []
  })
  return rows.toSorted((a, b) => b.claim - a.claim)
}

/**
 * Returns the machines that must stay on a host that does not answer, with that host. It has their kept files or bound
 * folders, or it is not lost: machines keep running while a daemon restarts, and fail over by themselves otherwise.
 */
export function strandedMachines(
  spec: Spec | null,
  runs: ReadonlyMap<HostId, RunsRecord>,
  hosts: { answers(host: HostId): boolean; isLost(host: HostId): boolean }
): Map<string, HostId> {
  const stranded = new Map<string, HostId>()
  for (const entity of spec?.entities ?? []) {
    const runner = publishedClaimHolder(runs, entity)
    const keeper = entity.keptSince === undefined ? undefined : expectedKeeper(entity, runs)
    const isAlive = runner !== null && entity.stopped !== true && !hosts.isLost(runner)
    // A stop saves the folders to the mirror, unless it has not reached their host.
    const hasFolders = (entity.stopped !== true || runner !== null) && hasWritableBind(entity)
    const other = hasFolders ? hostWithFiles(runs, entity) : isAlive ? runner : null
    const host = keeper === entity.hosts[0] ? keeper : other
    if (host != null && !hosts.answers(host)) stranded.set(entity.name, host)
  }
  return stranded
}

/** Describes the kept files and checkpoints of a VIOLIN that are lost with some hosts. */
export function filesOnlyOn(
  { spec, runs }: { readonly spec: Spec | null; readonly runs: ReadonlyMap<HostId, RunsRecord> },
  hosts: readonly HostId[]
): string[] {
  if (spec === null) return []
  const machines = spec.entities.filter(
    (one) =>
      one.keptSince !== undefined && hosts.includes(expectedKeeper(one, runs) ?? (one.hosts[0] as HostId))
  )
  const checkpoints = (spec.checkpoints ?? []).filter(({ parts }) =>
    parts.some(({ host }) => hosts.includes(host))
  )
  return [
    ...machines.map(({ name }) => `the kept files of ${spec.name}/${name}`),
    ...checkpoints.map(({ name }) => `the checkpoint ${name} of ${spec.name}`)
  ]
}

type Before = { readonly spec: Spec | null; readonly runs: ReadonlyMap<HostId, RunsRecord> } | null

/** Returns a spec as it is signed for a version: with the `since` of new files, and with the hosts of existing ones. */
export function withKeptPlaces(spec: Spec, version: number, before: Before): Spec {
  return withVolumePlaces(withRootPlaces(spec, version, before), version, before)
}

function withVolumePlaces(spec: Spec, version: number, before: Before): Spec {
  const formerUses = Map.groupBy(before?.spec?.entities.flatMap(keptOf) ?? [], ({ key }) => key)
  const place = (volume: SpecVolume, nextHost: HostId | undefined): SpecVolume => {
    if (volume.since === nextVersion) return { ...volume, since: version }
    const users = (formerUses.get(volumeKey(volume.name)) ?? []).map(({ machine }) => machine)
    const [runner] = users.flatMap((user) => (before && startedOn(user, before.runs)) ?? [])
    const first = users[0]?.hosts[0]
    const keptOn = runner ?? volume.keptOn ?? (first === nextHost ? undefined : first)
    return keptOn === undefined ? volume : { ...volume, keptOn }
  }
  const entities = spec.entities.map((entity): SpecEntity => {
    if (entity.volumes === undefined) return entity
    const volumes = entity.volumes.map((volume) => place(volume, entity.hosts[0]))
    const former = findByName(before?.spec?.entities ?? [], entity.name)
    const isNew = ({ name, since }: SpecVolume): boolean =>
      findByName(former?.volumes ?? [], name)?.since !== since
    if (former === undefined || !volumes.some(isNew)) return { ...entity, volumes }
    // In a new generation, no claim from the time without a volume suggests that its host has the volume.
    return { ...entity, volumes, generation: Math.max(entity.generation, former.generation + 1) }
  })
  return { ...spec, entities }
}

function withRootPlaces(spec: Spec, version: number, before: Before): Spec {
  const entities = spec.entities.map((entity): SpecEntity => {
    if (entity.keptSince === undefined) return entity
    const { keptOn: _, ...rest } = entity
    const former = findByName(before?.spec?.entities ?? [], entity.name)
    if (former !== undefined && entity.keptSince === nextVersion) {
      const { keptAs: __, ...fresh } = { ...entity, keptSince: version }
      // The host of a checkpoint has prepared the new files of a rollback.
      if (entity.rollback !== undefined) return fresh
      // In a new generation, no claim from the time of other files suggests that its host has these.
      return { ...fresh, generation: Math.max(entity.generation, former.generation + 1) }
    }
    const placed = former === undefined ? { ...rest, keptSince: version } : rest
    const source =
      former ??
      (entity.keptAs && before?.spec?.entities.find((one) => inherits(entity, one.name, one.keptSince)))
    if (before === null || source === undefined) return placed
    // The claims of a host expire when it is off for a day.
    const [first] = source.hosts
    const keptOn = expectedKeeper(source, before.runs) ?? (first === entity.hosts[0] ? undefined : first)
    return keptOn === undefined ? placed : { ...placed, keptOn }
  })
  return { ...spec, entities }
}

/** In a machine: a file for each one that the host has installed, with its path. */
export const stampsFolder = '/var/lib/violin/stamps'
/** In a machine: a file that is newer than all those of its first image. Old kept files can lack it. */
export const firstStartPath = '/var/lib/violin/first-start'

/** Time for a machine to stop, and for the new host to take over after the last byte. Then the machine runs again. */
export const holdTimeoutMs = 120_000
/** Free space that machines with `keep:` leave on the disk of their host. */
export const reservedDiskMiB = 256
/** A machine that starts above a limit can grow by this much, so that its user can log in and delete files. */
export const growthSlackMiB = 16

/** Says when the growing machines of a VIOLIN stop, apart from their own limit (disk-shares.ts). */
export interface DiskRule {
  /** Free space that they leave. Below {@link reservedDiskMiB}, they are spared because another owner may take more. */
  readonly minFreeMiB: number
  /** The budget that the files of their owner exceed; null: none. */
  readonly exceededMiB: number | null
}

export const defaultDiskRule: DiskRule = { minFreeMiB: reservedDiskMiB, exceededMiB: null }

export interface DiskUsage {
  readonly usedMiB: number
  /** Free space of the host's disk. */
  readonly freeMiB: number
  /** Size of the files when the free space fell below that of the rule; default: `usedMiB`. */
  readonly atShortageMiB?: number | undefined
}

/** Returns why a machine with these files must not run; null: it may. `atStartMiB`: their size when it started. */
export function usageProblem(
  { usedMiB, freeMiB, atShortageMiB = usedMiB }: DiskUsage,
  atStartMiB: number,
  limitMiB: number,
  { minFreeMiB, exceededMiB }: DiskRule = defaultDiskRule
): string | null {
  const hasGrown = usedMiB > atStartMiB + growthSlackMiB
  const tooLarge = `its files have ${usedMiB} MiB, above the limit of ${limitMiB} MiB on this host`
  if (usedMiB > 2 * limitMiB) return `${tooLarge}; raise keptMiB in its settings.json, or use violin reset`
  if (hasGrown && usedMiB > limitMiB)
    return `${tooLarge}; use violin restart, and delete files in the machine`
  if (hasGrown && exceededMiB !== null)
    return `the files of its owner exceed ${exceededMiB} MiB on this host (ownerDiskMiB); use violin restart, and delete files`
  // Another owner can fill the disk between two checks. That must not stop a spared machine.
  const fillsDisk = minFreeMiB < reservedDiskMiB ? usedMiB > atShortageMiB + growthSlackMiB : hasGrown
  if (fillsDisk && freeMiB < minFreeMiB)
    return `the disk of its host has only ${freeMiB} MiB free; free some space there, and use violin restart`
  return null
}
