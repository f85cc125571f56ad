/**
 * Starts, stops, moves and deletes machines for all front ends. The daemon never writes to a user's folder, so the steps
 * around its methods are here: the shutdown scripts of a lab, its last save, and the process that keeps it in sync.
 */
import type { Service } from '#api/contract.ts'
import { uploadFiles } from '#api/file-upload.ts'
import type { Plan, Progress } from '#api/results.ts'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { formerMounters } from '#core/files/mirrored-volumes.ts'
import { driverTraits } from '#core/spec/drivers.ts'
import type { TopologyEntity } from '#core/spec/spec.ts'
import type { Freezes } from '../lab-folder/freezes.ts'
import { describeLateEdits } from '../lab-folder/late-edits.ts'
import { assertReadable } from '../lab-folder/readable.ts'
import { RunningLab } from '../lab-folder/running-lab.ts'
import type { SaveOptions } from '../lab-folder/save-folders.ts'
import { runShutdownScripts, stopPrograms } from './shutdown-scripts.ts'

type Request<M extends keyof Service> = Parameters<Service[M]>[0]
export type PowerRequest = Omit<Request<'power'>, 'on' | 'filesOf'>
/** Resolves after the preparation. The change begins when its rows are read. */
type Change = Promise<AsyncIterable<Progress>>

export interface LifecycleOptions {
  readonly service: Service
  /** Folder of the host; absent: no process is started that keeps a lab in sync. */
  readonly dir?: string | undefined
  /** Gets what was saved, lost or moved to the trash. */
  readonly notify?: (text: string) => void
  /** The VIOLINs are copies for a class or an experiment: they run no shutdown scripts, save to no lab's folder, and get new volumes. */
  readonly isCopy?: true
}

/** Its methods throw ViolinError. */
export class Lifecycle {
  readonly #options: LifecycleOptions
  readonly #service: Service
  readonly #notify: (text: string) => void

  constructor(options: LifecycleOptions) {
    this.#options = options
    this.#service = options.service
    this.#notify = options.notify ?? (() => undefined)
  }

  async apply(given: Request<'apply'>): Change {
    const topology = this.#options.isCopy
      ? { ...given.topology, hasOwnVolumes: true as const }
      : given.topology
    const request = { ...given, topology }
    const former = await this.labOf(topology.name)
    if (topology.grantsBinds === true) assertReadable(former.entities, topology)
    if (await former.needsSaveBefore(topology)) await this.#save(former, { exactFor: [] })
    const next =
      topology.labFolder === undefined ? former : new RunningLab(this.#service, topology.name, topology)
    const { update } = request
    const renewed = await former.renewedBy(topology, () =>
      this.#service.plan({ topology, ...(update === true && { update }) })
    )
    await this.#stopWriters(request, former)
    const rows =
      renewed.length === 0
        ? this.#service.apply(request)
        : this.#applyRenewing(request, [former, next], renewed)
    return afterPlan(rows, async ({ steps }) => {
      this.keepInSync(next)
      const replaced = steps.flatMap(({ kind, name }) =>
        kind === 'restart' || kind === 'remove' ? name : []
      )
      // The note is no reason to fail a change that has begun.
      await this.#noteLateEdits(topology.name, former, replaced).catch(() => undefined)
    })
  }

  /** Stops the machines whose volumes or mounts a change replaces, so that the user's folders have all their files. */
  async #stopWriters({ topology, update, timeoutMs }: Request<'apply'>, former: RunningLab): Promise<void> {
    const dropped = former.droppedBy(topology)
    const { writers } = dropped
    const mounters = formerMounters(former.entities, topology.entities)
    const stopping = [...new Set([...writers, ...mounters.map(({ name }) => name)])]
    if (stopping.length === 0) return
    const { refused } = await this.#service.plan({ topology, ...(update === true && { update }) })
    if (refused !== undefined) throw new ViolinError('refused', refused.message, refused.remedy)
    const violin = topology.name
    const unsaved = new ViolinError(
      'refused',
      `this change replaces binds of ${writers.join(', ')}, whose files are not saved`,
      `correct the cause above, or move these files to the trash: violin down ${violin}`
    )
    using _frozen = await this.#beforeStop(violin, writers, () => Promise.reject(unsaved), dropped)
    // A machine counts as stopped while its program still shuts down.
    await stopPrograms(
      this.#service,
      violin,
      mounters.filter(({ name }) => !writers.includes(name))
    )
    await this.#power({ violin, entity: stopping, on: false, timeoutMs })
  }

  /** The files of the request were read while these machines wrote. New folders must begin with an exact mirror instead. */
  async *#applyRenewing(
    request: Request<'apply'>,
    [former, next]: readonly [RunningLab, RunningLab],
    stopping: readonly string[]
  ): AsyncGenerator<Progress> {
    const entities = former.entities.filter(({ name }) => stopping.includes(name))
    await stopPrograms(this.#service, request.topology.name, entities)
    const sync = former.newSync()
    using _frozen = sync.freezes
    await this.#save(former, { sync, exactFor: stopping, stopping })
    // A frozen machine could not move, which the new topology may ask for.
    await this.#power({
      violin: request.topology.name,
      entity: [...stopping],
      on: false,
      timeoutMs: request.timeoutMs
    })
    this.#notify(`the changed binds of ${stopping.join(', ')} begin again with the files of the lab's folder`)
    const topology = next.withCurrentFiles(stopping, former.bindSourcesOf(stopping)) ?? request.topology
    yield* this.#service.apply({ ...request, topology })
  }

  async #noteLateEdits(violin: string, lab: RunningLab, except: readonly string[]): Promise<void> {
    if (lab.folder === undefined) return
    const folders = (await lab.foldersInUse()).filter(
      ({ entity, volume }) => volume === undefined && !except.includes(entity)
    )
    for await (const line of describeLateEdits(this.#service, violin, lab.folder, folders)) this.#notify(line)
  }

  /** Returns the new version, as `stop` and `restart` do. */
  async start(request: PowerRequest): Promise<number> {
    const lab = await this.labOf(request.violin)
    this.keepInSync(lab)
    const files = await this.#boundFiles(lab, [request.entity].flat())
    return this.#power({ ...request, on: true, ...files })
  }

  async #boundFiles(
    lab: RunningLab,
    names: readonly string[],
    sources: readonly string[] = []
  ): Promise<Pick<Request<'power'>, 'filesOf'>> {
    try {
      const topology = lab.withCurrentFiles(names, sources)
      return topology === null ? {} : { filesOf: await uploadFiles(this.#service, topology) }
    } catch (error: unknown) {
      this.#notify(`the lab's folder cannot be read: ${reasonOf(error)}`)
      return {}
    }
  }

  async stop(request: PowerRequest): Promise<number> {
    using _frozen = await this.#beforeStop(request.violin, [request.entity].flat())
    return await this.#power({ ...request, on: false })
  }

  /** The time limit covers the stop and the start together. */
  async restart(request: PowerRequest): Promise<number> {
    const { violin, entity, timeoutMs } = request
    using _frozen = await this.#beforeStop(violin, [entity].flat())
    const deadline = performance.now() + timeoutMs
    await this.#power({ ...request, on: false }).catch((error: unknown) => {
      if (!(error instanceof ViolinError) || error.code !== 'timeout') throw error
      const what = typeof entity === 'string' ? `${violin}/${entity}` : violin
      const remedy = `it stops once its hosts are reachable, and stays stopped until: violin start ${what}`
      throw new ViolinError('timeout', error.message, remedy)
    })
    return await this.start({
      violin,
      entity,
      timeoutMs: Math.max(0, Math.ceil(deadline - performance.now()))
    })
  }

  /** Saves first, because the machine leaves the shared folders of its host behind. */
  async move(request: Request<'move'>): Change {
    const lab = await this.labOf(request.violin)
    const { entity } = request
    const isRenewed = await lab.movesWithoutFolders(entity)
    if (lab.hasFolderIn(entity) && !isRenewed) await this.#save(lab, { exactFor: [entity] })
    this.keepInSync(lab)
    const files = isRenewed ? await this.#boundFiles(lab, [entity], lab.ownSourcesOf(entity)) : {}
    return this.#service.move({ ...request, ...files })
  }

  /** Runs no shutdown scripts, because the state of the machines is discarded. A checkpoint has no shared folders. */
  async rollback(request: Request<'rollback'>): Change {
    const lab = await this.labOf(request.violin)
    const folders = await lab.foldersInUse()
    if (folders.length > 0) await this.#save(lab)
    const hasMemory = ({ name, driver }: TopologyEntity): boolean =>
      driverTraits[driver].checkpointsMemory &&
      folders.some(({ entity, volume }) => entity === name && volume === undefined)
    if (lab.entities.some(hasMemory))
      this.#notify('the bound folders of qemu machines are rolled back, also in the folder of the lab')
    else if (folders.some(({ bind }) => bind !== undefined))
      this.#notify('bound folders are not rolled back: they follow the folder of the lab')
    this.keepInSync(lab)
    return this.#service.rollback(request)
  }

  /** Calls `confirmUnsaved` if shared files could not be saved. Its rejection prevents the deletion. */
  async delete(request: Request<'delete'>, confirmUnsaved?: () => Promise<void>): Change {
    const removeState = await (await this.labOf(request.name)).prepareRemoval(this.#options.dir)
    const frozen = await this.#beforeStop(request.name, undefined, confirmUnsaved)
    return whileFrozen(this.#service.delete(request), frozen, removeState)
  }

  async drain(request: Request<'drain'>): Change {
    const labs = request.off ? [] : await this.#saveLabs((await this.#service.about({})).id)
    for (const lab of labs) this.keepInSync(lab)
    return this.#service.drain(request)
  }

  async leave(request: Request<'leave'>): Change {
    await this.#saveLabs()
    return this.#service.leave(request)
  }

  async labOf(violin: string): Promise<RunningLab> {
    return this.#options.isCopy
      ? new RunningLab(this.#service, violin, null)
      : RunningLab.open(this.#service, violin)
  }

  keepInSync(lab: RunningLab): void {
    if (this.#options.dir !== undefined) lab.keepInSync(this.#options.dir, this.#notify)
  }

  /**
   * Takes the steps before these machines stop, or all. Those that write to the lab's folder stay frozen, so that they write
   * nothing after their last save. With `part`, only its folders are saved.
   */
  async #beforeStop(
    violin: string,
    names?: readonly string[],
    confirmUnsaved?: () => Promise<void>,
    part?: RunningLab
  ): Promise<Freezes> {
    const lab = part ?? (await this.labOf(violin))
    if (names !== undefined) this.keepInSync(lab)
    const entities = lab.entities.filter(({ name }) => names?.includes(name) !== false)
    await runShutdownScripts(this.#service, violin, entities, this.#notify)
    const stopping = lab.writers.filter((name) => names?.includes(name) !== false)
    const reported = new Set<string>()
    // A first save finds a reason to ask, so that a refusal leaves all programs running.
    const isSaved = confirmUnsaved === undefined || (await this.#save(lab, { exactFor: stopping }, reported))
    if (!isSaved) await confirmUnsaved()
    await stopPrograms(this.#service, violin, entities, stopping)
    const sync = lab.newSync()
    try {
      const isComplete = await this.#save(lab, { sync, exactFor: stopping, stopping }, reported)
      if (isSaved && !isComplete) await confirmUnsaved?.()
      return sync.freezes
    } catch (error: unknown) {
      sync.freezes.thaw()
      throw error
    }
  }

  async #power(request: Request<'power'>): Promise<number> {
    const { version, warnings = [] } = await this.#service.power(request)
    for (const warning of warnings) this.#notify(warning)
    return version
  }

  async #save(
    lab: RunningLab,
    options?: Partial<SaveOptions>,
    reported = new Set<string>()
  ): Promise<boolean> {
    const { files, skipped, isComplete } = await lab.save(options)
    for (const reason of skipped) if (!reported.has(reason)) this.#notify(`not saved: ${reason}`)
    for (const reason of skipped) reported.add(reason)
    if (files.length > 0)
      this.#notify(`saved ${files.length} ${files.length === 1 ? 'file' : 'files'} in ${lab.folder}`)
    return isComplete
  }

  /** Saves the labs that this host applied, and returns them. With `host`, only those with a shared folder in use there. */
  async #saveLabs(host?: string): Promise<RunningLab[]> {
    const saved: RunningLab[] = []
    for (const { id } of (await this.#service.list({})).filter(({ mine }) => mine)) {
      const lab = await this.labOf(id)
      if ((await lab.foldersInUse(host)).length === 0) continue
      await this.#save(lab)
      saved.push(lab)
    }
    return saved
  }
}

async function* whileFrozen(
  rows: AsyncIterable<Progress>,
  freezes: Freezes,
  afterwards: () => void
): AsyncGenerator<Progress> {
  using frozen = freezes
  yield* rows
  await frozen.untilStopped()
  afterwards()
}

async function* afterPlan(
  rows: AsyncIterable<Progress>,
  action: (plan: Plan) => Promise<void>
): AsyncGenerator<Progress> {
  for await (const row of rows) {
    if (row.kind === 'plan') await action(row.plan)
    yield row
  }
}
