/**
 * Keeps a student's work in shared folders. A corrected or moved folder begins again with the files of the topology, so these
 * become the merged ones. Entries that no topology can contain wait in the kept files of a machine.
 */
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { baseOf, folderVersion, hashOf, isCopied } from '#client/lab-folder/entries.ts'
import { GuestFolder } from '#client/lab-folder/guest-folder.ts'
import { listFirst } from '#core/base/list-first.ts'
import { printable } from '#core/base/printable.ts'
import { findByName } from '#core/base/find-by-name.ts'
import {
  findOrigins,
  type HostFolder,
  type Mount,
  type NextFolder,
  renewedSource,
  sourceOf
} from '#core/class/folder-origins.ts'
import { collision, correctedPaths, joinFiles, mergeFiles } from '#core/class/merge-files.ts'
import type { EntityFile, Topology } from '#core/spec/spec.ts'
import { parentFolders } from '#core/spec/stored-files.ts'
import { isReadable, isRunning, type Machine, runScript } from './machine.ts'

const archive = '/var/lib/violin/shared.tar'
const folderList = '/var/lib/violin/shared.folders'
/** A host creates the folders of a topology with this mode. */
const folderMode = 0o755
const maxNamed = 3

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
  /**
   * The paths of links, pipes and `.git`, by the present name of a machine that has them. Those that end with a slash are
   * folders that are empty or have a mode of their own.
   */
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
      const [[first], origin] = [folder.mounts, folder.origins[0]?.[0]]
      const stays = origin !== undefined && folder.origins.length === 1 && this.#isUnchanged(origin, first)
      const { source, files } = stays
        ? origin.folder
        : { source: renewedSource(first.folder, copy.version), files: await this.#filesOf(folder) }
      for (const mount of folder.mounts)
        merged.set(mount, { ...mount, folder: { ...mount.folder, source, files } })
    }
    return next.flatMap((mount) => merged.get(mount) ?? [])
  }

  async #filesOf({ mounts, origins }: NextFolder): Promise<readonly EntityFile[]> {
    const [next] = mounts
    const { copy } = this.#parts
    const { path: root, files: corrected } = next.folder
    const versions: (readonly EntityFile[])[] = []
    const leftovers = new Map<HostFolder, string[]>()
    for (const origin of origins) {
      const mount = origin.find(({ machine }) => isRunning(copy, machine)) ?? origin[0]
      const read = isReadable(copy, mount.machine) ? await this.#read(mount) : null
      if (read === null)
        this.notes.push(
          `${mount.machine} does not run, so the work in ${mount.folder.path} goes to the trash`
        )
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
    assertNoCollision(root, files, [...leftovers.values()].flat())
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
      const lost = all.filter((path) => carrier === undefined || (carried.has(path) && !path.endsWith('/')))
      if (lost.length > 0) this.#noteLoss(origin[0], lost)
      if (carrier === undefined || paths.length === 0) continue
      for (const path of paths) carried.add(path)
      const { machine, folder } = carrier
      this.leftovers.set(machine, [
        ...(this.leftovers.get(machine) ?? []),
        ...paths.map((path) => folder.path + path)
      ])
    }
  }

  #noteLoss({ machine, folder }: Mount, paths: readonly string[]): void {
    const names = paths.map(
      (path) => `${path.endsWith('/') ? 'the mode of ' : ''}${printable(folder.path + path)}`
    )
    this.notes.push(`${machine} loses ${listFirst(names, maxNamed)}; the former folder goes to the trash`)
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
    const folders = [...entries].flatMap(([path, { version, mode }]) =>
      version === folderVersion && (!filled.has(path) || (mode & 0o7777) !== folderMode) ? `${path}/` : []
    )
    return {
      present: [...folder.files.filter(({ path }) => !isCopied(path)), ...files],
      others: [...skipped, ...unread, ...folders]
    }
  }
}

/** Throws ViolinError if a leftover needs the place of a file, or a folder that of a leftover. */
function assertNoCollision(root: string, files: readonly EntityFile[], leftovers: readonly string[]): void {
  const plain = new Set(files.map(({ path }) => path))
  const folders = new Set([...plain, ...leftovers].flatMap(parentFolders))
  for (const path of plain) if (folders.has(path)) throw collision(root + path)
  for (const path of leftovers)
    if (isCopied(path) && (plain.has(path) || folders.has(path))) throw collision(root + path)
}

/** Stores entries of shared folders among the kept files of a machine. Throws ViolinError. */
export async function storeLeftovers(machine: Machine, paths: readonly string[]): Promise<void> {
  const script = `cd /; while IFS= read -r path; do
      case $path in */) stat -c '%a %n' "$path";; *) set -- "$@" "$path";; esac
    done >${folderList}
    tar -cf ${archive}.new .${folderList} "$@"; sync ${archive}.new; mv ${archive}.new ${archive}`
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
    `[ -e ${archive} ] || exit 0; cd /; tar -xf ${archive}
    while read -r mode path; do mkdir -p "$path"; chmod $mode "$path"; done <${folderList}
    rm ${archive} ${folderList}`
  )
}
