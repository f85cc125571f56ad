/** Gives a changed machine with `keep: until-change` a fresh root, as Compose creates a new container for a changed service. */
import { ViolinError } from '../base/errors.ts'
import { findByName } from '../base/find-by-name.ts'
import type { HostId } from '../base/ids.ts'
import type { RunsRecord } from '../records/record.ts'
import { generationOf } from '../run/claims.ts'
import { isDeepEqual } from '../spec/equality.ts'
import { nextVersion, type Spec, type SpecEntity, type Topology } from '../spec/spec.ts'
import { hasMounts, mountOf } from '../spec/volumes.ts'

type Runs = ReadonlyMap<HostId, RunsRecord>

/**
 * A root of plain `keep:` can have files at the paths of new volumes, which begin with these files. So that root stays until
 * the machine has run with its volumes. Throws ViolinError `refused`.
 */
export function withFreshRoots(spec: Spec, topology: Topology, previous: Spec | null, runs: Runs): Spec {
  const entities = spec.entities.map((entity): SpecEntity => {
    if (findByName(topology.entities, entity.name)?.keep !== 'until-change') return entity
    const former = findByName(previous?.entities ?? [], entity.name)
    if (former?.keptSince === undefined) return { ...entity, keptUntilChange: true }
    if (former.keptUntilChange !== true && !hasFilledVolumes(former, runs)) {
      if (!hasMounts(former) && hasMounts(entity)) assertNoCheckpoint(spec, entity.name)
      return entity.volumes === undefined ? { ...entity, keptUntilChange: true } : entity
    }
    const isRecreated = topology.recreated?.includes(entity.name) === true
    if (!isRecreated && !isChanged(former, entity)) return { ...entity, keptUntilChange: true }
    const { keptOn: _, rollback: __, ...fresh } = entity
    return { ...fresh, keptSince: nextVersion, keptUntilChange: true }
  })
  return { ...spec, entities }
}

function hasFilledVolumes({ name, generation, volumes }: SpecEntity, runs: Runs): boolean {
  const rows = [...runs.values()].flatMap(({ body }) => findByName(body.entities, name) ?? [])
  const hasRun = rows.some(({ claim, state }) => state === 'running' && generationOf(claim) === generation)
  return volumes !== undefined && hasRun
}

/** Edits of `files:` and of shared folders do not count, as those of binds do not in Compose. */
function isChanged(former: SpecEntity, next: SpecEntity): boolean {
  const [before, after] = [former, next].map(
    ({ image, driver, users, usr, env, container, binds, volumes }) => [
      [image, driver, users, usr, env, container, binds],
      volumes?.map(mountOf)
    ]
  )
  // Without its file sets, this host does not know the former script.
  return !isDeepEqual(before, after) || (former.fileSets === undefined && former.run !== next.run)
}

/** A rollback needs the machines of its checkpoint, and no Compose file gives those of release 0.6.0 any more. */
function assertNoCheckpoint({ name: violin, checkpoints: [checkpoint] = [] }: Spec, machine: string): void {
  if (checkpoint === undefined) return
  throw new ViolinError(
    'refused',
    `after ${machine} gets its mounts, ${violin} cannot return to the checkpoint ${checkpoint.name}`,
    `roll back now if you need it, then delete it: violin checkpoint ${violin} ${checkpoint.name} --delete`
  )
}
