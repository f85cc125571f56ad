/**
 * Runs the shutdown scripts of a lab, and copies its shared folders to the lab's folder. The user's own command does this,
 * so that no daemon writes the files of a guest to a path of the user.
 */
import { join } from 'node:path'
import { Writable } from 'node:stream'
import type { Service } from '#api/contract.ts'
import type { ShowEntity } from '#api/results.ts'
import { reasonOf } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import type { SharedFolder, Topology, TopologyEntity } from '#core/spec/spec.ts'
import { syncFileSystem } from '#process/durable.ts'
import { reportLine } from '#terminal/print.ts'
import { labSourceOf, shutdownPath } from '#topology/import/startup/lab-paths.ts'
import { runSession } from '../streams/session.ts'
import { fetchFolder } from './fetch-folder.ts'
import { hashOf, mergeFolder } from './write-back.ts'

/** Time for the shutdown scripts of one machine, and for the transfer of one shared folder. */
const maxShutdownMs = 60_000
const maxFetchMs = 600_000
/** Machines that run their shutdown scripts at the same time. */
const parallelShutdowns = 8

export interface SavedFolders {
  /** Written or removed files, with the machine from which the change comes. */
  readonly files: readonly { readonly file: string; readonly entities: readonly string[] }[]
  /** Reasons why a part was not saved. */
  readonly skipped: readonly string[]
  /** False: a folder could not be read or written. */
  readonly isComplete: boolean
}

/** A shared folder that comes from the lab's folder. */
interface LabFolder {
  readonly entity: string
  readonly folder: SharedFolder
  /** Its path in the lab's folder. */
  readonly source: string
}

/** Saves the running lab that `next` replaces, if it resets a shared folder. Returns whether that changed the files of `next`. */
export async function saveBeforeChange(service: Service, next: Topology): Promise<boolean> {
  return next.labFolder !== undefined && (await RunningLab.open(service, next.name)).prepareChange(next)
}

export class RunningLab {
  readonly #service: Service
  readonly #violin: string
  readonly #topology: Topology | null

  /** A VIOLIN whose topology this host cannot read has nothing to run or save. The command that follows reports any error. */
  static async open(service: Service, violin: string): Promise<RunningLab> {
    return new RunningLab(service, violin, await service.topology({ name: violin }).catch(() => null))
  }

  private constructor(service: Service, violin: string, topology: Topology | null) {
    this.#service = service
    this.#violin = violin
    this.#topology = topology
  }

  get hasFolders(): boolean {
    return this.#folders().length > 0
  }

  /** Returns whether {@link save} covers all shared folders of an entity. */
  savesAllOf(entity: TopologyEntity): boolean {
    return this.#foldersOf(entity).length === (entity.shared ?? []).length
  }

  /** Runs the shutdown scripts of these machines or all, saves, and reports on standard error. Returns whether all was saved. */
  async prepareStop(names?: readonly string[]): Promise<boolean> {
    const scripted = (this.#topology?.entities ?? []).filter(
      ({ name, files }) => names?.includes(name) !== false && files.some(({ path }) => path === shutdownPath)
    )
    if (scripted.length > 0) {
      const running = await this.#runningMachines()
      const queue = scripted.filter(({ name }) => running.has(name)).values()
      const work = async (): Promise<void> => {
        for (const { name } of queue) await this.#shutDown(name)
      }
      await Promise.all(Array.from({ length: parallelShutdowns }, work))
    }
    return this.#report(await this.save()).isComplete
  }

  /** See {@link saveBeforeChange}. */
  async prepareChange(next: Topology): Promise<boolean> {
    const digestOf = ({ source, files }: SharedFolder): string =>
      JSON.stringify([source, files.map((file) => [file.path, file.mode, hashOf(file)])])
    const digestsOf = (folders: readonly SharedFolder[]): Set<string> =>
      new Set([...new Map(folders.map((folder) => [folder.source, folder])).values()].map(digestOf))
    if (!this.hasFolders) return false
    const staying = digestsOf(next.entities.flatMap(({ shared = [] }) => shared))
    const isSameLab = next.labFolder === this.#topology?.labFolder
    const own = digestsOf(this.#folders().map(({ folder }) => folder))
    if (isSameLab && [...own].every((digest) => staying.has(digest))) return false
    return this.#report(await this.save()).files.length > 0 && isSameLab
  }

  /** Copies the changes in shared folders to the lab's folder. Each host has its own copy of a shared folder. */
  async save(): Promise<SavedFolders> {
    const [folders, lab] = [this.#folders(), this.#topology?.labFolder ?? '']
    const saved = { files: [] as SavedFolders['files'][number][], skipped: [] as string[], isComplete: true }
    if (folders.length === 0) return saved
    const machines = await this.#machines()
    const copies = Map.groupBy(folders, ({ entity, source }) => `${machines.get(entity)?.host} ${source}`)
    for (const users of copies.values()) {
      const user = users.find(({ entity }) => machines.get(entity)?.state === 'running')
      const { entity, folder, source } = user ?? (users[0] as LabFolder)
      try {
        if (user === undefined) throw new Error(`${entity} is not running`)
        const request = { violin: this.#violin, entity, path: folder.path }
        const { files, skipped } = await fetchFolder(this.#service, request, AbortSignal.timeout(maxFetchMs))
        const { changed, conflicts } = mergeFolder(lab, { source, first: folder.files, files })
        if (changed.length + conflicts.length > 0) await syncFileSystem(lab)
        saved.files.push(...changed.map((file) => ({ file, entities: [entity] })))
        for (const { file, aside } of conflicts)
          saved.skipped.push(`${file} is newer or no plain file; that of ${entity} is ${aside}`)
        const more = skipped.length > 1 ? ` and ${skipped.length - 1} more` : ''
        if (skipped.length > 0)
          saved.skipped.push(`${folder.path}${skipped[0]}${more}: only plain files outside .git are copied`)
      } catch (error: unknown) {
        saved.skipped.push(`${join(lab, source)}: ${reasonOf(error)}`)
        saved.isComplete = false
      }
    }
    return { ...saved, skipped: saved.skipped.map((text) => printable(text, 1_000)) }
  }

  #report(saved: SavedFolders): SavedFolders {
    const count = saved.files.length
    for (const reason of saved.skipped) reportLine(`not saved: ${reason}`)
    if (count > 0)
      reportLine(`saved ${count} ${count === 1 ? 'file' : 'files'} in ${this.#topology?.labFolder}`)
    return saved
  }

  /** As in Kathará, the status of a script is ignored. */
  async #shutDown(entity: string): Promise<void> {
    const output = new Writable({ write: (_chunk, _encoding, next) => next() })
    const signal = AbortSignal.timeout(maxShutdownMs)
    const request = { violin: this.#violin, entity, argv: ['sh', shutdownPath] }
    const problem = await runSession(this.#service, request, {
      input: null,
      output,
      errors: output,
      signal
    }).then(() => null, reasonOf)
    const why = signal.aborted ? `it still ran after ${maxShutdownMs / 1_000} s` : problem
    if (why !== null) reportLine(`the shutdown script of ${entity} did not finish: ${why}`)
  }

  async #machines(): Promise<Map<string, ShowEntity>> {
    const { entities } = await this.#service.show({ name: this.#violin })
    return new Map(entities.map((entity) => [entity.name, entity]))
  }

  async #runningMachines(): Promise<Set<string>> {
    return new Set(
      [...(await this.#machines())].flatMap(([name, { state }]) => (state === 'running' ? name : []))
    )
  }

  #folders(): LabFolder[] {
    return (this.#topology?.entities ?? []).flatMap((entity) => this.#foldersOf(entity))
  }

  #foldersOf(entity: TopologyEntity): LabFolder[] {
    if (this.#topology?.labFolder === undefined) return []
    return (entity.shared ?? []).flatMap((folder) => {
      const source = labSourceOf(entity, folder)
      return source === null ? [] : [{ entity: entity.name, folder, source }]
    })
  }
}
