/** Places a topology, and returns its specification with the changes that lead there. Input and result are plain data. */
import { withFormerFaults } from '../faults/edits.ts'
import { withBoundAccess } from '../access/bind.ts'
import { withBoundDns } from '../names/bind.ts'
import { ascii, hex } from '../base/derive.ts'
import { findByName } from '../base/find-by-name.ts'
import type { Crypto, HostId } from '../base/ids.ts'
import { carriedFrom, withCarriedFiles } from '../files/carried-files.ts'
import { withContainerUsers } from '../layout/container-users.ts'
import { withFreshRoots } from './fresh-roots.ts'
import { type Inherited, withInherited } from '../layout/inherited.ts'
import { type Programs, withInits } from '../layout/inits.ts'
import { withKeptDisks } from '../layout/kept-disks.ts'
import { withNewNames } from '../layout/new-names.ts'
import { withPlainImages } from '../layout/plain-images.ts'
import type { ImageNeeds } from '../layout/placement/image-needs.ts'
import { placeEntities, type PlacementHost } from '../layout/placement/placement.ts'
import { placeWhole } from '../layout/placement/whole.ts'
import { type Placement, resolveTopology } from '../layout/resolve.ts'
import { type IdleVolumes, volumeHosts, withImageVolumes } from '../layout/volumes.ts'
import type { RunsRecord } from '../records/record.ts'
import { driverTraits } from '../spec/drivers.ts'
import { diskImageFormat, type ImageHash } from '../spec/image.ts'
import type { Spec, SpecEntity, Topology } from '../spec/spec.ts'
import { withFileSets } from '../spec/stored-files.ts'
import { expectedRunner, withMoveSources, withoutOutdatedSpares } from '../run/claims.ts'
import { type Change, type Keeper, planChanges, startedBy, withFormerRoots } from './plan.ts'
import { withFormerPower } from './untouched.ts'

export interface SpecRequest {
  readonly topology: Topology
  readonly fileSets: readonly ImageHash[]
  /** The file sets of each untouched entity. */
  readonly untouchedSets?: ReadonlyMap<string, readonly ImageHash[]>
  /** The current specification, with the files of its entities. */
  readonly former: Spec | null
  readonly runs: ReadonlyMap<HostId, RunsRecord>
  readonly hosts: readonly PlacementHost[]
  readonly inherited: readonly Inherited[]
  readonly images: ReadonlyMap<string, ImageHash>
  readonly needs: ReadonlyMap<string, ImageNeeds>
  readonly programs: Programs
  /** The paths that the image of each machine declares as volumes. */
  readonly imageVolumes: ReadonlyMap<string, readonly string[]>
  readonly idleVolumes: IdleVolumes
  readonly stranded: ReadonlyMap<string, HostId>
  /** The hosts of the VIOLIN that have left the mesh or are lost. */
  readonly gone: ReadonlySet<HostId>
  /** The state of the host with the kept files, by the name of each current entity. */
  readonly keepers: ReadonlyMap<string, Keeper>
}

export interface PlannedSpec {
  readonly placement: Placement
  /** As the record has it. */
  readonly spec: Spec
  /** The same with the files of its entities. */
  readonly loaded: Spec
  readonly changes: readonly Change[]
  /** The machines that keep their inherited values. */
  readonly inherited: readonly Inherited[]
}

/** Throws ViolinError if the topology cannot be placed. */
export function planSpec(request: SpecRequest, crypto: Crypto): PlannedSpec {
  const { topology, former, runs, hosts, inherited, needs, idleVolumes } = request
  const rank = (name: string, host: HostId): string =>
    hex(crypto.sha256(ascii(`violin rank ${topology.name} ${name} ${host}`)))
  const runnerOf = (entity: SpecEntity): HostId | null => expectedRunner(runs, entity)
  const keeperOf = ({ name }: SpecEntity): Keeper => request.keepers.get(name) ?? 'member'
  const marked = withPlainImages(withInherited(topology, inherited), request.programs, inherited)
  const current = withImageVolumes(withInits(marked, request.programs, inherited), request.imageVolumes)
  const renamed = withNewNames(former, topology, runnerOf)
  const wanted = withKeptDisks(withContainerUsers(current, request.programs, hosts, renamed), renamed, needs)
  const withVolumes = volumeHosts(wanted, former, idleVolumes, runnerOf)
  const placeOn = (some: readonly PlacementHost[]): Placement => {
    const placed = placeEntities(wanted, some, renamed, rank, needs, request.stranded, runnerOf, withVolumes)
    // No running machine may stop because of its list of hosts.
    const safe = withoutOutdatedSpares(placed, former, runs)
    return withMoveSources(safe, former, runs, (host) => request.gone.has(host))
  }
  const placement = topology.among ? placeWhole(topology.among, hosts, former, placeOn) : placeOn(hosts)
  const resolved = withFormerFaults(
    resolveTopology(wanted, placement, former, request.images, idleVolumes),
    former
  )
  const renewed = withFreshRoots(withFormerPower(resolved, topology, former), wanted, former, runs)
  const carried = withCarriedFiles(renewed, placement.entities, request)
  const loaded = withBoundDns(withBoundAccess(carried, former), former)
  const isCarried = (before: SpecEntity, after: SpecEntity): boolean =>
    carriedFrom(before, after, runs) !== null
  const changes = withFormerRoots(
    planChanges(former, loaded, placement, runnerOf, keeperOf, isCarried),
    (name) => savesRoot(request, name)
  )
  // A machine that restarts anyway gets the current values.
  const started = startedBy(changes)
  const staying = inherited.filter(({ entity }) => !started.has(entity.name))
  if (staying.length < inherited.length) return planSpec({ ...request, inherited: staying }, crypto)
  const kept = new Map([
    ...inherited.map(({ entity, fileSets }) => [entity.name, fileSets] as const),
    ...(request.untouchedSets ?? [])
  ])
  return { placement, spec: withFileSets(loaded, request.fileSets, kept), loaded, changes, inherited }
}

/** Returns whether the host of a current machine can save its changed files. An unknown image may be a disk. */
function savesRoot({ former, runs, hosts, needs }: SpecRequest, name: string): boolean {
  const machine = findByName(former?.entities ?? [], name)
  const runner = machine && expectedRunner(runs, machine)
  const host = hosts.find(({ id }) => id === runner)
  if (machine === undefined || !host?.available || host.isPrevious || host.isUnjailed) return false
  if (!driverTraits[machine.driver].bootsDiskImages || machine.image.hash === null) return true
  return (needs.get(machine.image.name)?.format ?? diskImageFormat) !== diskImageFormat
}
