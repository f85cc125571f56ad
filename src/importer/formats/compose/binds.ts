/** Decides which bound folders are mounted. The others are copies, or volumes if they have no files. */
import { isBindFolder } from '#core/spec/binds.ts'
import { systemFolders } from '#topology/files.ts'
import { contentOf } from './draft.ts'
import { chooseNames } from './names.ts'
import { Placing, type PlacingOptions } from './placing.ts'
import type { Mount, Project, Service } from './project.ts'

/** A service with one of its bound folders. */
export interface BindUse {
  readonly service: Service
  readonly machines: readonly string[]
  readonly mount: Mount
  readonly source: string
  /** The real path of `source`, which may not exist yet. */
  readonly folder: string
}

/** Why each use cannot be a mount. */
export type BindProblems = ReadonlyMap<BindUse, string>

export function findBindUses(project: Project, realPathOf: (source: string) => string): BindUse[] {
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

function sourceOf(mount: Mount): string | undefined {
  if (mount.kind === 'folder') return mount.source
  // Docker creates a folder even in place of a missing file of settings, where the user can then create no file.
  return mount.kind === 'volume' && mount.isWritable ? mount.bound : undefined
}

/** Returns why a machine cannot mount a folder of this computer; null: it can. `isHere` tests a value of `on:`. */
export function placingProblem(
  { service, machines, mount, folder }: BindUse,
  project: Project,
  options: PlacingOptions & { readonly isHere: (on: string | null) => boolean }
): string | null {
  const placing = new Placing(project, options)
  const on = placing.hostOf(service)
  if (on === undefined || !options.isHere(on)) return `${service.name} can run on another host`
  if (machines.some((machine) => contentOf(placing.driverOf(service, machine)) !== 'netns'))
    return `${service.name} is a virtual machine`
  if (!machines.every((machine) => placing.keeps(service, machine)))
    return `${service.name} has its root in memory`
  if (systemFolders.test(mount.target)) return `VIOLIN has files of its own in ${mount.target}`
  return isBindFolder(folder) ? null : 'its path is not valid'
}

/** Services must see what the others write. So a copy makes copies of all folders that overlap with it, unless nobody writes. */
export function withOverlaps(uses: readonly BindUse[], problems: BindProblems): BindProblems {
  const all = new Map(problems)
  const contains = (one: BindUse, other: BindUse): boolean => `${other.folder}/`.startsWith(`${one.folder}/`)
  const dependsOn = (one: BindUse, copy: BindUse): boolean =>
    (contains(one, copy) || contains(copy, one)) &&
    (one.service === copy.service || one.mount.isWritable || copy.mount.isWritable)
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
    return { kind: 'bind', source: use.source, folder: use.folder, target, isWritable, path }
  }
  const services = project.services.map((service) => ({ ...service, mounts: service.mounts.map(convert) }))
  return { ...project, services }
}
