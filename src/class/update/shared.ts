/**
 * Plans the correction of shared folders. A host knows a folder by its source and its first files. So the topology keeps
 * these, and steps bring the corrections, also to a host on which the folder begins again.
 */
import { hashOf } from '#client/lab-folder/entries.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { listFirst } from '#core/base/list-first.ts'
import { printable } from '#core/base/printable.ts'
import { quote } from '#core/base/shell.ts'
import { type CorrectedFile, correctedFiles } from '#core/class/corrected-files.ts'
import {
  findOrigins,
  type HostFolder,
  type Mount,
  type NextFolder,
  renewedSource
} from '#core/class/folder-origins.ts'
import { sharedIdentity } from '#core/spec/shared-identity.ts'
import { isNamespace } from '#core/spec/drivers.ts'
import type { EntityFile, SharedFolder } from '#core/spec/spec.ts'
import { type Carriage, findFifos, hasWrittenFiles } from './carry-folders.ts'
import { forecastConflicts } from './forecast.ts'
import { type Correcting, isReadable, isRunning, machineOf } from './machine.ts'
import { joinFunctions } from './shell-functions.ts'
import { archivePath, argumentsOf, stepName, stepOf, type Steps, stepsIn } from './steps.ts'

const maxNamed = 5

/** Machines have their names before the correction. */
export class SharedUpdate {
  /** What the topology gets for each mount of the corrected exercise. */
  readonly folders: Map<Mount, { readonly folder: SharedFolder; readonly steps: Steps }> = new Map()
  /** The machines that must all stop before one of them starts. */
  readonly stopping: Set<string> = new Set()
  /** Those of them that write to a folder which is carried. */
  readonly freezing: Set<string> = new Set()
  readonly carriages: Carriage[] = []
  /** The present mounts that their machine loses. */
  readonly dropped: Mount[] = []
  /** What happens to the work, where it does not simply stay. */
  readonly notes: string[] = []
  readonly #parts: Correcting

  constructor(parts: Correcting) {
    this.#parts = parts
  }

  /** Throws ViolinError. */
  async plan(next: readonly Mount[]): Promise<void> {
    const { applied, former, copy } = this.#parts
    const present = applied.entities.flatMap(({ name, shared = [] }) =>
      shared.map((stored) => ({
        machine: name,
        host: findByName(copy.entities, name)?.host ?? null,
        folder: findByName(former.entities, name)?.shared?.find(({ path }) => path === stored.path) ?? stored,
        stored
      }))
    )
    const { folders, dropped } = findOrigins(present, next, sharedIdentity)
    this.dropped.push(...dropped)
    for (const folder of folders) await this.#planFolder(folder)
  }

  async #planFolder({ mounts, origins, continued }: NextFolder): Promise<void> {
    const { applied, copy } = this.#parts
    const [{ folder: next }] = mounts
    const added: EntityFile[] = []
    const corrected = continued === undefined ? [] : await this.#compare(continued, next)
    if (corrected.length > 0)
      added.push(...stepOf(stepName(copy.version), correctLines(corrected), corrected))
    for (const origin of origins)
      if (origin !== continued) added.push(...(await this.#join(origin, mounts, false)))
    for (const mount of mounts) {
      const hidden = await this.#hiddenBy(mount)
      if (hidden !== null) added.push(...(await this.#join([hidden], mounts, true)))
    }
    if (added.length > 0)
      for (const { machine } of [...mounts, ...(continued ?? [])]) this.stopping.add(machine)
    const first = continued?.[0]
    const earlier = first ? stepsIn(findByName(applied.entities, first.machine), first.folder.path) : []
    const { source, files } = first?.stored ?? { ...next, source: renewedSource(next, copy.version) }
    for (const mount of mounts)
      this.folders.set(mount, { folder: { ...mount.folder, source, files }, steps: [...earlier, ...added] })
  }

  /** Returns the corrections of a present folder, and notes their conflicts. */
  async #compare(origin: HostFolder, next: SharedFolder): Promise<CorrectedFile[]> {
    const corrected = correctedFiles(origin[0].folder.files, next.files, hashOf)
    const paths = corrected.map(({ path }) => next.path + path)
    if (paths.length > 0) this.notes.push(`changed shared files: ${listFirst(paths, maxNamed)}`)
    const [reader] = this.#ablest(origin)
    const conflicts =
      reader &&
      (await forecastConflicts(machineOf(this.#parts, reader.machine), reader.folder.path, corrected))
    for (const { path, aside } of conflicts ?? [])
      this.notes.push(`the student's ${path} stays; the corrected file is ${aside}`)
    return corrected
  }

  /** Returns the step that adds the files of `origin` to the folder of `mounts`; none if no machine can carry them. */
  async #join(origin: HostFolder, mounts: HostFolder, isHidden: boolean): Promise<Steps> {
    const { copy, staying } = this.#parts
    const [{ machine: from, folder: { path } } = origin[0]] = this.#ablest(origin)
    const [{ machine: heir, folder: next }] = mounts
    const keepers = mounts.filter(({ machine }) => staying.has(machine) && isReadable(copy, machine))
    if (!isReadable(copy, from) || keepers.length === 0) {
      this.notes.push(
        `${heir} starts without the work in ${path} of ${from}, because no running machine with \`keep:\` can carry it`
      )
      return []
    }
    const name = stepName(copy.version, this.carriages.length)
    const carriers = this.#ablest(keepers)
    for (const { machine: to, folder } of carriers)
      this.carriages.push({ from, path, isHidden, to, archive: archivePath(folder.path, name) })
    for (const { machine } of origin) {
      this.freezing.add(machine)
      this.stopping.add(machine)
    }
    this.notes.push(
      `the shared ${next.path} of ${heir} gets the files in ${path} of ${from}; those whose names are taken go to ${next.path}/from-${from}`
    )
    await this.#noteLostFifos(from, path, carriers)
    const corrected = await this.#compare(origin, next)
    const lines = [
      joinFunctions,
      `deletes=${!isHidden}`,
      'unpack',
      ...correctLines(corrected),
      ...next.files.map((file) => `choose ${quote(file.path)} ${hashOf(file)} ${file.mode.toString(8)}`),
      `join ${quote(`from-${from}`)}`
    ]
    return stepOf(name, lines, corrected)
  }

  /** QEMU creates no FIFO in a folder of its host, and the tar of busybox ignores that failure. */
  async #noteLostFifos(from: string, path: string, carriers: readonly Mount[]): Promise<void> {
    const { entities } = this.#parts.applied
    const unable = carriers.find(({ machine }) => findByName(entities, machine)?.driver === 'qemu')
    if (unable === undefined) return
    const fifos = await findFifos(machineOf(this.#parts, from), path)
    if (fifos.length === 0) return
    this.notes.push(
      `${unable.machine} has \`driver: qemu\`, and cannot copy these FIFOs of ${from} to a shared folder: ${printable(listFirst(fifos, maxNamed))}`
    )
  }

  /** Returns the machine's own folder that a new mount hides, with the exercise's files there; null: it has no work. */
  async #hiddenBy({ machine, host, folder: { path } }: Mount): Promise<Mount | null> {
    const { applied, former, copy, staying } = this.#parts
    const isMounted = findByName(applied.entities, machine)?.shared?.some((one) => one.path === path)
    if (isMounted === true || !staying.has(machine)) return null
    if (!isRunning(copy, machine)) {
      this.notes.push(`${machine} does not run, so the shared ${path} hides the files that it has there`)
      return null
    }
    if (!(await hasWrittenFiles(machineOf(this.#parts, machine), path))) return null
    const files = (findByName(former.entities, machine)?.files ?? []).flatMap((file) =>
      file.path.startsWith(`${path}/`) ? { ...file, path: file.path.slice(path.length) } : []
    )
    return { machine, host, folder: { path, source: '', files } }
  }

  /** Returns the mounts of running machines. If some of these can read and set the owners of shared files, only those. */
  #ablest(mounts: readonly Mount[]): Mount[] {
    const running = mounts.filter(({ machine }) => isRunning(this.#parts.copy, machine))
    const withOwners = running.filter(({ machine }) => {
      const entity = findByName(this.#parts.applied.entities, machine)
      return entity?.users === true && isNamespace(entity)
    })
    return withOwners.length > 0 ? withOwners : running
  }
}

function correctLines(corrected: readonly CorrectedFile[]): string[] {
  return corrected.map((one) => `correct ${argumentsOf(one)}`)
}
