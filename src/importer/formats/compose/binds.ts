/** Decides which bound folders are mounted or mirrored. The others are copies, or volumes if they have no files. */
import { posix } from 'node:path'
import { hostsPath, livePaths, servicePaths } from '#core/routing/config-paths.ts'
import { isBindFolder } from '#core/spec/binds.ts'
import { systemFolders } from '#topology/files.ts'
import { contentOf } from './draft.ts'
import { chooseNames } from './names.ts'
import type { Placing } from './placing.ts'
import type { Mirrors, Mount, Project, Service } from './project.ts'

/** A service with one of its bound folders or files. */
export interface BindUse {
  readonly service: Service
  readonly machines: readonly string[]
  readonly mount: Mount
  readonly source: string
  /** The real path of `source`, which may not exist yet. */
  readonly folder: string
  /** Absent: the folder itself is mounted. */
  readonly mirrors?: Mirrors
}

/** Why each use is a copy. */
export type BindProblems = ReadonlyMap<BindUse, string>

/** VIOLIN reads or writes these files of a machine. */
const ownFiles: ReadonlySet<string> = new Set([hostsPath, '/etc/hostname', ...livePaths, ...servicePaths])

export function findFolderUses(project: Project, realPathOf: (source: string) => string): BindUse[] {
  const uses = findUses(project, realPathOf, folderOf)
  const written = uses.filter(({ mount }) => mount.isWritable)
  // Docker creates a folder even in place of a missing file of settings, where the user can then create no file.
  const getsFiles = (use: BindUse): boolean =>
    written.some((one) => contains(use, one) || (contains(one, use) && posix.extname(use.folder) === ''))
  return uses.filter((use) => use.mount.kind === 'folder' || getsFiles(use))
}

/** Returns the binds of single files. Secrets and configs stay copies, because they have owners and modes of their own. */
export function findFileUses(project: Project, realPathOf: (source: string) => string): BindUse[] {
  return findUses(project, realPathOf, (mount) =>
    mount.kind === 'file' && mount.permissions === undefined && !ownFiles.has(mount.target)
      ? mount.source
      : undefined
  )
}

function findUses(
  project: Project,
  realPathOf: (source: string) => string,
  sourceOf: (mount: Mount) => string | undefined
): BindUse[] {
  const names = chooseNames(project)
  return project.services.flatMap((service) =>
    service.mounts.flatMap((mount) => {
      const source = sourceOf(mount)
      if (source === undefined || service.replicas === 0) return []
      return {
        service,
        machines: names.machines.get(service.name) ?? [],
        mount,
        source,
        folder: realPathOf(source)
      }
    })
  )
}

function folderOf(mount: Mount): string | undefined {
  if (mount.kind === 'folder') return mount.source
  return mount.kind === 'volume' ? mount.bound : undefined
}

function contains(one: Pick<BindUse, 'folder'>, other: Pick<BindUse, 'folder'>): boolean {
  return `${other.folder}/`.startsWith(`${one.folder}/`)
}

export function overlaps(one: Pick<BindUse, 'folder'>, other: Pick<BindUse, 'folder'>): boolean {
  return contains(one, other) || contains(other, one)
}

/** Returns why the machines of a service can have only a copy of a folder; null: they can mount or mirror it. */
export function copyReason({ service, machines, mount, folder }: BindUse, placing: Placing): string | null {
  if (!machines.every((machine) => placing.keeps(service, machine)))
    return `${service.name} has its root in memory`
  if (placing.failsOver(service)) return `${service.name} can fail over`
  if (systemFolders.test(mount.target)) return `VIOLIN has files of its own in ${mount.target}`
  return isBindFolder(folder) ? null : 'its path is not valid'
}

/** Returns why a machine cannot mount a folder of this computer; null: it can. `isHere` tests a value of `on:`. */
export function mirrorReason(
  use: BindUse,
  placing: Placing,
  isHere: (on: string | null) => boolean
): string | null {
  const { service, machines } = use
  const on = placing.hostOf(service)
  if (on === undefined || !isHere(on)) return `${service.name} can run on another host`
  return machines.every((machine) => isNamespace(use, machine, placing))
    ? null
    : `${service.name} is a virtual machine`
}

function isNamespace({ service }: BindUse, machine: string, placing: Placing): boolean {
  return contentOf(placing.driverOf(service, machine)) === 'netns'
}

/**
 * Gives these uses their volumes. Namespaces of one host share the volume that they write, so that locks work. A virtual machine
 * needs a disk of its own for owners and inotify. A reader has its own volume too, so nothing that it writes flows back.
 *
 * `nameOf` names a volume after all values whose change needs a new one.
 */
export function withMirrors(
  uses: readonly BindUse[],
  placing: Placing,
  nameOf: (folder: string, values: unknown) => string
): BindUse[] {
  const mounts = uses.flatMap((use) =>
    use.machines.map((machine) => {
      const { service, mount } = use
      const isShareable = isNamespace(use, machine, placing)
      const on = placing.hostOf(service)
      const nested = service.mounts.flatMap(({ target }) =>
        target.startsWith(`${mount.target}/`) ? target.slice(mount.target.length) : []
      )
      const layout = [isShareable, mount.isWritable, nested.toSorted()]
      const place = isShareable && mount.isWritable && on !== undefined ? { on } : { machine }
      return { use, machine, layout, key: JSON.stringify([use.folder, layout, place]) }
    })
  )
  const groups = Map.groupBy(mounts, ({ key }) => key)
  const machinesOf = (key: string): string[] =>
    [...new Set(groups.get(key)?.map(({ machine }) => machine))].toSorted()
  return uses.map((use) => {
    const own = mounts.filter((one) => one.use === use)
    const names = own.map(
      ({ machine, layout, key }) => [machine, nameOf(use.folder, [layout, machinesOf(key)])] as const
    )
    return { ...use, mirrors: new Map(names) }
  })
}

/** Services must see what the others write. So a copy makes copies of all folders that overlap with it, unless nobody writes. */
export function withOverlaps(uses: readonly BindUse[], problems: BindProblems): BindProblems {
  const all = new Map(problems)
  const dependsOn = (one: BindUse, copy: BindUse): boolean =>
    overlaps(one, copy) && (one.service === copy.service || one.mount.isWritable || copy.mount.isWritable)
  // The loop also visits the entries that it adds.
  for (const [copy, problem] of all)
    for (const use of uses) if (!all.has(use) && dependsOn(use, copy)) all.set(use, problem)
  return all
}

export function withMounts(project: Project, mounted: readonly BindUse[]): Project {
  const byMount = new Map(mounted.map((use) => [use.mount, use]))
  const convert = (mount: Mount): Mount => {
    const use = byMount.get(mount)
    if (use === undefined) return mount
    const { target, isWritable, path } = mount
    const { source, folder, mirrors } = use
    return { kind: 'bind', source, folder, ...(mirrors && { mirrors }), target, isWritable, path }
  }
  const services = project.services.map((service) => ({ ...service, mounts: service.mounts.map(convert) }))
  return { ...project, services }
}
