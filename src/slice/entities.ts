/** Runs the entities of a slice: compares the desired state with the machines, and changes one thing at a time in each. */
import type { Duplex } from 'node:stream'
import { existsSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { type Diagnosis, sentenceOf } from '#core/base/diagnosis.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { ViolinId } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import { printable } from '#core/base/printable.ts'
import { isCorrection } from '#core/files/corrections.ts'
import { defaultDiskRule } from '#core/files/kept-files.ts'
import { defaultKeptMiB } from '#core/layout/limits.ts'
import { isLiveChange, nicChanges, needsSameMachine, restartCauses } from '#core/run/machine-change.ts'
import type { FaultRequest } from '#core/faults/machine-faults.ts'
import { hasEnded } from '#core/status/program.ts'
import { afterFailure, restartDelayMs } from '#core/run/restarts.ts'
import {
  crashNotice,
  bootQueueReason,
  failedChangeNotice,
  heldNotice,
  programNotice,
  retryNotice,
  scriptNotice,
  mirrorNotice,
  waitKind,
  waitsForPrograms
} from '#core/status/reasons.ts'
import { findRootKind } from './machines/netns/image-root.ts'
import { redactOutput } from '#core/base/secrets.ts'
import { ReachableNames } from '#core/routing/reachable-names.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { FreezeRequest, PauseRequest, SessionRequest } from '#core/base/session.ts'
import { type DriverName, driverTraits, isMachine, isNamespace } from '#core/spec/drivers.ts'
import { keptName, type SharedFolder } from '#core/spec/spec.ts'
import type { RestartPolicy } from '#core/spec/words.ts'
import { EntityPorts, type PortOptions } from './entity-ports.ts'
import type { SliceEntity, SliceSpec } from './contract.ts'
import { holdStart, runCheck, sessionOf } from './entity-session.ts'
import { faultSession } from './fault-session.ts'
import type { EntityState, EntityStatus } from './status.ts'
import {
  createEntry,
  type EntityEntry,
  isAlive,
  type MachineRun,
  reportProgram,
  statusOf
} from './entity-state.ts'
import { inheritedUsers } from '#process/ids/user-namespace.ts'
import { removeGuestFiles } from '#process/trees/guest-files.ts'
import { overlayWork } from './machines/netns/kept-root.ts'
import { type KeptUsage, measureAtStart, watchUsage } from './kept-usage.ts'
import { FormerRoots, type FormerRootsOptions } from './copies/former-roots.ts'
import { filesAtStart, hasMovedHere } from './copies/incoming.ts'
import { OutgoingCopies } from './copies/outgoing.ts'
import { LogRing } from './logs/log-ring.ts'
import { MachineOutput } from './logs/machine-output.ts'
import { Hold } from './machines/hold.ts'
import { hasMirrors, MirrorWait } from './machines/binds/mirror-wait.ts'
import type { OpenFolder, SharedFolders } from './machines/shared-folders.ts'
import { RunHealth } from './run-health.ts'
import { sharedName } from './shared-name.ts'
import {
  imageProgram,
  type Machine,
  type MachineEvents,
  type MachineSetup,
  type StartMachine,
  warningsFrom
} from './machines/contract.ts'
import { volumesOf } from '#core/spec/volumes.ts'
import { findBinds, takeSharedFolder, volumeEntry } from './machines/volumes.ts'
import { openBindStore } from './machines/binds/store.ts'
import { pauseSession } from './copies/pause-session.ts'
import { RunChecks } from './run-checks.ts'

/** Maximum number of machines that boot at the same time, because booting needs much processor time. */
const maxBoots = 4
/** Time after which a `run` script is named as the reason of a long boot. */
const slowScriptMs = 5_000
/** Longest output of a guest in a warning. */
const maxReasonLength = 300

export interface EntitiesOptions extends PortOptions {
  readonly violin: ViolinId
  readonly folder: string
  readonly images: string
  readonly acceleration?: MachineSetup['acceleration']
  /** Folder with the files of machines that move here; null: none. */
  readonly moved: string | null
  /** Folder with the files of machines with `keep:`; null: none. */
  readonly kept: string | null
  /** Folder with the logs of machines; null: none are stored. */
  readonly logs: string | null
  /** Folder with the stored files of each entity. */
  readonly contents: string
  /** Folder with the mounts of binds. */
  readonly binds: string
  readonly shared: SharedFolders
  readonly machines: Partial<Record<DriverName, StartMachine>>
  readonly sysfs: (entity: string, namespaceFd: number) => Promise<number>
  /** Rejects the open requests for TAPs of an entity, and forgets its lease. */
  readonly cancelTaps: (entity: string) => void
  /** Returns whether the door of an entity can stay open without a daemon. */
  readonly hasLease: (entity: string) => boolean
  readonly onChange: (status: EntityStatus) => void
  readonly onRootSaved: FormerRootsOptions['onSaved']
  readonly log: Log
}

export class Entities {
  readonly hold: Hold
  readonly copies: OutgoingCopies
  readonly formerRoots: FormerRoots
  readonly #options: EntitiesOptions
  readonly #entries = new Map<string, EntityEntry>()
  readonly #ports: EntityPorts
  #names = new ReachableNames([], [])
  #routeGraph: SliceSpec['routeGraph']
  #version = 0
  #keptMiB = defaultKeptMiB
  #diskRule = defaultDiskRule
  #waitsForMirror = false
  #savesRoots = true
  /**
   * Without a daemon, entities of the driver `tap` stop unless they have a lease: nothing else could close these
   * connections to the real network.
   */
  #isDaemonConnected = true
  #onEmpty: (() => void) | null = null

  constructor(options: EntitiesOptions) {
    this.#options = options
    this.hold = new Hold({
      kept: options.kept,
      log: options.log,
      entries: () => this.#entries.values(),
      onChange: (entry) => {
        this.#ports.setLinks(entry)
        if (entry.run !== null) this.#updateNames(entry, entry.run)
        void this.#reconcile(entry)
      },
      onFailure: (entry, run, reason) => this.#handleFailure(entry, run, reason)
    })
    this.#ports = new EntityPorts(options, this.hold)
    this.formerRoots = new FormerRoots({
      kept: options.kept,
      limitMiB: () => this.#keptMiB,
      onSaved: options.onRootSaved
    })
    this.copies = new OutgoingCopies({
      hold: this.hold,
      entryOf: (name) => this.#entries.get(name),
      onChange: (entry) => {
        options.onChange(this.#status(entry))
        if (entry.run !== null) this.#updateNames(entry, entry.run)
        void this.#reconcile(entry)
      },
      onFailure: (entry, run, reason) => this.#handleFailure(entry, run, reason)
    })
  }

  /** Sets the desired state, and returns before it is reached. */
  configure({
    entities,
    names,
    multihomed = [],
    serviceNames = [],
    routeGraph,
    paths = {},
    version,
    keptMiB,
    diskRule,
    waitsForMirror
  }: Pick<
    SliceSpec,
    | 'entities'
    | 'names'
    | 'multihomed'
    | 'serviceNames'
    | 'routeGraph'
    | 'paths'
    | 'version'
    | 'keptMiB'
    | 'diskRule'
    | 'waitsForMirror'
  >): void {
    this.#waitsForMirror = waitsForMirror === true
    this.#diskRule = diskRule ?? this.#diskRule
    this.#options.shared.diskRule = this.#diskRule
    this.#keptMiB = keptMiB ?? this.#keptMiB
    const namesChanged = !isDeepEqual(
      [this.#names.rows, this.#names.multihomed, this.#names.serviceNames],
      [names, multihomed, serviceNames]
    )
    // Machines compare the lists by identity.
    if (namesChanged) this.#names = new ReachableNames(names, multihomed, serviceNames)
    if (namesChanged) this.#ports.addresses.configure({ version, names, multihomed })
    // Each router compares the graph, which is quick while it is the same object.
    if (!isDeepEqual(this.#routeGraph, routeGraph)) this.#routeGraph = routeGraph
    this.#version = version
    this.#ports.setPaths(paths, names.length)
    const desired = new Map(
      entities.flatMap((entity) => {
        // With `fileSets`, this host lacks its new files. It stays as it is, and never starts without them.
        const routed = entity.computesRoutes ? { ...entity, routeGraph: this.#routeGraph } : entity
        const spec = entity.fileSets === undefined ? routed : this.#entries.get(entity.name)?.desired
        return spec == null ? [] : [[entity.name, { ...spec, claim: entity.claim }] as const]
      })
    )
    for (const entry of this.#entries.values()) {
      const next = desired.get(entry.name)
      if (next === undefined || next.generation !== entry.desired?.generation) reportProgram(entry)
      if (next === undefined) entry.desired = null
    }
    for (const [name, spec] of desired) {
      const entry = this.#entries.get(name) ?? this.#add(name)
      const changed = entry.desired === null || !needsSameMachine(entry.desired, spec)
      const asksForStart =
        entry.desired?.claim !== spec.claim || (changed && !isLiveChange(entry.desired, spec))
      entry.desired = spec
      if (entry.canEnter) {
        // Changes of other entities must not end a machine that its user is mending.
        if (asksForStart) this.#resetRetries(entry, true)
      } else if (changed || entry.failedVersion !== version) this.#resetRetries(entry, changed)
      if (asksForStart) this.#endHopelessStart(entry)
      if (asksForStart) entry.isCrashed = false
      if (spec.claim > (entry.superseded?.claim ?? 0)) entry.superseded = null
      this.#ports.setLinks(entry)
      if (entry.run?.isNetworkUp === true) this.#ports.open(entry, entry.run)
    }
    for (const entry of this.#entries.values()) {
      // The rows of a machine also depend on its own routes.
      if (entry.run !== null) this.#updateNames(entry, entry.run)
      void this.#reconcile(entry)
    }
  }

  setDaemonConnected(connected: boolean): void {
    this.#isDaemonConnected = connected
    if (!connected) void this.hold.end()
    for (const entry of this.#entries.values()) void this.#reconcile(entry)
  }

  reportPrograms(): void {
    for (const entry of this.#entries.values()) reportProgram(entry)
  }

  statuses(): EntityStatus[] {
    return Array.from(this.#entries.values(), (entry) => this.#status(entry))
  }

  /**
   * Returns the function that serves a session over a stream. If the session fails, the stream ends with `failed`.
   * Throws ViolinError.
   */
  session(request: SessionRequest | FreezeRequest | FaultRequest): (stream: Duplex) => void {
    const entry = this.#entries.get(request.entity)
    if (entry === undefined)
      throw new ViolinError(
        'not-running-here',
        `${request.entity} does not run on this host`,
        'find its host: violin show NAME'
      )
    if ('fault' in request)
      return faultSession(
        entry,
        {
          hold: this.hold,
          setCrashed: (isCrashed) => this.#setCrashed(entry, isCrashed),
          report: () => this.#options.onChange(this.#status(entry))
        },
        request.fault
      )
    if ('freeze' in request)
      return request.freeze === 'start' ? holdStart(entry) : this.copies.openFreeze(request)
    return sessionOf(entry, this.hold, request)
  }

  /** The entity stays `pending` with its claim, so no other host takes it over. */
  #setCrashed(entry: EntityEntry, isCrashed: boolean): void {
    entry.isCrashed = isCrashed
    // The end of the machine is no further failure.
    entry.hasFailed ||= isCrashed
    this.#setState(entry, 'pending', isCrashed ? crashNotice : '')
    void this.#reconcile(entry)
  }

  /** Returns the function that serves the session of a pause. */
  pause({ pauseOf }: PauseRequest): (stream: Duplex) => void {
    return pauseSession(() => pauseOf.flatMap((name) => this.#entries.get(name) ?? []), this.hold)
  }

  /** Handles that the machine of a port connected or disconnected. */
  handlePortState(port: number, up: boolean, reason: string): void {
    const entry = this.#entryOf(port)
    if (entry === undefined || entry.run === null || entry.run.removedPorts.has(port)) return
    this.#ports.isUp.set(port, up)
    // A machine that has lost a vNIC no longer works correctly, so restart it.
    if (!up && isAlive(entry)) this.#handleFailure(entry, entry.run, `a vNIC was lost: ${reason}`)
    else this.#options.onChange(this.#status(entry))
  }

  /** Passes the carrier of a port to a driver whose ports cannot show it. */
  handleCarrier(port: number, up: boolean): void {
    const run = this.#entryOf(port)?.run
    for (const [nic, nicPort] of run?.ports ?? []) if (nicPort === port) run?.machine.setCarrier?.(nic, up)
  }

  checkRawReaders(ports: readonly number[], isUnknown: boolean): void {
    this.#ports.checkRawReaders(ports, isUnknown)
  }

  /** Restarts the machine of a port that the forwarder has lost, even if the restart policy is `never`. */
  handlePortLoss(port: number, reason: string): void {
    const entry = this.#entryOf(port)
    if (entry === undefined || entry.run === null || entry.hasFailed) return
    this.#retryLater(entry)
    this.#handleFailure(entry, entry.run, reason)
  }

  /** Returns whether no entity can run until a daemon connects. */
  needsDaemon(): boolean {
    return Array.from(this.#entries.values()).every((entry) => this.#isUnguarded(entry))
  }

  #isUnguarded({ name, desired, run }: EntityEntry): boolean {
    const isDoor = (desired ?? run?.spec)?.driver === 'tap'
    return isDoor && !this.#isDaemonConnected && !this.#options.hasLease(name)
  }

  /** Closes a door whose lease has ended. A daemon may open it again. */
  handleLeaseEnd(name: string): void {
    const entry = this.#entries.get(name)
    if (entry === undefined || entry.run === null || entry.hasFailed) return
    this.#handleFailure(entry, entry.run, 'the firewall rules of its interface were removed')
  }

  /** Handles that the forwarder closed a port because another host has a higher claim. */
  handleHigherClaim(port: number, higherClaim: NonNullable<EntityStatus['superseded']>): void {
    const entry = this.#entryOf(port)
    if (entry === undefined || higherClaim.claim < (entry.superseded?.claim ?? 0)) return
    entry.superseded = higherClaim
    this.#options.onChange(this.#status(entry))
  }

  #handleKills(entry: EntityEntry, run: MachineRun | null, killed: MachineRun['killed']): void {
    if (run === null || entry.run !== run) return
    run.killed = killed
    this.#options.onChange(this.#status(entry))
  }

  #entryOf(port: number): EntityEntry | undefined {
    for (const entry of this.#entries.values())
      for (const entryPort of entry.run?.ports.values() ?? []) if (entryPort === port) return entry
    return undefined
  }

  /** Stops all entities; resolves when none is left. */
  async stop(savesRoots: boolean = false): Promise<void> {
    this.#savesRoots = savesRoots
    this.configure({ entities: [], names: [], version: this.#version })
    if (this.#entries.size === 0) return
    await new Promise<void>((resolve) => (this.#onEmpty = resolve))
  }

  #add(name: string): EntityEntry {
    const entry = createEntry(name)
    this.#entries.set(name, entry)
    return entry
  }

  /** Allows a failed entity to start again. If its spec has changed, also resets its failure count. */
  #resetRetries(entry: EntityEntry, changed: boolean): void {
    if (entry.canEnter) entry.nextStart ??= Promise.withResolvers()
    entry.canEnter = false
    // The daemon would take the former failure for that of the new start, and give the entity up.
    if ((entry.failedVersion !== null && entry.isReconciling) || entry.run?.hasFailedScript === true)
      this.#setState(entry, 'pending', 'waits until its failed machine has shut down')
    entry.failedVersion = null
    if (changed) entry.failures = 0
    if (entry.retryTimer !== null) clearTimeout(entry.retryTimer)
    entry.retryTimer = null
  }

  /** Restarts a machine whose start waits for a program that has ended for good. */
  #endHopelessStart(entry: EntityEntry): void {
    if (entry.health?.cannotStart !== true || entry.health.report?.state !== 'exited') return
    entry.hasFailed = true
    this.#setState(entry, 'pending', 'waits until its failed machine has shut down')
  }

  /** Brings one entity to its desired state, step by step. One such loop runs at a time. */
  async #reconcile(entry: EntityEntry): Promise<void> {
    if (entry.isReconciling) return
    entry.isReconciling = true
    try {
      while (await this.#step(entry)) continue
    } catch (error: unknown) {
      this.#options.log.debug('entity', { entity: entry.name, error: errorData(error).message })
      entry.failedVersion = this.#version
      this.#setState(entry, 'failed', errorData(error).message)
    } finally {
      entry.isReconciling = false
    }
    if (entry.run === null && entry.desired === null) this.#remove(entry)
  }

  /** Takes one step and returns true; returns false if there is nothing to do. */
  async #step(entry: EntityEntry): Promise<boolean> {
    const { run } = entry
    // A paused machine would stop without a shutdown.
    if (run !== null && this.hold.measurementOf(run) !== null) return false
    const desired = this.#isUnguarded(entry) ? null : entry.desired
    if (entry.canEnter && desired !== null) return false
    const isRunning = run !== null && !entry.hasFailed && run.runningSince !== null
    if (isRunning) this.#setChanging(entry, desired !== null && !needsSameMachine(run.spec, desired))
    if (isRunning && desired !== null && isLiveChange(run.spec, desired)) {
      if (this.hold.isPaused(run)) return false
      await this.#changeLive(entry, run, desired)
      return true
    }
    if (run !== null && (entry.hasFailed || desired === null || !needsSameMachine(run.spec, desired))) {
      await this.#stopMachine(entry, run)
      return true
    }
    if (run !== null || desired === null || entry.retryTimer !== null || entry.failedVersion !== null)
      return false
    if (entry.isCrashed || this.#waits(entry, desired) || this.#waitsForOthers(entry, desired)) return false
    const isHeld = this.hold.delaysStart(entry, desired)
    if (isHeld || this.#countBooting() >= maxBoots) {
      this.#setState(entry, 'pending', isHeld ? heldNotice : bootQueueReason)
      return false
    }
    await this.#startMachine(entry, desired).catch((error: unknown) => {
      // The daemon removes the files of a machine that it has withdrawn or changed meanwhile.
      if (entry.desired !== null && needsSameMachine(desired, entry.desired)) throw error
      this.#setState(entry, 'stopped', '')
      this.#reconcilePending(entry)
    })
    return true
  }

  /** Returns whether the `wait:` of an entity still delays its start. The first call begins that time. */
  #waits(entry: EntityEntry, { waitSeconds }: SliceEntity): boolean {
    if (waitSeconds === undefined || entry.wait === 'over') return false
    // During a move, the former machine would stay frozen for that time.
    if (hasMovedHere(this.#options.moved, entry.name)) return false
    this.#setState(entry, 'pending', `waits ${waitSeconds} s before its start`)
    if (entry.wait === 'running') return true
    entry.wait = 'running'
    setTimeout(() => {
      entry.wait = 'over'
      if (this.#entries.get(entry.name) === entry) void this.#reconcile(entry)
    }, waitSeconds * 1_000).unref()
    return true
  }

  /**
   * A machine must not open a volume before its former user has ended, as after a rename. A machine of a class must not correct a
   * shared folder while the programs of another one are still ending.
   */
  #waitsForOthers(entry: EntityEntry, desired: SliceEntity): boolean {
    const volumes = volumesOf(desired).map(volumeEntry)
    const corrects = desired.shared !== undefined && desired.files.some(isCorrection)
    if (volumes.length === 0 && !corrects) return false
    const stopping = [...this.#entries.values()].find(({ state, run, desired: next }) => {
      if (run === null) return false
      const isEnding = state === 'stopped' || next === null || restartCauses(run.spec, next).length > 0
      if (isEnding && run.identity.volumes?.some((name) => volumes.includes(name)) === true) return true
      return corrects && state === 'stopped' && run.spec.shared !== undefined
    })
    if (stopping !== undefined) this.#setState(entry, 'pending', `waits until ${stopping.name} has stopped`)
    return stopping !== undefined
  }

  async #startMachine(entry: EntityEntry, spec: SliceEntity): Promise<void> {
    const options = this.#options
    const folder = join(options.folder, entry.name)
    if (!/^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$/.test(entry.name))
      throw new ViolinError('refused', `"${entry.name}" is not a valid name for a machine`, 'rename it')
    const start = options.machines[spec.driver]
    if (start === undefined)
      throw new ViolinError('refused', `this host has no driver ${spec.driver}`, 'use another driver')
    this.#setState(entry, 'booting', '')
    entry.hasFailed = false
    if (existsSync(folder)) await removeGuestFiles(folder)
    await mkdir(folder, { recursive: true, mode: 0o700 })
    // The driver refuses such a machine, and names the cause. A measurement would fail for the files of its users.
    const lacksIds = isNamespace(spec) && spec.users === true && inheritedUsers() === null
    const kept = lacksIds ? null : await this.#measureKeptFiles(spec)
    const contents = join(options.contents, entry.name)
    const folders = await Promise.all(
      (lacksIds ? [] : (spec.shared ?? [])).map((one) => this.#openShared(one, contents))
    )
    const volumes = lacksIds ? [] : await this.#openVolumes(spec)
    const shared = folders.map(({ path }) => path)
    const places = { folder, kept: kept?.path, contents, shared, volumes: volumes.map(({ path }) => path) }
    const bound = findBinds(options.binds, spec)
    const hasRootOnDisk = await this.#hasRootOnDisk(spec)
    const saved = await this.hold.takeSaved(spec)
    const binds = lacksIds ? null : await openBindStore(options.kept, spec, this.#keptMiB, saved)
    const hasMirror = this.#waitsForMirror && saved === undefined && hasMirrors(spec)
    const beforePrograms = hasMirror ? () => this.#waitForMirror(entry, run) : undefined
    const run: MachineRun = this.#launch(entry, spec, saved, (setup) =>
      start({ ...setup, ...places, binds: bound, bindStore: binds?.path, beforePrograms })
    )
    run.hasBindStore = binds !== null
    const stop = (problem: string | null): void => {
      if (problem !== null && entry.run === run && (!entry.hasFailed || entry.canEnter))
        this.#handleFailure(entry, run, problem, 'never')
    }
    for (const { problem } of folders) void problem.then(stop)
    const own = {
      folder: options.folder,
      name: entry.name,
      path: folder,
      limitMiB: this.#keptMiB,
      atStartMiB: 0
    }
    for (const watched of [kept ?? (hasRootOnDisk ? own : null), binds].filter((one) => one !== null))
      void watchUsage(
        { ...watched, diskRule: () => this.#diskRule },
        () => entry.run === run,
        (work) => this.hold.whilePaused((one) => one === run, work)
      ).then(stop)
    for (const volume of volumes)
      void watchUsage(
        { ...volume, diskRule: () => this.#diskRule },
        () => entry.run === run,
        (work) => this.hold.whilePaused((one) => one.identity.volumes?.includes(volume.name) === true, work)
      ).then(stop)
  }

  /** Throws if the machine must not start with its volumes. */
  async #openVolumes(spec: SliceEntity): Promise<KeptUsage[]> {
    const volumes: KeptUsage[] = []
    const kept = this.#options.kept ?? ''
    for (const volume of volumesOf(spec)) {
      await takeSharedFolder(kept, volume)
      volumes.push(await measureAtStart(kept, volumeEntry(volume), this.#keptMiB))
    }
    return volumes
  }

  /** Returns whether the changes of a machine can be in its own folder: in the overlay of a disk image, or in a root that cannot be in memory. */
  async #hasRootOnDisk(spec: SliceEntity): Promise<boolean> {
    if (!isNamespace(spec) || spec.image.hash === null) return driverTraits[spec.driver].bootsDiskImages
    return (await findRootKind(this.#options.folder)) !== 'overlay in memory'
  }

  async #waitForMirror(entry: EntityEntry, run: MachineRun): Promise<string[]> {
    if (entry.run !== run || entry.state !== 'booting') throw new Error('it was stopped')
    run.mirrorWait = new MirrorWait(run.spec, run.machine)
    this.#handleState(entry, run, 'booting', mirrorNotice)
    try {
      return await run.mirrorWait.finish()
    } finally {
      delete run.mirrorWait
      this.#handleState(entry, run, 'booting', '')
      this.#watchScript(entry, run)
    }
  }

  #openShared(folder: SharedFolder, contents: string): Promise<OpenFolder> {
    const isUser = ({ spec }: MachineRun): boolean =>
      spec.shared?.some((one) => sharedName(one) === sharedName(folder)) === true
    return this.#options.shared.open(folder, contents, this.#keptMiB, (work) =>
      this.hold.whilePaused(isUser, work)
    )
  }

  /** Returns the kept files of a machine; null: it keeps none. Throws if it must not start with them. */
  async #measureKeptFiles({ name, keptSince }: SliceEntity): Promise<KeptUsage | null> {
    if (keptSince === undefined) return null
    const { kept } = this.#options
    if (kept === null) throw new ViolinError('refused', 'this slice cannot keep files', 'omit `keep:`')
    return measureAtStart(kept, keptName(name, keptSince), this.#keptMiB, overlayWork)
  }

  /** Replaces the reports of an entity's former machine. */
  #renewHealth(entry: EntityEntry): RunHealth {
    const health = new RunHealth(() => {
      if (entry.health === health && entry.desired !== null) this.#options.onChange(this.#status(entry))
    })
    entry.health = health
    return health
  }

  #openOutput(spec: SliceEntity, health: RunHealth): MachineOutput {
    const { logs } = this.#options
    const ring = logs === null ? null : new LogRing(logs, spec.name, () => this.#diskRule)
    return new MachineOutput(spec, ring, (hasLastWords) => health.setDiskFull('output', hasLastWords))
  }

  /** Starts the machine of an entity, and connects it to the forwarder. */
  #launch(
    entry: EntityEntry,
    spec: SliceEntity,
    saved: string | undefined,
    start: (setup: Omit<MachineSetup, 'folder'>) => Machine
  ): MachineRun {
    const options = this.#options
    const ports = new Map<string, number>()
    let run: MachineRun | null = null
    // A driver may report its state before it returns the machine.
    let earlyReport: Parameters<MachineEvents['state']> | null = null
    let up = false
    const { identity, ...files } = filesAtStart(options.moved, spec)
    const { violin, images, acceleration } = options
    const health = this.#renewHealth(entry)
    const output = this.#openOutput(spec, health)
    const checking = this.#checksOf(entry, spec, health)
    const machine = start({
      violin,
      images,
      acceleration,
      saved,
      entity: spec,
      macs: this.#ports.macsOf(spec),
      names: this.#names.rowsFor(spec),
      clockOffsetS: () => health.clockOffsetS,
      checkStart: (check) => checking.checks.checkStart(check),
      ...files,
      ...this.#ports.wiring(entry, ports, () => run?.spec ?? spec),
      sysfs: (namespaceFd) => options.sysfs(entry.name, namespaceFd),
      events: {
        up: () => {
          up = true
          if (run === null) return
          run.isNetworkUp = true
          this.#ports.open(entry, run)
          this.#watchScript(entry, run)
        },
        state: (...report) => {
          if (run === null) earlyReport = report
          else this.#handleState(entry, run, ...report)
        },
        ...this.#reportHandlers(entry, () => run, health, output)
      }
    })
    run = {
      spec,
      machine,
      output,
      ...checking,
      identity,
      copy: files.copy,
      freeze: null,
      ports,
      removedPorts: new Set(),
      startedAt: performance.now(),
      isRestored: saved !== undefined,
      isNetworkUp: up,
      runningSince: null,
      hasFailedScript: false,
      openSessions: 0,
      warnings: [],
      outputWarnings: [],
      killed: null
    }
    entry.run = run
    if (up) this.#ports.open(entry, run)
    const first = earlyReport as Parameters<MachineEvents['state']> | null
    if (first !== null) this.#handleState(entry, run, ...first)
    return run
  }

  /** The checks stop before the entity gets another machine. */
  #checksOf(
    entry: EntityEntry,
    spec: SliceEntity,
    health: RunHealth
  ): Pick<MachineRun, 'checks' | 'program'> {
    const { images, moved } = this.#options
    const program: MachineRun['program'] = () => imageProgram({ entity: spec, images })
    const current = (): MachineRun => entry.run as MachineRun
    const checks = new RunChecks({
      spec,
      health,
      program,
      pollProgram: () => entry.run?.machine.checkProgram?.(),
      run: (argv, signal) => runCheck(entry, this.hold, argv, signal),
      hasMoved: () => hasMovedHere(moved, entry.name),
      onWaiting: (reason) => this.#handleState(entry, current(), 'booting', reason),
      onReady: (warnings) =>
        this.#handleState(
          entry,
          current(),
          'running',
          '',
          warningsFrom([...current().warnings, ...warnings].join('\n'))
        ),
      onProgramFailure: () => this.#handleFailingProgram(entry, current()),
      onMoveFailure: (reason) => this.#handleScriptFailure(entry, current(), reason)
    })
    return { checks, program }
  }

  /** `run` returns null until the driver has returned the machine. */
  #reportHandlers(
    entry: EntityEntry,
    run: () => MachineRun | null,
    health: RunHealth,
    output: MachineOutput
  ): Omit<MachineEvents, 'up' | 'state'> {
    return {
      failed: (failure) => this.#handleDiagnosis(entry, run(), failure),
      scriptFailed: (reason) => this.#handleScriptFailure(entry, run(), reason),
      program: (report) => {
        if (hasEnded(report) && !isDeepEqual(report, health.report)) output.endLines(['program'])
        health.setProgram(report)
        run()?.checks.programChanged()
      },
      output: (source, bytes) => output.write(source, bytes),
      diskFull: (isFull) => health.setDiskFull('space', isFull),
      killed: (programs, limitMiB) => this.#handleKills(entry, run(), { programs, limitMiB })
    }
  }

  /** Changes a running machine. If the change fails, stops the machine, so that it restarts in the desired state. */
  async #changeLive(entry: EntityEntry, run: MachineRun, desired: SliceEntity): Promise<void> {
    for (const { name } of nicChanges(run.spec, desired).removed) {
      const port = run.ports.get(name)
      if (port !== undefined) run.removedPorts.add(port)
    }
    const notice = failedChangeNotice(this.#version)
    run.spec = desired
    try {
      await run.machine.change(desired, this.#ports.macsOf(desired))
      // The machine may have been replaced meanwhile.
      if (entry.run === run && run.isNetworkUp) this.#ports.open(entry, run)
    } catch (error: unknown) {
      if (entry.run !== run) return
      await this.#stopMachine(entry, run)
      // A door restarts for every change.
      if (isMachine(desired))
        entry.failedChange = `${notice}: ${printable(errorData(error).message, maxReasonLength)}`
    }
  }

  #setChanging(entry: EntityEntry, isChanging: boolean): void {
    if (entry.isChanging === isChanging) return
    entry.isChanging = isChanging
    this.#options.onChange(this.#status(entry))
  }

  async #stopMachine(entry: EntityEntry, run: MachineRun): Promise<void> {
    if (!entry.hasFailed) this.#setState(entry, 'stopped', 'stopping')
    this.#refuseSessions(entry)
    this.#options.cancelTaps(entry.name)
    run.checks.stop()
    run.freeze?.cancel()
    run.mirrorWait?.cancel()
    run.copy?.stream.destroy()
    // The shutdown writes the disk.
    if (run.diskFault !== undefined && !entry.hasFailed) await run.diskFault.end()
    if (this.#savesRoots && !entry.isCrashed) await this.formerRoots.stop(run, endsUnasked(entry, run))
    else await run.machine.stop(run.freeze !== null || entry.isCrashed)
    run.output.endLines()
    this.#ports.remove(run)
    entry.run = null
    if (run.runningSince !== null) entry.failedChange = null
    await removeGuestFiles(join(this.#options.folder, entry.name))
    if (entry.state === 'stopped') this.#setState(entry, 'stopped', '')
    this.#reconcilePending(entry)
  }

  /** Names the `run` script as the reason if the machine still boots some time after its network is up. */
  #watchScript(entry: EntityEntry, run: MachineRun): void {
    if (run.spec.run === '') return
    setTimeout(() => {
      if (entry.state !== 'booting' || isWaiting(entry.reason)) return
      this.#handleState(entry, run, 'booting', scriptNotice)
    }, slowScriptMs).unref()
  }

  #handleState(
    entry: EntityEntry,
    run: MachineRun,
    ...[state, reason, warnings = []]: Parameters<MachineEvents['state']>
  ): void {
    if (entry.run !== run) return
    if (entry.hasFailed && !(entry.canEnter && state === 'failed')) return
    if (entry.health !== null)
      entry.health.cannotStart = state === 'booting' && reason.startsWith(programNotice)
    switch (state) {
      case 'failed':
        return this.#handleFailure(entry, run, run.output.explain(reason))
      case 'running':
        run.warnings = warnings.map((text) => redactOutput(text, run.spec.env))
        if (run.runningSince !== null) return this.#options.onChange(this.#status(entry))
        if (!run.checks.booted(run.isRestored || run.machine.hasContinued === true)) return
        run.runningSince = performance.now()
        run.outputWarnings = run.output.warnings(entry.health?.status.program)
        // A program may have failed until `run:` or another machine was ready.
        entry.health?.settle()
        entry.bootMs = Math.round(run.runningSince - run.startedAt)
        this.#setState(entry, 'running', '')
        this.hold.handleRunning(entry, run)
        // The names may have changed during the boot.
        this.#updateNames(entry, run)
        return this.#reconcilePending(entry)
      case 'pending':
      case 'booting':
      case 'stopped':
        if (entry.state !== 'stopped') this.#setState(entry, state, reason)
        if (isWaiting(reason)) this.#reconcilePending(entry)
    }
  }

  #handleDiagnosis(entry: EntityEntry, run: MachineRun | null, failure: Diagnosis): void {
    if (run === null || entry.run !== run || entry.hasFailed) return
    entry.failure = failure
    this.#handleFailure(entry, run, sentenceOf(failure))
  }

  #handleScriptFailure(entry: EntityEntry, run: MachineRun | null, reason: string): void {
    if (run === null || entry.run !== run || entry.hasFailed) return
    run.hasFailedScript = true
    run.checks.stop()
    this.#ports.setLinks(entry)
    this.#handleFailure(entry, run, run.output.explain(reason))
    this.#reconcilePending(entry)
  }

  /** Keeps the machine, with its files and its log. Only a move fails, because the former machine can continue. */
  #handleFailingProgram(entry: EntityEntry, run: MachineRun | null): void {
    if (run === null || entry.run !== run || entry.health?.cannotStart !== false) return
    const { state, exitStatus } = entry.health.report ?? {}
    const how = state === 'exited' ? 'ended' : 'keeps failing, last'
    const reason = run.output.quote(`${programNotice}${how} with status ${exitStatus}`, 'program')
    if (hasMovedHere(this.#options.moved, entry.name)) this.#handleScriptFailure(entry, run, reason)
    else this.#handleState(entry, run, 'booting', reason)
  }

  /** Gives up a machine that stayed up after its script had failed. */
  #refuseSessions(entry: EntityEntry): void {
    if (!entry.canEnter) return
    entry.canEnter = false
    this.#options.onChange(this.#status(entry))
  }

  #handleFailure(
    entry: EntityEntry,
    run: MachineRun,
    reason: string,
    restart: RestartPolicy = entry.desired?.restart ?? 'never'
  ): void {
    if (entry.canEnter) {
      // This start has already counted as a failure.
      this.#refuseSessions(entry)
      return void this.#reconcile(entry)
    }
    entry.hasFailed = true
    // Doors are meant to close without a daemon. The next daemon would not restart one that it finds failed.
    if (run.spec.driver === 'tap' && !this.#isDaemonConnected) {
      this.#setState(entry, 'stopped', '')
      return void this.#reconcile(entry)
    }
    const ranMs = run.runningSince === null ? null : performance.now() - run.runningSince
    const hasOrigin = run.identity.origin !== null
    const { failures, restarts } = afterFailure(entry.failures, { restart, ranMs, hasOrigin })
    entry.failures = failures
    if (entry.retryTimer === null) {
      if (restarts) this.#retryLater(entry)
      else entry.failedVersion = this.#version
    }
    const again = entry.retryTimer === null ? '' : retryNotice
    // Commands wait for the first retry, so no session may delay it.
    const isFirstRetry = restarts && failures === 1
    entry.canEnter = run.hasFailedScript && !isFirstRetry
    this.#setState(entry, 'failed', `${redactOutput(reason, run.spec.env)}${again}`)
    if (run.hasFailedScript && isFirstRetry) entry.nextStart ??= Promise.withResolvers()
    void this.#reconcile(entry)
  }

  #retryLater(entry: EntityEntry): void {
    entry.retryTimer = setTimeout(() => {
      if (entry.canEnter && entry.run?.openSessions !== 0) return this.#retryLater(entry)
      this.#resetRetries(entry, false)
      void this.#reconcile(entry)
    }, restartDelayMs(entry.failures))
  }

  #updateNames(entry: EntityEntry, run: MachineRun): void {
    if (this.hold.isPaused(run) || this.hold.includes(entry) || entry.desired === null) return
    run.machine.updateNames(this.#names.rowsFor(entry.desired)).catch((error: unknown) => {
      this.#options.log.debug('names', { entity: entry.name, error: errorData(error).message })
    })
  }

  /** Leaves out machines that wait for the mirror, and those with a slow script or a check, which may wait for a machine that has not booted yet. */
  #countBooting(): number {
    let count = 0
    for (const entry of this.#entries.values())
      if (entry.state === 'booting' && !isWaiting(entry.reason)) count += bootWeight(entry)
    return count
  }

  /** Starts as many of the entities that wait for other machines as may boot now. */
  #reconcilePending(done: EntityEntry): void {
    let freeBoots = maxBoots - this.#countBooting()
    for (const entry of this.#entries.values()) {
      if (freeBoots <= 0) return
      if (entry === done || entry.state !== 'pending') continue
      void this.#reconcile(entry)
      if ((entry.state as EntityState) === 'booting') freeBoots -= bootWeight(entry)
    }
  }

  #remove(entry: EntityEntry): void {
    if (entry.retryTimer !== null) clearTimeout(entry.retryTimer)
    for (const { timer } of entry.faultEnds.values()) clearTimeout(timer)
    this.#endSessionWait(entry)
    this.#entries.delete(entry.name)
    if (this.#entries.size === 0) this.#onEmpty?.()
  }

  #endSessionWait(entry: EntityEntry): void {
    entry.nextStart?.resolve()
    entry.nextStart = null
  }

  #setState(entry: EntityEntry, state: EntityState, reason: string): void {
    if (entry.state === state && entry.reason === reason) return
    entry.state = state
    entry.reason = reason
    if (state !== 'failed') entry.failure = null
    // The program of a machine that is replaced must not pass for that of the next one.
    if (state !== 'running' && state !== 'failed' && (state !== 'booting' || entry.run === null))
      entry.health = null
    if (state === 'booting') entry.bootMs = null
    if (state === 'running' || state === 'failed') entry.isChanging = false
    if (state === 'running' || state === 'failed' || isWaiting(reason)) this.#endSessionWait(entry)
    this.#options.onChange(this.#status(entry))
  }

  #status(entry: EntityEntry): EntityStatus {
    return statusOf(entry, {
      macOf: this.#options.macOf,
      isUp: (port) => this.#ports.isUp.get(port) === true
    })
  }
}

/** Returns whether a machine ends because it has failed, or because another host has taken it over. */
function endsUnasked({ hasFailed, desired, superseded }: EntityEntry, run: MachineRun): boolean {
  return superseded !== null || (hasFailed && desired !== null && needsSameMachine(run.spec, desired))
}

function isWaiting(reason: string): boolean {
  return waitsForPrograms(reason) || waitKind(reason) === 'mirror'
}

/** A `netns` machine counts half towards `maxBoots`, because its start mostly waits for other processes. */
function bootWeight({ desired }: EntityEntry): number {
  return desired?.driver === 'netns' ? 0.5 : 1
}
