/**
 * Makes the claims that remain from earlier versions harmless. A host that is off, or that a version drops, cannot publish
 * that its machines have ended. Its last claims stay in the records, and would count again when a later version lists it.
 */
import { findByName } from '../base/find-by-name.ts'
import type { HostId } from '../base/ids.ts'
import type { RunsRecord } from '../records/record.ts'
import { claimsByEntity } from './claim-inputs.ts'
import { generationOf, type PeerClaim, publishedClaimHolder } from './claims.ts'
import { isMachine } from '../spec/drivers.ts'
import { specLimits } from '../spec/limits.ts'
import type { Spec, SpecEntity } from '../spec/spec.ts'

type Runs = ReadonlyMap<HostId, RunsRecord>

/** Begins a new generation of each machine that loses a host with a claim, or that has the name of a removed one. */
export function withNewGenerations(
  spec: Spec,
  before: { readonly spec: Spec | null; readonly runs: Runs } | null
): Spec {
  if (before?.spec == null) return spec
  const { entities: formerEntities } = before.spec
  const claims = claimsByEntity(before.runs)
  const entities = spec.entities.map((entity): SpecEntity => {
    const published = claims.get(entity.name)
    if (published === undefined || !isMachine(entity)) return entity
    const former = findByName(formerEntities, entity.name)
    const outdated =
      former === undefined
        ? Math.max(...Array.from(published.values(), ({ claim }) => generationOf(claim)))
        : former.hosts.some((host) => published.has(host) && !entity.hosts.includes(host))
          ? former.generation
          : -1
    // Any host can publish a claim of the last generation, which would leave none for moves.
    if (outdated < entity.generation || outdated >= specLimits.generation / 2) return entity
    const hosts =
      former === undefined ? entity.hosts : runnerFirst(entity.hosts, former, published, before.runs)
    return { ...entity, hosts, generation: outdated + 1 }
  })
  return { ...spec, entities }
}

/** A generation begins on the first host, so the host of the machine must become the first, unless a move is under way. */
function runnerFirst(
  hosts: readonly HostId[],
  former: SpecEntity,
  published: ReadonlyMap<HostId, PeerClaim>,
  runs: Runs
): readonly HostId[] {
  const runner = publishedClaimHolder(runs, former)
  if (runner === null || !hosts.includes(runner)) return hosts
  const isMoving = generationOf(published.get(runner)?.claim ?? 0) < former.generation
  return isMoving ? hosts : [runner, ...hosts.filter((host) => host !== runner)]
}
