/**
 * Keeps a student's work in shared folders. A corrected or moved folder begins again with the files of the topology, so these
 * become the merged ones. Entries that no topology can contain wait in the kept files of a machine.
 */
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { baseOf, folderVersion, hashOf, isCopied } from '#client/lab-folder/entries.ts'
import { GuestFolder } from '#client/lab-folder/guest-folder.ts'
import { findByName } from '#core/base/find-by-name.ts'
import {
  findOrigins,
  type HostFolder,
  type Mount,
  type NextFolder,
  sourceOf
} from '#core/class/folder-origins.ts'
import { collision, correctedPaths, joinFiles, mergeFiles } from '#core/class/merge-files.ts'
import type { EntityFile, Topology } from '#core/spec/spec.ts'
import { parentFolders } from '#core/spec/stored-files.ts'
import { isReadable, isRunning, type Machine, runScript } from './machine.ts'

const archive = '/var/lib/violin/shared.tar'

export interface Merging {
  readonly service: Service
  readonly copy: Show
  /** The exercise before the correction, and the same with the files of earlier updates. */
  readonly former: Topology
  readonly applied: Topology
  /** The machines whose own files outlive the update. */
  readonly staying: ReadonlySet<string>
}

/** Merges each folder once for all machines that will share it. */
export class SharedWork {
  /** The paths of links, pipes, empty folders and `.git`, by the present name of a machine that has them. */
  readonly leftovers: Map<string, string[]> = new Map()
  /** What happens to the work, where it does not simply stay. */
  readonly notes: string[] = []
  readonly #parts: Merging

  constructor(parts: Merging) {
    this.#parts = parts
  }

  /** Returns the mounts of the corrected exercise with the student's files. Throws Error. */
  async merge(next: readonly Mount[]): Promise<Mount[]> {
    const { applied, copy } = this.#parts
    const present = applied.entities.flatMap(({ name, shared = [] }) =>
      shared.map((folder) => ({ machine: name, host: findByName(copy.entities, name)?.host ?? null, folder }))
    )
    const { folders, dropped } = findOrigins(present, next, ({ files }) =>
      JSON.stringify(files.map((file) => [file.path, file.mode, hashOf(file)]))
    )
    for (const { machine, folder } of dropped)
      this.notes.push(
        `${machine} loses ${folder.path}, which goes to the trash unless another machine has it`
      )
    const merged = new Map<Mount, Mount>()
    for (const folder of folders) {
      const files = await this.#filesOf(folder)
      for (const mount of folder.mounts) merged.set(mount, { ...mount, folder: { ...mount.folder, files } })
    }
    return next.flatMap((mount) => merged.get(mount) ?? [])
  }

  async #filesOf({ mounts, origins }: NextFolder): Promise<readonly EntityFile[]> {
    const [[next], first] = [mounts, origins[0]?.[0]]
    if (first !== undefined && origins.length === 1 && this.#isUnchanged(first, next))
      return first.folder.files
    const { copy } = this.#parts
    const { path: root, files: corrected } = next.folder
    const versions: (readonly EntityFile[])[] = []
    const leftovers = new Map<HostFolder, string[]>()
    for (const origin of origins) {
      const mount = origin.find(({ machine }) => isRunning(copy, machine)) ?? origin[0]
      const read = isReadable(copy, mount.machine) ? await this.#read(mount) : null
      if (read === null) this.#noteLoss(mount)
      const present = read?.present ?? mount.folder.files
      const { files, conflicts } = mergeFiles(
        { former: this.#formerFiles(mount), next: corrected, present },
        hashOf
      )
      for (const { path, aside } of conflicts)
        this.notes.push(`the student's ${root + path} stays; the corrected file is ${root + aside}`)
      versions.push(files)
      leftovers.set(origin, read?.others ?? [])
    }
    const files = joinFiles(next.folder, versions, hashOf)
    const taken = new Set(files.map(({ path }) => path))
    for (const path of [...leftovers.values()].flat())
      if (taken.has(path) && isCopied(path)) throw collision(root + path)
    this.#carry(leftovers, mounts)
    return files
  }

  #isUnchanged(present: Mount, { host, folder }: Mount): boolean {
    return (
      present.host === host &&
      sourceOf(present.folder) === sourceOf(folder) &&
      correctedPaths(this.#formerFiles(present), folder.files, hashOf).length === 0
    )
  }

  #formerFiles({ folder }: Mount): readonly EntityFile[] {
    const all = this.#parts.former.entities.flatMap(({ shared = [] }) => shared)
    return (
      (all.find((one) => sourceOf(one) === sourceOf(folder)) ?? all.find(({ path }) => path === folder.path))
        ?.files ?? []
    )
  }

  /** Gives the leftovers of each origin to a machine that has the next folder at the same path. Of equal paths, the first counts. */
  #carry(leftovers: ReadonlyMap<HostFolder, readonly string[]>, mounts: HostFolder): void {
    const { copy, staying } = this.#parts
    const canCarry = ({ machine, folder }: Mount): boolean =>
      staying.has(machine) &&
      isRunning(copy, machine) &&
      mounts.some((one) => one.machine === machine && one.folder.path === folder.path)
    const carried = new Set<string>()
    for (const [origin, all] of leftovers) {
      const carrier = origin.find(canCarry)
      const paths = all.filter((path) => carrier !== undefined && !carried.has(path))
      if (paths.length < all.length) this.#noteLoss(origin[0])
      if (carrier === undefined || paths.length === 0) continue
      for (const path of paths) carried.add(path)
      const { machine, folder } = carrier
      this.leftovers.set(machine, [
        ...(this.leftovers.get(machine) ?? []),
        ...paths.map((path) => folder.path + path)
      ])
    }
  }

  #noteLoss({ machine, folder }: Mount): void {
    this.notes.push(`work in ${folder.path} of ${machine} goes to the trash`)
  }

  async #read({ machine, folder }: Mount): Promise<{ present: EntityFile[]; others: string[] }> {
    const { service, copy } = this.#parts
    const guest = new GuestFolder(service, { violin: copy.id, entity: machine, path: folder.path }, 'class')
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
