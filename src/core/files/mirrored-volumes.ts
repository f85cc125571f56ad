/** A bind that no machine can mount is a volume. A process of the user, the *mirror*, syncs it with the folder (client/lab-folder). */
import { findByName } from '../base/find-by-name.ts'
import { type BoundFolder, boundFoldersOf } from '../spec/binds.ts'
import type { TopologyEntity } from '../spec/spec.ts'
import { parseTmpfs } from '../spec/tmpfs.ts'

export interface MirroredVolume {
  readonly name: string
  /** In the machine. */
  readonly path: string
  /** On the computer that has granted it. */
  readonly folder: string
  readonly isReadOnly: boolean
}

type Machine = Pick<TopologyEntity, 'volumes' | 'binds' | 'shared' | 'files' | 'container'>

/** Only root of a machine can open this folder. Start scripts often empty /run, which must not delete the user's files. */
export const mirrorMounts = '/dev/mirrors'

/** Beside the data of a volume: the number of the last pass that changed a side. A volume without it is not filled yet. */
export const lastPassFile = 'last-pass'

/** Returns where a machine has the whole volume: writable, and without the mounts below its path. */
export function mirrorMount(volume: string): string {
  return `${mirrorMounts}/${volume}`
}

export function mirroredVolumesOf({ volumes = [], container }: Machine): MirroredVolume[] {
  return volumes.flatMap(({ name, path, mirror }) =>
    name === undefined || mirror === undefined
      ? []
      : { name, path, folder: mirror, isReadOnly: container?.readOnly?.includes(path) === true }
  )
}

/** Returns the machines that write a mounted folder, and give that mount up while a new volume is filled from the folder. */
export function formerMounters(
  running: readonly TopologyEntity[],
  next: readonly TopologyEntity[]
): TopologyEntity[] {
  const present = new Set(running.flatMap(mirroredVolumesOf).map(({ name }) => name))
  const added = next.flatMap(mirroredVolumesOf).filter(({ name }) => !present.has(name))
  const overlaps = (one: string, other: string): boolean =>
    `${one}/`.startsWith(`${other}/`) || other.startsWith(`${one}/`)
  return running.filter((machine) => {
    const { binds = [] } = findByName(next, machine.name) ?? {}
    const isEnding = ({ folder, isReadOnly }: BoundFolder): boolean =>
      !isReadOnly &&
      !binds.some((one) => one.folder === folder) &&
      added.some((one) => overlaps(one.folder, folder))
    return boundFoldersOf(machine).some(isEnding)
  })
}

/** Returns the paths in a volume that other mounts hide in all of its machines. The mirror omits them. */
export function hiddenPaths(volume: string, machines: readonly Machine[]): string[] {
  const [first = [], ...others] = machines.flatMap((machine) =>
    mirroredVolumesOf(machine).flatMap(({ name, path }) =>
      name === volume ? [mountsBelow(machine, path)] : []
    )
  )
  return first.filter((path) => others.every((paths) => paths.includes(path)))
}

function mountsBelow(
  { volumes = [], binds = [], shared = [], files, container }: Machine,
  folder: string
): string[] {
  const mounts = [...volumes, ...binds, ...shared, ...files, ...(container?.tmpfs ?? []).map(parseTmpfs)]
  return mounts.flatMap(({ path }) => (path.startsWith(`${folder}/`) ? path.slice(folder.length) : []))
}

/**
 * Says how a volume relates to the stored base of its mirror. `new`: no pass has filled it. `unknown`: the base is lost.
 * `outdated`: it has returned to earlier files, as after a rollback. These are no changes of a machine.
 */
export type Origin = 'known' | 'new' | 'unknown' | 'outdated'

/** A pass stores its number in the volume first, so an interruption never makes the volume look outdated. */
export function originOf(
  lastPass: number | null,
  stored: { readonly lastPass?: number | undefined } | null
): Origin {
  if (lastPass === null) return 'new'
  if (stored === null) return 'unknown'
  return lastPass < (stored.lastPass ?? 0) ? 'outdated' : 'known'
}
