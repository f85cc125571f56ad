/** Prepares a VIOLIN for a root or a volume from the trash. */
import { ViolinError } from '../base/errors.ts'
import type { HostId } from '../base/ids.ts'
import { findKept } from '../files/kept-files.ts'
import { describeItem, type TrashItem } from '../files/trash.ts'
import type { Spec, SpecEntity } from '../spec/spec.ts'
import { volumeKey, volumesOf } from '../spec/volumes.ts'
import { entityOf, withNewRoot, withNewVolumes } from '../layout/edits.ts'

/** Returns the machines that mount a volume. Throws ViolinError `refused` if the item cannot replace that volume. */
export function volumeUsersFor(item: TrashItem, spec: Spec, name: string): SpecEntity[] {
  const uses = findKept(spec, volumeKey(name))
  const present = uses[0]?.volume?.format
  if (present === undefined)
    throw new ViolinError(
      'refused',
      `no machine of ${spec.name} mounts the volume ${name}`,
      `mount it and run \`violin up FILE\`, or name another: violin trash restore ${item.id} ${spec.name}/VOLUME`
    )
  const stored = (item.kind === 'volume' ? item.format : undefined) ?? present
  if (stored === present || (stored === 'folder' && present !== 'disk'))
    return uses.map(({ machine }) => machine)
  throw new ViolinError(
    'refused',
    `${describeItem(item)} is a ${stored}, but ${name} is a ${present}`,
    `run \`violin down ${spec.name} --volumes\`, and then \`violin up\` with the former drivers`
  )
}

/**
 * Returns the spec that expects an item on its host. A root may have files where its machine has got a volume since. Unless
 * other machines mount that volume, it begins again with these files.
 */
export function withRestored(spec: Spec, item: TrashItem, name: string, host: HostId): Spec {
  if (item.kind !== 'kept') return withNewVolumes(spec, [{ name }], host)
  const { format } = item
  const hiding = volumesOf(entityOf(spec, name)).filter(
    (volume) =>
      format !== undefined &&
      format.volumes?.includes(volume.path) !== true &&
      findKept(spec, volumeKey(volume.name)).length === 1
  )
  return withNewVolumes(withNewRoot(spec, name, host), hiding)
}
