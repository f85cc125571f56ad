/**
 * Runs the shutdown scripts of a lab, and keeps its shared folders in sync with the lab's folder. A process of the user does
 * this, so that no daemon writes the files of a guest to a path of the user.
 */
import { createHash } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { Writable } from 'node:stream'
import type { Service } from '#api/contract.ts'
import type { Progress, ShowEntity } from '#api/results.ts'
import { errorData, reasonOf } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { labMarkPrefix } from '#core/run/shared-folders.ts'
import type { SharedFolder, Topology, TopologyEntity } from '#core/spec/spec.ts'
import type { ForeignLab } from '#importer/foreign.ts'
import { withRunningNetwork } from '#importer/network/running-network.ts'
import { syncFileSystem } from '#process/durable.ts'
import { spawn } from '#process/spawn.ts'
import { reportLine } from '#terminal/print.ts'
import { appliedSourceOf, labSourceOf, shutdownPath } from '#core/files/lab-paths.ts'
import { programCommand } from '../base/program.ts'
import { runSession } from '../streams/session.ts'
import { FolderSync } from './folder-sync.ts'

/** Time for the shutdown scripts of one machine. */
const maxShutdownMs = 60_000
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

/**
 * Adds an empty file to each folder that follows the lab's folder. Its name stays when that folder is moved. So a lab from
 * another folder begins with new copies, even if its files are the same, and gets nothing that the former lab wrote.
 */
function withMark(topology: Topology, mark: string): Topology {
  const file = { path: mark, mode: 0o644, data: new Uint8Array() }
  return withFolders(topology, (folder, source) => ({
    path: folder.path,
    source: appliedSourceOf(source),
    files: [file, ...folder.files]
  }))
}

function markOf(lab: string): string {
  const { ino, birthtimeMs } = statSync(lab)
  return labMarkPrefix + createHash('sha256').update(`${ino} ${birthtimeMs}`).digest('hex').slice(0, 8)
}

/** Replaces the shared folders that come from the lab's folder. */
function withFolders(
  topology: Topology,
  change: (folder: SharedFolder, source: string) => SharedFolder
): Topology {
  const entities = topology.entities.map((entity) => {
    const shared = entity.shared?.map((folder) => {
      const source = labSourceOf(entity, folder)
      return source === null ? folder : change(folder, source)
    })
    return shared === undefined ? entity : { ...entity, shared }
  })
  return { ...topology, entities }
}

/**
 * Returns `next` with the cables, management addresses and shared folders of the running lab that it changes. The copies of
 * these folders have the lab's files already, so no machine restarts for them. With `saves`, it first makes sure of that.
 */
export async function withRunningLab(
  service: Service,
  next: Topology,
  source: ForeignLab,
  saves: boolean
): Promise<Topology> {
  if (next.labFolder === undefined) return next
  const lab = await RunningLab.open(service, next.name)
  const mark = markOf(next.labFolder)
  return lab.prepareChange(withMark(lab.withNetwork(next, source), mark), mark, saves)
}

/** Passes on the rows of `apply`, and starts to keep the lab's folder in sync as soon as the plan is in force. */
export async function* withFolderSync(
  rows: AsyncIterable<Progress>,
  { service, dir }: { readonly service: Service; readonly dir: string },
  topology: Topology
): AsyncGenerator<Progress> {
  for await (const row of rows) {
    if (row.kind === 'plan') new RunningLab(service, topology.name, topology).keepInSync(dir)
    yield row
  }
}

/** Saves the labs that this host applied, and returns them. With `host`, only those with a shared folder in use there. */
export async function saveLabs(service: Service, host?: string): Promise<RunningLab[]> {
  const saved: RunningLab[] = []
  for (const { id, mine } of await service.list({})) {
    if (!mine) continue
    const lab = await RunningLab.open(service, id)
    if (await lab.prepareDeparture(host)) saved.push(lab)
  }
  return saved
}

/** Returns the topology of a VIOLIN, with the folders that this host syncs. Throws ViolinError. */
export function readRunning(service: Service, name: string): Promise<Topology> {
  return service.topology({ name, withOwnLab: true }).catch((error: unknown) => {
    // A daemon of release 0.3.0 rejects the field.
    if (errorData(error).code !== 'usage') throw error
    return service.topology({ name })
  })
}

export class RunningLab {
  readonly #service: Service
  readonly #violin: string
  readonly #topology: Topology | null

  /** A VIOLIN whose topology this host cannot read has nothing to run or save. The command that follows reports any error. */
  static async open(service: Service, violin: string): Promise<RunningLab> {
    return new RunningLab(service, violin, await readRunning(service, violin).catch(() => null))
  }

  constructor(service: Service, violin: string, topology: Topology | null) {
    this.#service = service
    this.#violin = violin
    this.#topology = topology
  }

  /** The folder from which this host applied the lab; undefined: it is no lab. */
  get folder(): string | undefined {
    return this.#topology?.ownLab?.folder ?? this.#topology?.labFolder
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

  /** A lab from another folder keeps nothing of the one that it replaces. */
  withNetwork(next: Topology, source: ForeignLab): Topology {
    const running = this.#topology
    return running !== null && this.folder === next.labFolder
      ? withRunningNetwork(next, source, running)
      : next
  }

  /** See {@link withRunningLab}. */
  async prepareChange(next: Topology, mark: string, saves: boolean): Promise<Topology> {
    if (!this.hasFolders) return next
    const running = await this.#runningMachines()
    const live = this.#folders().filter(({ entity }) => running.has(entity))
    const isMoved =
      next.labFolder !== this.folder && live[0]?.folder.files.some(({ path }) => path === mark) === true
    if (saves && live.length > 0 && !isMoved) this.#report(await this.save())
    if (next.labFolder !== this.folder && !isMoved) return next
    const bySource = new Map(live.map(({ source, folder }) => [source, folder]))
    return withFolders(next, (folder, source) => ({ ...(bySource.get(source) ?? folder), path: folder.path }))
  }

  /** Saves before a machine leaves the copy of its host, and reports on standard error. */
  async prepareMove(entity: string): Promise<void> {
    if (this.#folders().some((one) => one.entity === entity)) this.#report(await this.save())
  }

  /** Saves if a machine with a shared folder runs on this host, or on any. Reports on standard error, and returns whether it did. */
  async prepareDeparture(host?: string): Promise<boolean> {
    if (!this.hasFolders) return false
    const machines = await this.#machines()
    const isAffected = this.#folders().some(({ entity }) => {
      const machine = machines.get(entity)
      return machine?.state === 'running' && (host === undefined || machine.hostId === host)
    })
    if (isAffected) this.#report(await this.save())
    return isAffected
  }

  /** Starts the process that repeats {@link save}. It ends at once if one runs already. `dir`: the folder of the host. */
  keepInSync(dir: string): void {
    if (this.#topology === null || this.folder === undefined || !this.hasFolders) return
    const { program, args } = programCommand('lab-folder', [
      join(dir, 'api.sock'),
      this.#topology.name,
      this.folder,
      ...(this.#topology.ownLab === undefined ? [] : ['wait'])
    ])
    spawn(program, args, { stdio: 'ignore', detached: true, cwd: '/' })
      .once('error', (error) => reportLine(`only \`violin save\` copies shared files: ${reasonOf(error)}`))
      .unref()
  }

  /** Copies the changes in shared folders in both directions. Each host has its own copy. `repeated`: that of former passes. */
  async save(repeated?: FolderSync): Promise<SavedFolders> {
    const [folders, lab] = [this.#folders(), this.folder ?? '']
    const saved = { files: [] as SavedFolders['files'][number][], skipped: [] as string[], isComplete: true }
    if (folders.length === 0) return saved
    if (!existsSync(lab)) {
      const remedy = `if you moved it: violin apply NEW-PLACE --name ${this.#topology?.name} --yes`
      return { files: [], skipped: [printable(`${lab} is gone; ${remedy}`, 1_000)], isComplete: false }
    }
    const sync = repeated ?? new FolderSync(this.#service, lab, true)
    const machines = await this.#machines()
    const copies = Map.groupBy(folders, ({ entity, source }) => `${machines.get(entity)?.host} ${source}`)
    for (const users of copies.values()) {
      const user = users.find(({ entity }) => machines.get(entity)?.state === 'running')
      const { entity, folder, source } = user ?? (users[0] as LabFolder)
      try {
        if (user === undefined) throw new Error(`${entity} is not running`)
        const copy = { violin: this.#violin, entity, path: folder.path, source, first: folder.files }
        const { changed, skipped, isComplete } = await sync.pass(copy)
        if (repeated === undefined) await syncFileSystem(lab)
        saved.files.push(...changed.map((file) => ({ file, entities: [entity] })))
        saved.skipped.push(...skipped)
        saved.isComplete &&= isComplete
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
    if (count > 0) reportLine(`saved ${count} ${count === 1 ? 'file' : 'files'} in ${this.folder}`)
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
    if (this.folder === undefined) return []
    const own = this.#topology?.ownLab?.sources
    return (entity.shared ?? []).flatMap((folder) => {
      const source = labSourceOf(entity, folder)
      return source === null || own?.includes(source) === false
        ? []
        : [{ entity: entity.name, folder, source }]
    })
  }
}
