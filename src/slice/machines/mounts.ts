/** The commands (`sh -e`, with busybox) that mount the volumes, binds, shared folders and tmpfs of a machine, for all drivers. */
import { quote, withVariables } from '#core/base/shell.ts'
import { isInstalled } from '#core/files/corrections.ts'
import { mirrorMount, mirrorMounts } from '#core/files/mirrored-volumes.ts'
import { isNamespace } from '#core/spec/drivers.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { tmpfsOf } from '#core/spec/tmpfs.ts'
import { type SpecVolume, volumeData, volumesOf } from '#core/spec/volumes.ts'
import { readShellFile } from '#process/shell-file.ts'
import type { MachineSetup } from './contract.ts'
import { boundFoldersOf } from '#core/spec/binds.ts'

/** Folder of the mounts during the start. /dev is in memory and outside of the overlay of `keep:`. */
export const startMounts = '/dev/violin'

const functions = readShellFile('mounts.sh', import.meta.url)

export function sharedMount(index: number): string {
  return `${startMounts}/${index}`
}

export function volumeMount(index: number): string {
  return `${startMounts}/volume${index}`
}

export function bindMount(index: number): string {
  return `${startMounts}/bind${index}`
}

/** Returns the paths of the volumes that a virtual machine gets as disks, in the order in which it mounts them. */
export function volumeDisks({ entity, volumes = [] }: Pick<MachineSetup, 'entity' | 'volumes'>): string[] {
  const all = volumesOf(entity)
  return volumes.filter((_, index) => all[index]?.format === 'disk')
}

function isBelow(path: string, folder: string): boolean {
  return path.startsWith(`${folder}/`)
}

/** Returns the commands that follow the installation of files. They empty {@link startMounts} of these mounts. `user` runs the program. */
export function mountCommands(entity: SpecEntity, user: string): string[] {
  const { shared = [], volumes = [], binds = [], container = {} } = entity
  const tmpfs = tmpfsOf(container)
  if (shared.length + volumes.length + binds.length + tmpfs.length === 0) return []
  const all = volumesOf(entity)
  const mountOf = ({ name }: SpecVolume): string => volumeMount(all.findIndex((one) => one.name === name))
  const isInVolume = (path: string): boolean =>
    [...volumes, ...binds, ...tmpfs].some((one) => isBelow(path, one.path))
  const files = entity.files.flatMap((file) => (isInstalled(file) && isInVolume(file.path) ? file.path : []))
  const folders = (container.volumes ?? []).filter((folder) =>
    shared.some(({ path }) => isBelow(folder, path))
  )
  // These parts of the root stay visible.
  const asides = [...new Set([...files, ...folders])].map((path, index) => ({
    path,
    aside: `${startMounts}/aside${index}`
  }))
  const mounts = [
    ...shared.map(({ path }, index) => ({ path, command: `cover ${sharedMount(index)} ${quote(path)}` })),
    ...volumes.map((one) => ({
      path: one.path,
      command: `cover ${mountOf(one)}/${volumeData} ${quote(one.path)}`
    })),
    ...binds.map(({ path }, index) => ({ path, command: `cover ${bindMount(index)} ${quote(path)}` })),
    ...tmpfs.map(({ path, options }) => ({
      path,
      command: `mount_tmpfs ${quote(path)} ${quote(['', ...options].join())}`
    })),
    ...asides.map(({ path, aside }) => ({ path, command: `cover ${aside} ${quote(path)}` }))
  ]
  const sources = [
    ...shared.map((_, index) => sharedMount(index)),
    ...binds.map((_, index) => bindMount(index)),
    ...all.map(mountOf),
    ...asides.map(({ aside }) => aside)
  ]
  return [
    // A mirror would take the files that a faulty disk has lost for deleted ones.
    ...all
      .filter(({ format }) => format === 'disk')
      .map(
        (one, number) =>
          `attach_disk ${number} ${mountOf(one)}${one.mirror === undefined ? ` violin-${number}` : ''}`
      ),
    ...volumes.flatMap((one) =>
      one.mirror === undefined ? fillCommands(entity, one, mountOf(one), files) : []
    ),
    ...all.flatMap((one) =>
      one.mirror === undefined ? [] : mirrorCommands(entity, one, mountOf(one), user)
    ),
    ...adoptCommands(entity),
    ...asides.map(({ path, aside }) => `cover ${quote(path)} ${aside}`),
    ...mounts.toSorted((a, b) => a.path.length - b.path.length).map(({ command }) => command),
    ...sources.map((source) => `umount -l ${source}`)
  ]
}

/** The user of the program must be able to fill a new folder. */
function adoptCommands(entity: SpecEntity): string[] {
  const user = entity.users === true ? entity.container?.user : undefined
  if (user === undefined) return []
  return boundFoldersOf(entity).flatMap(({ isReadOnly }, index) =>
    isReadOnly ? [] : `adopt_if_empty ${bindMount(index)} ${quote(user)}`
  )
}

/** As a mounted folder would, the volume hides the files of the image. The mirror gives new files the owner of their folder. */
function mirrorCommands(entity: SpecEntity, { name }: SpecVolume, mount: string, user: string): string[] {
  return [
    `mkdir -p ${mount}/${volumeData}`,
    ...(user !== '' && hasUsers(entity) ? [`adopt_if_empty ${mount}/${volumeData} ${quote(user)}`] : []),
    `mkdir -p -m 700 ${mirrorMounts}`,
    `cover ${mount} ${quote(mirrorMount(name))}`
  ]
}

function hasUsers(entity: SpecEntity): boolean {
  return !isNamespace(entity) || entity.users === true
}

function fillCommands(
  entity: SpecEntity,
  { path, format }: SpecVolume,
  mount: string,
  files: readonly string[]
): string[] {
  const below = files.flatMap((file) => (isBelow(file, path) ? quote(file.slice(path.length)) : []))
  const fill = ['fill_volume', mount, quote(path), ...below].join(' ')
  // To a virtual machine, an unknown user owns the folders of its host.
  return format === 'disk' || isNamespace(entity) ? [fill] : [fill, `chmod a+rwx ${mount}/${volumeData}`]
}

/** Returns the last commands of the installation, which apply `permissions:` and `readonly:`. */
export function protectCommands(entity: SpecEntity): string[] {
  const { permissions = {}, readOnly = [], workdir = '/', volumes = [] } = entity.container ?? {}
  // As binds and volumes in Docker, these stay writable in a read-only root.
  const spared = [...entity.files.filter(isInstalled).map(({ path }) => path), ...volumes]
  const spare = ['spare_from_root', ...spared.filter((path) => !readOnly.includes(path)).map(quote)].join(' ')
  return [
    ...Object.entries(permissions).flatMap(([path, { owner, mode }]) => [
      ...(owner === undefined || !hasUsers(entity) ? [] : [`chown ${quote(owner)} ${quote(path)}`]),
      ...(mode === undefined ? [] : [`chmod ${mode} ${quote(path)}`])
    ]),
    ...(readOnly.includes('/') ? [`mkdir -p ${quote(workdir)}`, spare] : []),
    ...readOnly.toSorted((a, b) => b.length - a.length).map((path) => `make_read_only ${quote(path)}`)
  ]
}

/** Returns the definitions that the other commands need. */
export function mountFunctions({ name }: SpecEntity): string {
  return withVariables(functions, { machine: name, data: volumeData })
}
