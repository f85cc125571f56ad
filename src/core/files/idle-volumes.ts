/**
 * Decides about named volumes that no record names. Such an *idle* volume stays on its host. The next VIOLIN of the same
 * owner and name takes it over if a machine mounts that name.
 */
import type { HostId, ViolinId } from '../base/ids.ts'
import { announcedOwners } from '../records/format/bodies.ts'
import type { MeshView } from '../records/view.ts'
import { type Spec, survivesHost } from '../spec/spec.ts'
import type { SpecVolume } from '../spec/volumes.ts'
import type { RunsRecord } from '../records/record.ts'
import { expectedKeeper, keptOf, startedOn } from './kept-files.ts'
import type { TrashOrigin } from './trash.ts'

/** Identifies the files of a volume of a given name. */
export type VolumeFiles = NonNullable<SpecVolume['from']>

/** What an owner's host remembers of a volume, because only a VIOLIN that mounts the volume has it in its record. */
export interface VolumePlace {
  /** One of these has it; none: its owner has deleted it. */
  readonly hosts: readonly HostId[]
  /** The host that has run its machines last, if these can fail over. Other hosts may have it as it was before a failover. */
  readonly keeper?: HostId
  /** The files that it may be, the latest first. A host that was off has not renamed them. */
  readonly files: readonly VolumeFiles[]
}

export function isSameFiles(a: VolumeFiles | undefined, b: VolumeFiles): boolean {
  return a?.violin === b.violin && a.since === b.since
}

/** Returns whether a host has the key that created a VIOLIN. A role in the VIOLIN gives no right to its idle volumes. */
export function isCreator(view: MeshView, host: HostId, { keys }: TrashOrigin): boolean {
  const body = view.members.get(host)?.body
  return (
    body !== undefined &&
    announcedOwners(body).some(({ key }) => keys.includes(key) && !view.revoked.has(key))
  )
}

/** Returns the files of another VIOLIN that an idle volume becomes; undefined: no record asks for it. */
export function heirOf(
  view: MeshView,
  name: string,
  files: VolumeFiles,
  origin: TrashOrigin
): VolumeFiles | undefined {
  for (const { id, name: violin, spec, ownerHost } of view.violins.values()) {
    if (violin !== origin.name || !isCreator(view, ownerHost, origin)) continue
    const volumes = spec?.entities.flatMap((entity) => entity.volumes ?? [])
    const heir = volumes?.find((one) => one.name === name && isSameFiles(one.from, files))
    // After a rollback or a restore, the volume has other files.
    if (heir !== undefined && isInherited(heir)) return { violin: id, since: heir.since }
  }
  return undefined
}

/**
 * Returns the place of each named volume that a VIOLIN mounts. A move that was given up can have left the volume on a host that
 * no record names. So the hosts of its former place stay until one of its machines has started.
 */
export function placesOf(
  violin: ViolinId,
  spec: Spec,
  runs: ReadonlyMap<HostId, RunsRecord>,
  formerPlaceOf: (volume: string) => VolumePlace | undefined
): Map<string, VolumePlace> {
  const places = new Map<string, VolumePlace>()
  for (const uses of Map.groupBy(spec.entities.flatMap(keptOf), ({ key }) => key).values()) {
    const volume = uses[0]?.volume
    if (volume === undefined || volume.scope !== undefined) continue
    const { name, since, from, replaces } = volume
    const machines = uses.map(({ machine }) => machine)
    const hasStarted = machines.some((machine) => startedOn(machine, runs) !== undefined)
    const hosts = new Set([
      ...machines.flatMap((machine) => expectedKeeper(machine, runs) ?? []),
      ...machines.flatMap((machine) => machine.hosts),
      ...(hasStarted ? [] : (formerPlaceOf(name)?.hosts ?? []))
    ])
    const former = replaces === undefined ? from : { violin, since: replaces }
    const files = [{ violin, since }, ...(former ? [former] : [])]
    const [keeper] = machines.filter(survivesHost).flatMap((machine) => startedOn(machine, runs) ?? [])
    const lastKeeper = keeper ?? (hasStarted ? undefined : formerPlaceOf(name)?.keeper)
    places.set(name, { hosts: [...hosts], files, ...(lastKeeper && { keeper: lastKeeper }) })
  }
  return places
}

/** Returns whether a volume must not be created, because `up` has found its files. */
export function isInherited({ from, replaces }: SpecVolume): boolean {
  return from !== undefined && replaces === undefined
}

/** Chooses among the idle volumes of one name. Others than those of its place are outdated. */
export function chooseVolume<T extends VolumeFiles & { readonly host: HostId }>(
  found: readonly T[],
  place: VolumePlace | undefined
): T | undefined {
  if (place === undefined) return found[0]
  const candidates = place.files.flatMap((files) => found.filter((one) => isSameFiles(one, files)))
  return candidates.find(({ host }) => host === place.keeper) ?? candidates[0]
}
