/**
 * Keeps the shared folders and binds of a lab or a Compose project in sync with its folder. A process of the user does
 * this, so that no daemon writes the files of a guest to a path of the user.
 */
import { createHash } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import { join, relative } from 'node:path'
import type { Service } from '#api/contract.ts'
import type { Plan, Show, ShowEntity } from '#api/results.ts'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { isInBind, type MachineBind, permissionOf } from '#core/files/lab-binds.ts'
import { hiddenPaths, mirroredVolumesOf } from '#core/files/mirrored-volumes.ts'
import { printable } from '#core/base/printable.ts'
import { labMarkPrefix } from '#core/run/shared-folders.ts'
import { waitsForLostHost } from '#core/status/reasons.ts'
import type { SharedFolder, Topology, TopologyEntity } from '#core/spec/spec.ts'
import type { ForeignLab } from '#importer/foreign.ts'
import { withRunningKinds } from '#importer/network/running-kinds.ts'
import { withRunningNetwork } from '#importer/network/running-network.ts'
import { spawn } from '#process/spawn.ts'
import { appliedSourceOf, labBindsOf, labSourceOf } from '#core/files/lab-paths.ts'
import { programCommand } from '../base/program.ts'
import {
  emptyFolders,
  filesIn,
  withBoundFiles,
  withMemoryForMirror,
  withRunningFiles
} from './bound-files.ts'
import { removeStates } from './copy-state.ts'
import type { Entries } from './entries.ts'
import { FolderSync } from './folder-sync.ts'
import { mirrorArguments } from './other-mirrors.ts'
import { homesOf, type LabFolder, type SavedFolders, saveFolders, type SaveOptions } from './save-folders.ts'
import { LocalFolder } from './local-folder.ts'
import { currentFolder, withCurrentBinds } from './current-files.ts'

/**
 * Adds an empty file to each folder that follows the lab's folder (core/files/mirrored-folders.ts). Its name stays when that folder is moved. So a lab from
 * another folder begins with new copies, even if its files are the same, and gets nothing that the former lab wrote.
 */
function withMark(topology: Topology, lab: string): Topology {
  const file = { path: markOf(lab), mode: 0o644, data: new Uint8Array() }
  const lists = new Map<string, Entries>()
  const entriesOf = ({ source }: MachineBind): Entries =>
    lists.getOrInsertComputed(source, () => listFolder(lab, source))
  const entities = topology.entities.map((entity) =>
    withBoundFiles(withMemoryForMirror(entity, entriesOf), labBindsOf(entity), (bind) => [
      file,
      ...emptyFolders(entriesOf(bind)).filter(({ path }) => isInBind(bind, bind.path + path)),
      ...filesIn(entity, bind)
    ])
  )
  return withFolders({ ...topology, entities }, (folder, source) => ({
    path: folder.path,
    source: appliedSourceOf(source),
    files: [file, ...folder.files]
  }))
}

/** Throws ViolinError. */
function listFolder(lab: string, source: string): Entries {
  try {
    return new LocalFolder(lab, source).list()
  } catch (error: unknown) {
    const what = `${join(lab, source)} cannot be mirrored: ${reasonOf(error)}`
    throw new ViolinError('refused', what, 'bind a smaller, readable folder', { cause: error })
  }
}

function isDown(machine: ShowEntity | undefined): boolean {
  return machine?.state === 'stopped' || machine?.state === 'failed'
}

/** Returns whether a machine with a writable folder cannot start until a host returns. */
export function waitsForHost({ state, reason, restart }: ShowEntity): boolean {
  return restart !== 'failover' && (state === 'unreachable' || waitsForLostHost(reason))
}

/** A machine's own folders begin again when this changes. */
function layoutOf(entity: TopologyEntity): string {
  const binds = labBindsOf(entity).filter(({ isReadOnly }) => !isReadOnly)
  return JSON.stringify(binds.length === 0 ? [] : [binds, entity.driver, entity.users])
}

function volumeNamesIn({ entities }: Topology): Set<string> {
  return new Set(entities.flatMap(mirroredVolumesOf).map(({ name }) => name))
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

  get hasMounts(): boolean {
    return this.entities.some(({ binds }) => binds !== undefined)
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
    if (next.labFolder !== this.folder && !this.#hasMoved(next, await this.foldersInUse())) return next
    const machines = this.hasFolders ? await this.#machines() : new Map<string, ShowEntity>()
    const mounted = this.#folders().filter(({ bind }) => bind === undefined)
    const bySource = new Map(mounted.map(({ source, folder }) => [source, folder]))
    const fresh = withFolders(next, (folder, source) => ({
      ...(bySource.get(source) ?? folder),
      path: folder.path
    }))
    // A machine whose host does not answer may still run.
    const staying = new Set(
      this.#folders().flatMap(({ entity, bind }) =>
        bind === undefined || isDown(machines.get(entity)) ? [] : entity
      )
    )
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

  /**
   * Returns the topology with the current files in the binds of these machines, and in the shared folders of `sources`; null: it
   * has no such folders. Throws Error.
   */
  withCurrentFiles(names: readonly string[], sources: readonly string[] = []): Topology | null {
    const topology = this.#topology
    const lab = this.folder
    if (topology === null || lab === undefined) return null
    const isRenewed = ({ entity, source, bind, volume }: LabFolder): boolean =>
      bind === undefined ? sources.includes(source) : volume === undefined && names.includes(entity)
    if (!this.#folders().some(isRenewed)) return null
    const entities = topology.entities.map((entity) =>
      names.includes(entity.name) ? withCurrentBinds(lab, entity, this.#bindsOf(entity)) : entity
    )
    return withFolders({ ...topology, entities }, (folder, source) =>
      sources.includes(source) ? currentFolder(lab, source, folder) : folder
    )
  }

  /** Returns the folders of the lab that are writable binds of these machines. */
  bindSourcesOf(names: readonly string[]): string[] {
    const binds = this.#folders().filter(
      ({ entity, bind }) => bind?.isReadOnly === false && names.includes(entity)
    )
    return binds.map(({ source }) => source)
  }

  /** Returns the shared folders of the lab that only this machine has. */
  ownSourcesOf(name: string): string[] {
    const shared = this.#folders().filter(({ bind }) => bind === undefined)
    return shared
      .filter(({ source }) => shared.every((other) => other.source !== source || other.entity === name))
      .map(({ source }) => source)
  }

  /** Returns whether a move may leave the folders of a machine behind, because their host does not answer. Throws ViolinError. */
  async movesWithoutFolders(name: string): Promise<boolean> {
    const machine = this.writers.includes(name) ? (await this.#machines()).get(name) : undefined
    // A stopped machine does not show the state of its host.
    return machine !== undefined && (waitsForHost(machine) || machine.state === 'stopped')
  }

  /** Returns the running machines that `next` starts with new folders: other ones, or on another host. Throws ViolinError. */
  async renewedBy(next: Topology, plan: () => Promise<Plan>): Promise<string[]> {
    if (this.writers.length === 0 || next.labFolder !== this.folder || this.#hasVolumes) return []
    const [{ steps, refused }, machines] = await Promise.all([plan(), this.#machines()])
    if (refused !== undefined) return []
    const restarts = steps.filter(({ kind }) => kind === 'restart')
    return this.writers.filter((name) => {
      const before = findByName(this.entities, name)
      const after = findByName(next.entities, name)
      const step = findByName(restarts, name)
      const machine = machines.get(name)
      if (before === undefined || after === undefined || step === undefined || machine?.state !== 'running')
        return false
      return layoutOf(before) !== layoutOf(after) || !step.hosts.includes(machine.host ?? '')
    })
  }

  /** A moved lab keeps its copies, and its former folder is gone. */
  async needsSaveBefore(next: Topology): Promise<boolean> {
    const live = await this.foldersInUse()
    return live.length > 0 && !this.#hasMoved(next, live)
  }

  /** Returns the part with the writable volumes that `next` lacks. */
  droppedBy(next: Topology): RunningLab {
    const { ownMirrors } = this.#topology ?? {}
    if (this.#topology === null || ownMirrors === undefined)
      return new RunningLab(this.#service, this.#violin, null)
    const staying = volumeNamesIn(next)
    const volumes = ownMirrors.volumes.filter((name) => !staying.has(name))
    return new RunningLab(this.#service, this.#violin, {
      ...this.#topology,
      ownMirrors: { ...ownMirrors, volumes }
    })
  }

  get #hasVolumes(): boolean {
    return this.#topology?.ownMirrors !== undefined
  }

  /** The folders that can have rejected edits. */
  get homes(): string[] {
    return this.folder === undefined ? [] : homesOf(this.folder, this.#folders())
  }

  #hasMoved(next: Topology, [first]: readonly LabFolder[]): boolean {
    const { labFolder } = next
    if (first === undefined || labFolder === undefined || labFolder === this.folder) return false
    if (first.volume !== undefined) return volumeNamesIn(next).has(first.volume.name)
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
    if (this.#topology === null || this.folder === undefined) return
    // Only the daemon says which volumes of a request this host mirrors.
    if (!this.hasFolders && volumeNamesIn(this.#topology).size === 0) return
    const mirror = { socket: join(dir, 'api.sock'), lab: this.folder, violin: this.#topology.name }
    const { program, args } = programCommand('lab-folder', mirrorArguments(mirror))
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
    stopping = [],
    starting
  }: Partial<SaveOptions> = {}): Promise<SavedFolders> {
    const folders = this.#folders()
    const lab = this.folder ?? ''
    if (folders.length === 0) return { files: [], skipped: [], isComplete: true }
    if (!existsSync(lab)) {
      const remedy = `if you moved it: violin up NEW-PLACE --name ${this.#topology?.name} --yes`
      return { files: [], skipped: [printable(`${lab} is gone; ${remedy}`, 1_000)], isComplete: false }
    }
    const show = (): Promise<Show> => this.#service.show({ name: this.#violin })
    const saved = await saveFolders(
      { violin: this.#violin, lab, folders, show },
      { sync, exactFor, stopping, starting }
    )
    return { ...saved, skipped: saved.skipped.map((text) => printable(text, 1_000)) }
  }

  /** Returns the function that deletes the state of the mirror, for the time after the VIOLIN's deletion. */
  async prepareRemoval(dir: string | undefined): Promise<() => void> {
    const lab = this.folder
    if (lab === undefined) return () => undefined
    const { id } = await this.#service.show({ name: this.#violin, here: true })
    // The host's folder can still have the states of former volumes.
    return () => {
      for (const folder of [lab, dir ?? []].flat()) removeStates(folder, id)
    }
  }

  async #machines(): Promise<Map<string, ShowEntity>> {
    const { entities } = await this.#service.show({ name: this.#violin })
    return new Map(entities.map((entity) => [entity.name, entity]))
  }

  #folders(): LabFolder[] {
    return this.entities.flatMap((entity) => [
      ...this.#sharedOf(entity),
      ...this.#volumesOf(entity),
      ...this.#bindsOf(entity).map((bind) => {
        const { path, source } = bind
        return { entity: entity.name, folder: { path, source, files: filesIn(entity, bind) }, source, bind }
      })
    ])
  }

  #volumesOf(entity: TopologyEntity): LabFolder[] {
    const { folder: project } = this
    const { ownMirrors } = this.#topology ?? {}
    if (project === undefined || ownMirrors === undefined) return []
    const granted = mirroredVolumesOf(entity).filter(({ name }) => ownMirrors.volumes.includes(name))
    return granted.map(({ name, path, folder, isReadOnly }) => {
      const source = relative(project, folder)
      return {
        entity: entity.name,
        folder: { path, source, files: [] },
        source,
        bind: { path, source, isReadOnly, others: hiddenPaths(name, this.entities) },
        volume: { name, folder, stateFolder: ownMirrors.stateFolder }
      }
    })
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
