/** Decides which machines may mount or mirror the folders of this host. A record alone never gives that right. */
import { ascii, hex } from '../base/derive.ts'
import { ViolinError } from '../base/errors.ts'
import { findByName } from '../base/find-by-name.ts'
import type { Crypto, HostId } from '../base/ids.ts'
import { type BoundFolder, boundFoldersOf } from '../spec/binds.ts'
import { isDeepEqual } from '../spec/equality.ts'
import type { SpecEntity } from '../spec/spec.ts'
import { canonical } from './checkpoints.ts'
import { type MirroredVolume, mirroredVolumesOf } from './mirrored-volumes.ts'

type Access = Pick<BoundFolder, 'folder' | 'isReadOnly'>

/** What this host's own `up` has permitted in one VIOLIN. */
export interface BindGrant {
  readonly folders: readonly Access[]
  /** The digests of the machines that may mount them. */
  readonly machines: readonly string[]
}

export const noGrant: BindGrant = { folders: [], machines: [] }

/** The VIOLIN that a host applies. */
export interface Applied {
  readonly host: HostId
  readonly entities: readonly SpecEntity[]
  /** Those of the version that it replaces. */
  readonly formerEntities: readonly SpecEntity[]
  /** These come from the record instead of the user's file, so they get no new grant. */
  readonly untouched?: readonly string[] | undefined
}

/**
 * Returns the grant for the machines that this host applies. Without `grantsBinds`, as for an edit in the dashboard, they get
 * only folders of the former grant. Throws ViolinError `refused`.
 */
export function nextGrant(
  former: BindGrant,
  { host, entities, formerEntities, untouched = [] }: Applied,
  grantsBinds: boolean,
  crypto: Crypto
): BindGrant {
  const isPermitted = ({ folder, isReadOnly }: Access): boolean =>
    grantsBinds || former.folders.some((one) => one.folder === folder && (isReadOnly || !one.isReadOnly))
  // The volume may mirror a folder of another owner's computer.
  const formerMirrors = formerEntities.flatMap(mirroredVolumesOf)
  const isForeign = (volume: MirroredVolume): boolean =>
    !isPermitted(volume) && formerMirrors.some((one) => isDeepEqual(one, volume))
  const accessOf = (machine: SpecEntity): Access[] => {
    const mounted = machine.hosts[0] === host ? boundFoldersOf(machine) : []
    return [...mounted, ...mirroredVolumesOf(machine)]
  }
  const isChosen = (machine: SpecEntity): boolean =>
    !untouched.includes(machine.name) || isGranted(former, machine, crypto)
  const machines = entities.filter(
    (machine) =>
      accessOf(machine).length > 0 && isChosen(machine) && !mirroredVolumesOf(machine).some(isForeign)
  )
  const folders = machines.flatMap(accessOf).map(({ folder, isReadOnly }) => ({ folder, isReadOnly }))
  const added = folders.find((one) => !isPermitted(one))
  if (added !== undefined)
    throw new ViolinError(
      'refused',
      `only \`violin up\` of a lab or a Compose file on its host can mount ${added.folder}`,
      'use `shared:` for a copy of the folder'
    )
  return { folders, machines: machines.map((machine) => digestOf(machine, crypto)) }
}

/** Returns the names of the volumes that this host may mirror. All machines that mount such a volume have the grant. */
export function grantedMirrors(
  entities: readonly SpecEntity[],
  hasGrant: (machine: SpecEntity) => boolean
): string[] {
  const names = new Set(entities.flatMap(mirroredVolumesOf).map(({ name }) => name))
  return [...names].filter((name) =>
    entities.every((machine) => findByName(machine.volumes ?? [], name) === undefined || hasGrant(machine))
  )
}

/** Returns false also after another owner has changed what the machine runs or mounts. */
export function isGranted({ machines }: BindGrant, machine: SpecEntity, crypto: Crypto): boolean {
  return machines.includes(digestOf(machine, crypto))
}

function digestOf(machine: SpecEntity, crypto: Crypto): string {
  const { name, binds, image, container, env, files, run, shared, volumes } = machine
  const mounts = volumes?.map(({ path, name, mirror }) => [path, name, mirror])
  const text = JSON.stringify(
    [name, binds, image.hash, container, env, files, run, shared, mounts],
    canonical
  )
  return hex(crypto.sha256(ascii(encodeURIComponent(text))))
}
