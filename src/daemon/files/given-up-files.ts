/** Finds the files that a change of a VIOLIN moves to the trash of each host. Specs include the files of their entities. */
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { expectedRunner, leavesHost } from '#core/run/claims.ts'
import { lanMembers } from '#core/run/reconcile.ts'
import { keptName, type Spec, type SpecEntity } from '#core/spec/spec.ts'
import { volumeKey, volumesOf } from '#core/spec/volumes.ts'
import { bindStoreName } from '#slice/shared-name.ts'
import { copiesNeededBy, copiesOf, usersOn } from './shared-files.ts'

export interface StoredFiles {
  readonly kind: 'kept' | 'shared' | 'checkpoint'
  /** As in the trash. */
  readonly name: string
  /** Their name on the disk of a host. */
  readonly entry: string
  /** Their machine continues with a copy on another host. */
  readonly isFormerCopy?: true
}

/** Returns the files that a host gives up if it has them. */
export type GivenUp = (host: HostId) => StoredFiles[]

/** Finds the files that a new spec no longer names, or no longer needs on a host. Checkpoints outlive a new topology. */
export function givenUpBy(spec: Spec, next: Spec, runs: ViolinView['runs']): GivenUp {
  const renamed = next.entities.flatMap(({ keptAs = [] }) => keptAs)
  const named = new Set([...storedFilesOf(next).map(({ entry }) => entry), ...renamed])
  const unnamed = storedFilesOf(spec).filter(({ kind, entry }) => kind !== 'checkpoint' && !named.has(entry))
  return (host) => {
    const willRunThere = (entity: SpecEntity): boolean => {
      const former = findByName(spec.entities, entity.name)
      return former !== undefined && expectedRunner(runs, former) === host
        ? !leavesHost(former, entity, host)
        : entity.hosts[0] === host
    }
    const users = usersOn(host, spec.entities)
    // A spare host has no bind store, so a plan need not ask it.
    const absent = new Set(users.filter((one) => expectedRunner(runs, one) !== host).map(bindStoreName))
    const left = leftBehind(users, next, host, willRunThere)
    return [...unnamed, ...left.filter(({ entry }) => named.has(entry) && !absent.has(entry))]
  }
}

/** Finds the files that a host gives up when other hosts take over its `moving` machines. */
export function givenUpByDrain(
  spec: Spec,
  drained: HostId,
  moving: readonly string[],
  staying: readonly string[]
): GivenUp {
  return (host) => {
    if (host !== drained) return []
    const machines = spec.entities.filter(({ name }) => moving.includes(name))
    return leftBehind(machines, spec, host, ({ name }) => staying.includes(name))
  }
}

/** Returns the shared folders and bind stores of `machines` that a host does not need for the next spec. */
function leftBehind(
  machines: readonly SpecEntity[],
  next: Spec,
  host: HostId,
  willRunThere: (entity: SpecEntity) => boolean
): StoredFiles[] {
  const copies = storedFilesOf({ entities: machines }).filter(({ kind }) => kind === 'shared')
  if (copies.length === 0) return []
  // `keptOn` only postpones the removal until the version after a move, which may have no plan.
  const users = next.entities.filter(({ hosts }) => hosts.includes(host))
  const hasSlice =
    users.some(willRunThere) || next.lans.some(({ name }) => lanMembers(next, name).includes(host))
  const needed = copiesNeededBy(users, hasSlice)
  const outdated = new Set(users.filter((one) => !willRunThere(one)).map(bindStoreName))
  return copies.flatMap((copy): StoredFiles[] => {
    if (outdated.has(copy.entry)) return [{ ...copy, isFormerCopy: true }]
    return needed.has(copy.entry) ? [] : [copy]
  })
}

export function storedFilesOf({
  entities,
  checkpoints = []
}: Pick<Spec, 'entities' | 'checkpoints'>): StoredFiles[] {
  const files: StoredFiles[] = checkpoints.map(({ name, id }) => ({ kind: 'checkpoint', name, entry: id }))
  for (const entity of entities) {
    const { name, keptSince } = entity
    if (keptSince !== undefined) files.push({ kind: 'kept', name, entry: keptName(name, keptSince) })
    for (const { name: volume, path, since, scope } of volumesOf(entity))
      if (scope !== undefined)
        files.push({ kind: 'kept', name: `${name}:${path}`, entry: keptName(volumeKey(volume), since) })
    for (const copy of copiesOf(entity)) files.push({ kind: 'shared', name: copy.path, entry: copy.name })
  }
  return [...new Map(files.map((one) => [one.entry, one])).values()]
}
