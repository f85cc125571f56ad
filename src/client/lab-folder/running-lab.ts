/**
 * Keeps the shared folders of a lab in sync with the lab's folder. A process of the user does
 * this, so that no daemon writes the files of a guest to a path of the user.
 */
import { createHash } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Service } from '#api/contract.ts'
import type { Plan, ShowEntity } from '#api/results.ts'
import { reasonOf } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { type MachineBind, permissionOf } from '#core/files/lab-binds.ts'
import { printable } from '#core/base/printable.ts'
import { labMarkPrefix } from '#core/run/shared-folders.ts'
import type { SharedFolder, Topology, TopologyEntity } from '#core/spec/spec.ts'
import type { ForeignLab } from '#importer/foreign.ts'
import { withRunningKinds } from '#importer/network/running-kinds.ts'
import { withRunningNetwork } from '#importer/network/running-network.ts'
import { spawn } from '#process/spawn.ts'
import { appliedSourceOf, labBindsOf, labSourceOf } from '#core/files/lab-paths.ts'
import { programCommand } from '../base/program.ts'
import {
  areSameFiles,
  currentFiles,
  emptyFolders,
  filesIn,
  readAgain,
  withBoundFiles,
  withEditsMark,
  withRunningFiles
} from './bound-files.ts'
import { FolderSync } from './folder-sync.ts'
import { type LabFolder, type SavedFolders, saveFolders, type SaveOptions } from './save-folders.ts'
import { editsIn } from './late-edits.ts'
import { LocalFolder } from './local-folder.ts'

/**
 * Adds an empty file to each folder that follows the lab's folder. Its name stays when that folder is moved. So a lab from
 * another folder begins with new copies, even if its files are the same, and gets nothing that the former lab wrote.
 */
function withMark(topology: Topology, lab: string): Topology {
  const file = { path: markOf(lab), mode: 0o644, data: new Uint8Array() }
  const entities = topology.entities.map((entity) =>
    withBoundFiles(entity, labBindsOf(entity), (bind) => [
      file,
      ...emptyFolders(lab, bind),
      ...filesIn(entity, bind)
    ])
  )
  return withFolders({ ...topology, entities }, (folder, source) => ({
    path: folder.path,
    source: appliedSourceOf(source),
    files: [file, ...folder.files]
  }))
}

function isDown(machine: ShowEntity | undefined): boolean {
  return machine?.state === 'stopped' || machine?.state === 'failed'
}

/** Only a new copy of a shared folder has the user's edits before the programs start. */
function keepsCopy(folder: LabFolder, machine: ShowEntity | undefined, lab: string): boolean {
  return machine?.state === 'stopped' ? editsIn(lab, folder).length === 0 : !isDown(machine)
}

/** A machine's own folders begin again when this changes. */
function layoutOf(entity: TopologyEntity): string {
  const binds = labBindsOf(entity).filter(({ isReadOnly }) => !isReadOnly)
  return JSON.stringify(binds.length === 0 ? [] : [binds, entity.driver, entity.users])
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
 * Returns `next` with the cables, management addresses, kinds and shared folders of the running lab that it changes. The copies
 * of these folders have the lab's files already, so no machine restarts for them.
 */
export async function withRunningLab(
  service: Service,
  next: Topology,
  source: ForeignLab,
  plan: (topology: Topology) => Promise<Plan>
): Promise<Topology> {
  if (next.labFolder === undefined) return next
  const lab = await RunningLab.open(service, next.name)
  return lab.withFoldersInUse(withMark(lab.withNetwork(next, source), next.labFolder), plan)
}

/** Returns the topology of a VIOLIN, with the folders that this host syncs. Throws ViolinError. */
export function readRunning(service: Service, name: string): Promise<Topology> {
  return service.topology({ name, withOwnLab: true })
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

  get entities(): readonly TopologyEntity[] {
    return this.#topology?.entities ?? []
  }

  get hasFolders(): boolean {
    return this.#folders().length > 0
  }

  /** Returns whether {@link save} covers all shared folders of an entity. */
  savesAllOf(entity: TopologyEntity): boolean {
    return this.#sharedOf(entity).length === (entity.shared ?? []).length
  }

  /** A lab from another folder keeps nothing of the one that it replaces. */
  withNetwork(next: Topology, source: ForeignLab): Topology {
    const running = this.#topology
    return running !== null && this.folder === next.labFolder
      ? withRunningKinds(withRunningNetwork(next, source, running), source, running)
      : next
  }

  /** See {@link withRunningLab}. */
  async withFoldersInUse(next: Topology, plan: (topology: Topology) => Promise<Plan>): Promise<Topology> {
    const live = await this.foldersInUse()
    if (next.labFolder !== this.folder && !this.#hasMoved(next, live)) return next
    const machines = this.hasFolders ? await this.#machines() : new Map<string, ShowEntity>()
    // After a reboot, the machines that still have to start keep their copies, too.
    const mounted = this.#folders().filter(
      (one) => one.bind === undefined && keepsCopy(one, machines.get(one.entity), next.labFolder as string)
    )
    const bySource = new Map(mounted.map(({ source, folder }) => [source, folder]))
    const fresh = withFolders(await this.#withEdits(next, machines), (folder, source) => ({
      ...(bySource.get(source) ?? folder),
      path: folder.path
    }))
    const staying = new Set(live.flatMap(({ entity, bind }) => (bind === undefined ? [] : entity)))
    if (staying.size === 0) return fresh
    const kept = (): Topology => ({
      ...fresh,
      entities: fresh.entities.map((entity) =>
        staying.has(entity.name)
          ? withRunningFiles(entity, findByName(this.entities, entity.name) ?? entity)
          : entity
      )
    })
    // A machine that starts again anyway begins with the current files.
    for (const { kind, name } of (await plan(kept())).steps) if (kind === 'restart') staying.delete(name)
    return kept()
  }

  /** Lets the machines that do not run begin with the user's edits. */
  async #withEdits(next: Topology, machines: ReadonlyMap<string, ShowEntity>): Promise<Topology> {
    if (machines.size === 0) return next
    const mayChange = await this.#mayChangeFreely()
    const entities = next.entities.map((entity) => {
      const [machine, former] = [machines.get(entity.name), findByName(this.entities, entity.name)]
      if (former === undefined || machine?.state === 'running') return entity
      return withBoundFiles(entity, labBindsOf(entity), (bind) => {
        const [files, before] = [filesIn(entity, bind), filesIn(former, bind)]
        // A new mark would restart a machine that boots.
        const needsMark = (mayChange && isDown(machine)) || !areSameFiles(files, before)
        return needsMark ? withEditsMark(next.labFolder as string, bind, files) : before
      })
    })
    return { ...next, entities }
  }

  /** Files that equal those of the record can still undo a machine's change. But a rollback needs the record of its checkpoint. */
  async #mayChangeFreely(): Promise<boolean> {
    return (await this.#service.checkpoints({ violin: this.#violin })).length === 0
  }

  /** Returns the topology with the current files in the bound folders of these machines; null: they have none. Throws Error. */
  async withCurrentFiles(names: readonly string[]): Promise<Topology | null> {
    const [topology, lab] = [this.#topology, this.folder]
    if (topology === null || lab === undefined || !this.hasFolders) return null
    const mayChange = await this.#mayChangeFreely()
    const entities = topology.entities.map((entity) =>
      names.includes(entity.name)
        ? withBoundFiles(entity, this.#bindsOf(entity), (bind) => {
            const files = currentFiles(lab, entity, bind)
            return mayChange || !areSameFiles(files, filesIn(entity, bind))
              ? withEditsMark(lab, bind, files)
              : files
          })
        : entity
    )
    return entities.every((one, index) => one === topology.entities[index]) ? null : { ...topology, entities }
  }

  /** Returns the running machines whose folders `next` may fill again from the mirror. Throws ViolinError. */
  async refilledBy(next: Topology, plan: () => Promise<Plan>): Promise<string[]> {
    const changed = this.writers.filter((name) => {
      const [before, after] = [findByName(this.entities, name), findByName(next.entities, name)]
      return before !== undefined && after !== undefined && layoutOf(before) !== layoutOf(after)
    })
    if (changed.length === 0 || next.labFolder !== this.folder) return []
    const [{ steps, refused }, machines] = await Promise.all([plan(), this.#machines()])
    if (refused !== undefined) return []
    const restarted = steps.flatMap(({ kind, name }) => (kind === 'restart' ? name : []))
    return changed.filter((name) => restarted.includes(name) && machines.get(name)?.state === 'running')
  }

  /** Returns `next` with the current files in each shared folder that was a bind of one of these machines. Throws Error. */
  withFormerBinds(next: Topology, names: readonly string[]): Topology {
    const binds = this.#folders().filter(
      ({ entity, bind }) => bind?.isReadOnly === false && names.includes(entity)
    )
    return withFolders(next, (folder, source) =>
      binds.some((one) => one.source === source)
        ? { ...folder, files: readAgain(new LocalFolder(this.folder ?? '', source), folder.files) }
        : folder
    )
  }

  /** A moved lab keeps its copies, and its former folder is gone. */
  async needsSaveBefore(next: Topology): Promise<boolean> {
    const live = await this.foldersInUse()
    return live.length > 0 && !this.#hasMoved(next, live)
  }

  #hasMoved({ labFolder }: Topology, [first]: readonly LabFolder[]): boolean {
    if (first === undefined || labFolder === undefined || labFolder === this.folder) return false
    const mark = markOf(labFolder)
    return first.folder.files.some(({ path }) => path === mark)
  }

  hasFolderIn(entity: string): boolean {
    return this.#folders().some((one) => one.entity === entity)
  }

  /** Returns the shared folders of the machines that run on this host, or on any. */
  async foldersInUse(host?: string): Promise<LabFolder[]> {
    if (!this.hasFolders) return []
    const machines = await this.#machines()
    return this.#folders().filter(({ entity }) => {
      const machine = machines.get(entity)
      return machine?.state === 'running' && (host === undefined || machine.hostId === host)
    })
  }

  /** Starts the process that repeats {@link save}. It ends at once if one runs already. `dir`: the folder of the host. */
  keepInSync(dir: string, notify: (text: string) => void): void {
    if (this.#topology === null || this.folder === undefined || !this.hasFolders) return
    const { program, args } = programCommand('lab-folder', [
      join(dir, 'api.sock'),
      this.#topology.name,
      this.folder
    ])
    spawn(program, args, { stdio: 'ignore', detached: true, cwd: '/' })
      .once('error', (error) => notify(`only \`violin save\` copies shared files: ${reasonOf(error)}`))
      .unref()
  }

  /** Returns the machines whose changes reach the lab's folder. */
  get writers(): string[] {
    return [
      ...new Set(this.#folders().flatMap(({ entity, bind }) => (bind?.isReadOnly === true ? [] : entity)))
    ]
  }

  /** Returns the state for the passes of one command. */
  newSync(): FolderSync {
    return new FolderSync(this.#service, this.folder ?? '', true)
  }

  /** Makes a pass for each copy of each folder. By default, the mirror is exact afterwards. */
  async save({
    sync = this.newSync(),
    exactFor = this.writers,
    stopping = []
  }: Partial<SaveOptions> = {}): Promise<SavedFolders> {
    const [folders, lab] = [this.#folders(), this.folder ?? '']
    if (folders.length === 0) return { files: [], skipped: [], isComplete: true }
    if (!existsSync(lab)) {
      const remedy = `if you moved it: violin up NEW-PLACE --name ${this.#topology?.name} --yes`
      return { files: [], skipped: [printable(`${lab} is gone; ${remedy}`, 1_000)], isComplete: false }
    }
    const machines = (): Promise<Map<string, ShowEntity>> => this.#machines()
    const saved = await saveFolders(
      { violin: this.#violin, lab, folders, machines },
      { sync, exactFor, stopping }
    )
    return { ...saved, skipped: saved.skipped.map((text) => printable(text, 1_000)) }
  }

  async #machines(): Promise<Map<string, ShowEntity>> {
    const { entities } = await this.#service.show({ name: this.#violin })
    return new Map(entities.map((entity) => [entity.name, entity]))
  }

  #folders(): LabFolder[] {
    return this.entities.flatMap((entity) => [
      ...this.#sharedOf(entity),
      ...this.#bindsOf(entity).map((bind) => {
        const { path, source } = bind
        return { entity: entity.name, folder: { path, source, files: filesIn(entity, bind) }, source, bind }
      })
    ])
  }

  #bindsOf(entity: TopologyEntity): MachineBind[] {
    if (this.folder === undefined) return []
    const own = this.#topology?.ownLab?.sources
    return labBindsOf(entity).filter((bind) => own?.includes(permissionOf(bind)) !== false)
  }

  #sharedOf(entity: TopologyEntity): LabFolder[] {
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
