/**
 * Keeps a student's work in shared folders. A corrected or moved folder begins again with the files of the topology, so these
 * become the merged ones. Entries that no topology can contain wait in the kept files of a machine.
 */
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { baseOf, folderVersion, hashOf, isCopied } from '#client/lab-folder/entries.ts'
import { GuestFolder } from '#client/lab-folder/guest-folder.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { collision, correctedPaths, type MergedFiles, mergeFiles } from '#core/class/merge-files.ts'
import type { EntityFile, SharedFolder, Topology } from '#core/spec/spec.ts'
import { parentFolders } from '#core/spec/stored-files.ts'
import { isReadable, isRunning, type Machine, runScript } from './machine.ts'

const archive = '/var/lib/violin/shared.tar'

export interface MergedFolder extends MergedFiles {
  /** False: no machine could read the folder, so its work goes to the trash. */
  readonly isKept: boolean
}

/** Merges each folder once for all machines that share it. */
export class SharedWork {
  /** The paths of links, pipes, empty folders and `.git`, by the present name of a machine that has them. */
  readonly leftovers: Map<string, string[]> = new Map()
  readonly #service: Service
  readonly #copy: Show
  readonly #versions: { readonly former: Topology; readonly applied: Topology }
  readonly #staying: ReadonlySet<string>
  readonly #moving: ReadonlySet<string>
  readonly #merged = new Map<string, MergedFolder>()

  /** `staying`: the machines whose own files outlive the update. `moving`: those that get another host. */
  constructor(
    service: Service,
    copy: Show,
    versions: { readonly former: Topology; readonly applied: Topology },
    { staying, moving }: Readonly<Record<'staying' | 'moving', ReadonlySet<string>>>
  ) {
    this.#service = service
    this.#copy = copy
    this.#versions = versions
    this.#staying = staying
    this.#moving = moving
  }

  /** Returns the files of a folder for the machine that now has the name `entity`, or is new. Throws Error. */
  async merge(entity: string, next: SharedFolder): Promise<MergedFolder> {
    const hostOf = (name?: string): unknown => findByName(this.#copy.entities, name ?? '')?.hostId
    const all = mountsOf(this.#versions.applied, next)
    // Each host has a separate folder.
    const near = all.filter(({ name }) => hostOf(name) === hostOf(entity))
    const mounts = near.length > 0 ? near : all.filter(({ name }) => hostOf(name) === hostOf(all[0]?.name))
    const key = JSON.stringify([mounts[0]?.name, next.source || next.path])
    const merged = this.#merged.get(key) ?? (await this.#mergeOnHost(mounts, next))
    this.#merged.set(key, merged)
    return merged
  }

  async #mergeOnHost(mounts: readonly Mount[], next: SharedFolder): Promise<MergedFolder> {
    const rank = ({ name }: Mount): number =>
      2 * Number(isRunning(this.#copy, name)) + Number(this.#staying.has(name))
    const [mount] = mounts.toSorted((a, b) => rank(b) - rank(a))
    if (mount === undefined) return { files: next.files, conflicts: [], isKept: true }
    const { name, folder } = mount
    const former = mountsOf(this.#versions.former, next)[0]?.folder.files ?? []
    const moves = mounts.some((one) => this.#moving.has(one.name))
    if (!moves && folder.source === next.source && correctedPaths(former, next.files, hashOf).length === 0)
      return { files: folder.files, conflicts: [], isKept: true }
    const isRead = isReadable(this.#copy, name)
    const { present, others } = isRead ? await this.#read(mount) : { present: folder.files, others: [] }
    const merged = mergeFiles({ former, next: next.files, present }, hashOf)
    const taken = new Set(merged.files.map(({ path }) => path))
    for (const path of others) if (taken.has(path) && isCopied(path)) throw collision(folder.path + path)
    // After a move, any of the machines can be the only one with this folder on its host.
    const wanted = others.length === 0 ? [] : moves ? mounts : [mount]
    const carriers = wanted.filter((one) => this.#staying.has(one.name) && isRunning(this.#copy, one.name))
    for (const one of carriers)
      this.leftovers.set(one.name, [
        ...(this.leftovers.get(one.name) ?? []),
        ...others.map((path) => one.folder.path + path)
      ])
    return { ...merged, isKept: isRead && carriers.length === wanted.length }
  }

  async #read({ name, folder }: Mount): Promise<{ present: EntityFile[]; others: string[] }> {
    const guest = new GuestFolder(
      this.#service,
      { violin: this.#copy.id, entity: name, path: folder.path },
      'class'
    )
    const { entries, contents, skipped, unread } = await guest.read(baseOf(folder.files))
    const files = Array.from(contents, ([path, data]) => ({
      path,
      data,
      mode: (entries.get(path)?.mode ?? 0) & 0o777
    }))
    const filled = new Set([...entries.keys()].flatMap(parentFolders))
    const empty = [...entries].flatMap(([path, { version }]) =>
      version === folderVersion && !filled.has(path) ? path : []
    )
    return {
      present: [...folder.files.filter(({ path }) => !isCopied(path)), ...files],
      others: [...skipped, ...unread, ...empty]
    }
  }
}

interface Mount {
  readonly name: string
  readonly folder: SharedFolder
}

/** Finds a folder by its source, or by its path if the correction has given it another source. */
function mountsOf({ entities }: Topology, { source, path }: SharedFolder): Mount[] {
  const all = entities.flatMap(({ name, shared = [] }) => shared.map((folder) => ({ name, folder })))
  const same = all.filter(({ folder }) => folder.source === source && (source !== '' || folder.path === path))
  const atPath = all.filter(({ folder }) => folder.path === path)
  return same.length > 0 || new Set(atPath.map(({ folder }) => folder.source)).size > 1 ? same : atPath
}

/** Stores entries of shared folders among the kept files of a machine. Throws ViolinError. */
export async function storeLeftovers(machine: Machine, paths: readonly string[]): Promise<void> {
  const script = `while IFS= read -r path; do set -- "$@" "$path"; done
    tar -cf ${archive}.new -C / "$@"; sync ${archive}.new; mv ${archive}.new ${archive}`
  await runScript(
    machine,
    'store its shared folders',
    script,
    paths.map((path) => `.${path}`)
  )
}

/** Returns them to their folders, unless that is done. Throws ViolinError. */
export async function returnLeftovers(machine: Machine): Promise<void> {
  await runScript(
    machine,
    `unpack ${archive}`,
    `[ -e ${archive} ] || exit 0; tar -xf ${archive} -C /; rm ${archive}`
  )
}
