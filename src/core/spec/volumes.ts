/** A volume is a writable folder that exactly one host has. It has a life of its own, whichever machines mount it. */
import type { HostId, ViolinId } from '../base/ids.ts'
import type { Binding } from './binds.ts'

/** An entry of the map `volumes:`. */
export interface VolumeMount {
  /** In the machine. */
  readonly path: string
  /** Absent: the volume is anonymous, and belongs to this machine and path. */
  readonly name?: string
  /** The folder of the user that a named volume stands for (files/mirrored-volumes.ts). */
  readonly mirror?: string
}

/** A virtual machine stores owners only on a disk, and no second machine can mount that. */
export const volumeFormats = ['folder', 'folder with owners', 'disk'] as const
export type VolumeFormat = (typeof volumeFormats)[number]

/** An anonymous volume ends with its machine's mount, and that of a bind, an experiment or a class with its last mount. */
export const volumeScopes = ['machine', 'violin'] as const

/** A mount with its volume. All mounts of one volume differ only in `path`. */
export interface SpecVolume {
  readonly path: string
  /** The name of an anonymous volume is `MACHINE+NUMBER`. */
  readonly name: string
  /** Absent: it stays until a user deletes it. */
  readonly scope?: (typeof volumeScopes)[number]
  readonly format: VolumeFormat
  /** The version that began its files in this VIOLIN. */
  readonly since: number
  /** The host that had it when this version was signed. */
  readonly keptOn?: HostId
  /** A deleted VIOLIN of the same owner and name has left it. */
  readonly from?: { readonly violin: ViolinId; readonly since: number }
  /** The `since` of the files that a rollback or a restore has replaced. They go to the trash. */
  readonly replaces?: number
  /** The identity of the shared folder whose files it begins with (shared-identity.ts). */
  readonly sharedFolder?: string
  /** As in {@link VolumeMount}. */
  readonly mirror?: string
}

export const maxVolumeName = 100

/** The folder in a volume that machines mount. Their copies for a new volume are beside it (slice/machines/mounts.sh). */
export const volumeData = 'data'

/** Accepts the names that Docker accepts. */
export function isVolumeName(name: string): boolean {
  return name.length <= maxVolumeName && /^[A-Za-z0-9][\w.-]*$/.test(name)
}

const keyPrefix = '_volume-'

/** Returns the name of a volume among the kept files of its VIOLIN. No machine has such a name. */
export function volumeKey(name: string): string {
  return keyPrefix + name
}

/** Reverses {@link volumeKey}; null: the key is the name of a machine. */
export function volumeNameOf(key: string): string | null {
  return key.startsWith(keyPrefix) ? key.slice(keyPrefix.length) : null
}

/** Returns the volumes of a machine, each once. */
export function volumesOf({ volumes = [] }: { readonly volumes?: readonly SpecVolume[] }): SpecVolume[] {
  return [...new Map(volumes.map((volume) => [volume.name, volume])).values()]
}

export function mountOf({ path, name, scope, mirror }: SpecVolume): VolumeMount {
  return scope === 'machine' ? { path } : { path, name, ...(mirror && { mirror }) }
}

interface Mounter {
  readonly name: string
  readonly volumes?: readonly VolumeMount[]
}

/** Returns the machines that must run on one host with each machine, because volumes connect them. They include it. */
export function volumeGroups<T extends Mounter>(entities: readonly T[]): Map<string, readonly T[]> {
  const groups = new Map<string, readonly T[]>()
  const lastUsers = new Map<string, T>()
  for (const entity of entities)
    for (const { name } of entity.volumes ?? []) {
      const other = name === undefined ? entity : (lastUsers.get(name) ?? entity)
      if (name !== undefined) lastUsers.set(name, entity)
      const group = [...new Set([other, entity].flatMap((one) => groups.get(one.name) ?? one))]
      for (const member of group) groups.set(member.name, group)
    }
  return groups
}

export interface Mounting extends Binding {
  readonly volumes?: readonly VolumeMount[]
}

export function hasMounts({
  volumes,
  binds,
  container: { tmpfs, readOnly, permissions } = {}
}: Mounting): boolean {
  return (volumes ?? binds ?? tmpfs ?? readOnly ?? permissions) !== undefined
}
