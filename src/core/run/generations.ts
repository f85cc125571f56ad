/**
 * Makes the claims that remain from earlier versions harmless. A host that is off, or that a version drops, cannot publish
 * that its machines have ended. Its last claims stay in the records, and would count again when a later version lists it.
 */
import { findByName } from '../base/find-by-name.ts'
import type { HostId } from '../base/ids.ts'
import type { RunsRecord } from '../records/record.ts'
import { claimsByEntity } from './claim-inputs.ts'
import { expectedRunner, generationOf, type PeerClaim } from './claims.ts'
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
        : leavesClaim(former, entity, published, before.runs)
          ? former.generation
          : -1
    // Any host can publish a claim of the last generation, which would leave none for moves.
    return outdated < entity.generation || outdated >= specLimits.generation / 2
      ? entity
      : { ...entity, generation: outdated + 1 }
  })
  return { ...spec, entities }
}

function leavesClaim(
  former: SpecEntity,
  { hosts }: SpecEntity,
  published: ReadonlyMap<HostId, PeerClaim>,
  runs: Runs
): boolean {
  if (!former.hosts.some((host) => published.has(host) && !hosts.includes(host))) return false
  // A new generation begins on the first host, so a machine on a later one would move.
  return hosts.indexOf(expectedRunner(runs, former) as HostId) <= 0
}
