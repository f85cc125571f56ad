/**
 * Decides which changes of a topology carry the changed files of a running machine along. A new `on:` is a move, during which
 * the record also lists the former host. With a new `keep:`, a copy of the machine is the *seed* of its kept files.
 */
import { findByName } from '../base/find-by-name.ts'
import type { HostId } from '../base/ids.ts'
import type { RunsRecord } from '../records/record.ts'
import { expectedRunner, generationOf, hostWithFiles } from '../run/claims.ts'
import { isMachine } from '../spec/drivers.ts'
import type { Spec, SpecEntity } from '../spec/spec.ts'
import { baseOf, copyKeyOf } from './copies.ts'

type Runs = ReadonlyMap<HostId, RunsRecord>

/** Returns whether a machine with `on:` still lists the hosts from which it moves. These never start it. */
export function isPinnedMove(entity: SpecEntity): boolean {
  return entity.pinned && entity.hosts.length > 1 && isMachine(entity)
}

export function acceptsSeed({ keptSince, driver }: SpecEntity): boolean {
  return keptSince !== undefined && (driver === 'netns' || driver === 'uml')
}

/** Returns whether a host must leave a machine that runs without kept files as it is, because another host fetches its files. */
export function awaitsFetch(entity: SpecEntity, host: HostId, claim: number): boolean {
  if (entity.hosts[0] === host) return false
  return isPinnedMove(entity) || (acceptsSeed(entity) && generationOf(claim) < entity.generation)
}

/** Returns whether another host runs a machine in its present generation. */
export function runsOnOtherHost({ name, generation }: SpecEntity, self: HostId, runs: Runs): boolean {
  return [...runs].some(([host, { body }]) => {
    const row = findByName(body.entities, name)
    return host !== self && row?.state === 'running' && generationOf(row.claim) === generation
  })
}

/** Returns the host whose copy of a machine a new `on:` or `keep:` carries along; null: the change carries none. */
export function carriedFrom(before: SpecEntity, after: SpecEntity, runs: Runs): HostId | null {
  const source = hostWithFiles(runs, before)
  if (source === null || !after.hosts.includes(source) || !isMachine(before)) return null
  // The record of a machine that has just started may be on its way.
  const { state = 'running' } = findByName(runs.get(source)?.body.entities ?? [], before.name) ?? {}
  if (before.stopped === true || ['failed', 'refused'].includes(state)) return null
  const hasKeptFiles = before.keptSince !== undefined && !(isPinnedMove(before) && source !== before.hosts[0])
  if (hasKeptFiles || copyKeyOf(before) !== copyKeyOf(after)) return null
  if (after.keptSince === undefined) return isPinnedMove(after) ? source : null
  return acceptsSeed(after) && baseOf(before) === baseOf(after) ? source : null
}

/** Returns the spec whose lists of hosts let machines take their files along. `isUnfit`: a machine must leave its host. */
export function withCarriedFiles(
  spec: Spec,
  places: ReadonlyMap<string, { readonly isUnfit?: boolean }>,
  {
    former,
    runs,
    gone
  }: { readonly former: Spec | null; readonly runs: Runs; readonly gone: ReadonlySet<HostId> }
): Spec {
  const entities = spec.entities.map((entity): SpecEntity => {
    const before = findByName(former?.entities ?? [], entity.name)
    if (before === undefined || (!entity.pinned && entity.keptSince === undefined)) return entity
    const [target] = entity.hosts
    const source = hostWithFiles(runs, before)
    const runner = expectedRunner(runs, before)
    if (target === undefined || source === null || runner === null || gone.has(source)) return entity
    let next = entity
    if (entity.pinned && target !== source) {
      const isUnderWay = runner === target && before.hosts[0] === target
      const hosts = [...new Set([target, source, runner])]
      next = { ...entity, hosts, generation: entity.generation + (isUnderWay ? 0 : 1) }
    } else if (entity.hosts.includes(runner) && places.get(entity.name)?.isUnfit !== true)
      // New kept files begin a generation, which begins on the first host.
      next = { ...entity, hosts: [...new Set([runner, ...entity.hosts])] }
    return next !== entity && carriedFrom(before, next, runs) !== null ? next : entity
  })
  return { ...spec, entities }
}

/** Removes the former hosts from the lists of machines with `on:`. */
export function withoutFormerHosts(
  spec: Spec,
  hasArrived: (entity: SpecEntity) => boolean = () => true
): Spec {
  const entities = spec.entities.map((entity) =>
    isPinnedMove(entity) && hasArrived(entity) ? { ...entity, hosts: entity.hosts.slice(0, 1) } : entity
  )
  return { ...spec, entities }
}
