/**
 * Makes the slices of this host match the records. core/run/reconcile.ts decides the steps. This file executes them,
 * one at a time for each VIOLIN, retries failed steps with back-off, and publishes the state.
 */
import { maxFaultMs } from '#core/faults/kinds.ts'
import { activeRules, firstEnd } from '#core/spec/path-rules.ts'
import { setTimeout as sleep } from 'node:timers/promises'
import { doctorRemedy, errorData } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { isMachine } from '#core/spec/drivers.ts'
import {
  type LocalPart,
  type ReconcileStep,
  reconcile,
  type DesiredViolin,
  withoutHosts
} from '#core/run/reconcile.ts'
import type { EntityStatus, SliceStatus } from '#slice/status.ts'
import { isFirstRun } from '#core/run/claims.ts'
import type { Limits, ResourceClaim } from '#core/layout/limits.ts'
import { ReconcileLoop } from '../local/reconcile-loop.ts'
import { isPreviousSlice } from '../peers/older-host.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Claims } from './claims.ts'
import { SliceSpecs } from './slice-specs.ts'
import type { CheckpointStore } from '../files/checkpoints/store.ts'
import type { DiskRules } from '../files/disk-rules.ts'
import type { FormerRoots } from '../files/former-roots.ts'
import type { FrozenMachines } from '../files/frozen-machines.ts'
import type { KeptFiles } from '../files/kept-files.ts'
import type { KeptId } from '../files/kept-store.ts'
import type { MovedFiles } from '../files/moved-files.ts'
import type { PlannedRestarts } from '../files/planned-restarts.ts'
import type { SharedFiles } from '../files/shared-files.ts'
import type { SliceRenewals } from '../files/slice-renewals.ts'
import type { StoredLogs } from '../files/stored-logs.ts'
import type { ReplacedEdits } from '../files/replaced-edits.ts'
import type { Images } from '../images/images.ts'
import type { Doors } from '../doors/doors.ts'
import { Readiness } from './readiness.ts'
import { RunStatePublisher } from './run-state-publisher.ts'
import type { SliceMessage } from '../slices/connection.ts'
import { localJailRemedy } from '#process/confinement/jail-gap.ts'
import type { Slice } from '../slices/slice.ts'
import { notStarted, RunningViolins } from './running-violins.ts'
import { StartFailures } from './start-failures.ts'
import { keptOf } from '#core/files/kept-files.ts'
import { keptName } from '#core/spec/spec.ts'
import { volumeNameOf } from '#core/spec/volumes.ts'
import type { Binds } from '../files/binds.ts'

/** Delay after an entity's report, so that one reconciliation handles the reports of many entities. */
const reportsDelayMs = 20
/** The delay grows with the number of entities, as the work of a reconciliation does. First runs are not urgent. */
const delayPerEntityMs = { firstRun: 20, other: 1 } as const

interface ReconcilerParts extends HostParts<'host' | 'records' | 'slices' | 'eventLog'> {
  readonly claims: Claims
  readonly doors: Doors
  readonly images: Pick<Images, 'setWanted' | 'canUse' | 'topologyFiles' | 'qemuKernel'>
  readonly movedFiles: MovedFiles
  readonly restarts: PlannedRestarts
  readonly renewals: SliceRenewals
  readonly frozenMachines: FrozenMachines
  readonly diskRules: DiskRules
  readonly keptFiles: KeptFiles
  readonly binds: Binds
  readonly sharedFiles: SharedFiles
  readonly checkpoints: CheckpointStore
  readonly logs: StoredLogs
  readonly replacedEdits: ReplacedEdits
  readonly formerRoots: FormerRoots
  readonly relays: () => boolean
}

export class Reconciler {
  readonly #parts: ReconcilerParts
  readonly violins: RunningViolins
  readonly startFailures: StartFailures = new StartFailures()
  /** Configurations that are on their way to a slice. */
  readonly #configuring = new Map<ViolinId, LocalPart>()
  readonly #nextStatuses = new Map<ViolinId, Promise<SliceStatus | null>>()
  readonly #readiness: Readiness
  readonly #publisher: RunStatePublisher
  readonly #loop = new ReconcileLoop<ViolinId>(
    () => this.reconcile(),
    (failure, violin) => this.#parts.eventLog.add('step-failed', this.violins.subject(violin), failure)
  )
  #retryTimer: NodeJS.Timeout | null = null
  #reportsTimer: NodeJS.Timeout | null = null
  #faultTimer: NodeJS.Timeout | null = null
  #reportsDueAt = 0
  readonly #specs: SliceSpecs
  #retryInMs: number | null = null
  /** Whether all running slices were adopted. Reconciling earlier could stop their entities, or start them twice. */
  #started = false
  #leaving = false

  constructor(parts: ReconcilerParts) {
    this.#parts = parts
    const { host, records, claims, doors, eventLog, movedFiles, relays } = parts
    this.#specs = new SliceSpecs(host.identity.id, records, claims, relays, parts.images.topologyFiles)
    this.violins = new RunningViolins(records, claims, doors, eventLog, (violin, entity) =>
      movedFiles.warningOf(violin, entity)
    )
    this.#readiness = new Readiness({ ...parts, violins: this.violins, configuring: this.#configuring })
    this.#publisher = new RunStatePublisher({
      host,
      records,
      claims,
      eventLog,
      running: (violin) => this.violins.get(violin)
    })
    records.onChange(() => this.reconcile())
    this.violins.watch(() => this.#publisher.publishSoon())
    doors.onChange((violin) => this.violins.changed(violin))
  }

  get hasStarted(): boolean {
    return this.#started
  }

  /** Compares records with slices and starts the necessary steps. Cheap when nothing changed. */
  reconcile(): void {
    if (this.#loop.isClosed || !this.#started) return
    // With a wrong clock, valid records can look expired and expired ones valid.
    if (this.#parts.records.clockIsWrong && !this.#leaving) return
    void this.#parts.keptFiles.prune()
    this.#parts.sharedFiles.pruneChanged()
    const desired = [...this.#desired(), ...this.#awaitingRecord()]
    // Doors close at once, even while the slice is busy.
    for (const { violin, part } of desired) this.#closeUnusedDoors(violin, part)
    // Include VIOLINs without a slice: a failed start may have left files to remove.
    const localViolins = new Set([
      ...this.#parts.slices.all().map(({ violin }) => violin),
      ...this.violins.all().keys()
    ])
    const running = new Map(
      Array.from(localViolins, (violin) => [violin, this.#appliedPart(violin)] as const)
        // While the record is missing, a slice that this daemon has not configured keeps running unchanged.
        .filter(([violin, part]) => part !== null || !this.#isRecordAwaited(violin))
    )
    for (const step of reconcile(desired, running)) this.#startStep(step)
  }

  /** Returns the configuration that a slice has; null: it needs a new one. */
  #appliedPart(violin: ViolinId): LocalPart | null {
    return this.#parts.renewals.mustReplace(violin) ? null : (this.violins.get(violin)?.part ?? null)
  }

  /** Returns the names of a VIOLIN's entities that run or will run here. */
  entitiesToRun(violin: ViolinId): string[] {
    return Array.from(this.#parts.claims.entities(violin)).flatMap(([name, { state }]) =>
      state === 'refused' || state === 'failed' ? [] : [name]
    )
  }

  /** Returns why this host has given up on an entity; null: it has not. */
  failureOf(violin: ViolinId, entity: string): string | null {
    const entry = this.#parts.claims.entities(violin).get(entity)
    return entry?.state === 'failed' ? entry.reason : null
  }

  hasTrunk(host: HostId): boolean {
    return this.#parts.claims.hasTrunk(host)
  }

  refusedBy(limits: Limits): ReturnType<Claims['refusedBy']> {
    return this.#parts.claims.refusedBy(limits)
  }

  displacedBy(next: ResourceClaim): ReturnType<Claims['displacedBy']> {
    return this.#parts.claims.displacedBy(next)
  }

  /** Returns whether machines run in a slice of the previous release. */
  needsRenewal(violin: ViolinId): boolean {
    const entities = this.#parts.records.view.violins.get(violin)?.spec?.entities ?? []
    return (
      isPreviousSlice(this.#parts.slices.get(violin)) &&
      entities.some((entity) => isMachine(entity) && this.violins.isRunning(violin, entity.name))
    )
  }

  ownerRefusalOf(violin: ViolinId): string | null {
    const view = this.#parts.records.view.violins.get(violin)
    return view === undefined ? null : this.#parts.claims.ownerRefusalOf(view)
  }

  /** Ends the pause of each slice that does not start, because the operator may have removed the cause. */
  retrySlices(): void {
    for (const violin of this.#loop.failedSubjects) this.#retrySlice(violin)
    this.reconcile()
  }

  #retrySlice(violin: ViolinId): void {
    this.startFailures.withhold(violin)
    this.#loop.succeeded(violin)
  }

  /** Starts an entity that has failed here again, at once. */
  retry(violin: ViolinId, entity: string): void {
    this.#parts.claims.forget(violin, entity)
    this.violins.get(violin)?.entities.delete(entity)
    this.reconcile()
  }

  /** Returns the machines whose kept files are on this host, as NAME/ENTITY. */
  keptHere(): string[] {
    return this.#parts.keptFiles.storedHere()
  }

  /** Returns the shared folders of machines with `keep:` that have written files on this host. */
  sharedHere(): Promise<string[]> {
    return this.#parts.sharedFiles.keptHere()
  }

  /** Returns whether no machine uses these kept files, and none will unless they are provided again. */
  async isUnused({ violin, entity, since }: KeptId): Promise<boolean> {
    const isSettled = (): boolean =>
      this.#started && this.#configuring.get(violin)?.entities.some(usesThem) !== true
    const usesThem = (machine: LocalPart['entities'][number]): boolean =>
      keptOf(machine).some((kept) => kept.key === entity && kept.since === since)
    if (!isSettled()) return false
    if (this.#parts.slices.get(violin) === null) return true
    const { part = null } = this.violins.get(violin) ?? {}
    if (part === null || part.entities.some(usesThem)) return false
    const status = await this.#sharedStatus(violin)
    const isVolume = volumeNameOf(entity) !== null
    const mayUseThem = ({ name, state, run }: EntityStatus): boolean => {
      // A machine that is about to boot has no run yet.
      if (run === undefined) return state === 'booting' && (isVolume || name === entity)
      return isVolume
        ? run.volumes?.includes(keptName(entity, since)) === true
        : name === entity && run.keptSince === since
    }
    return status !== null && !status.entities.some(mayUseThem)
  }

  /** Returns a status that is requested after this call. The calls for many machines share it, because it lists them all. */
  #sharedStatus(violin: ViolinId): Promise<SliceStatus | null> {
    const request = async (): Promise<SliceStatus | null> => {
      await sleep(delayPerEntityMs.other * (this.violins.get(violin)?.entities.size ?? 0))
      this.#nextStatuses.delete(violin)
      return (
        this.#parts.slices
          .get(violin)
          ?.call('status', {})
          .catch(() => null) ?? null
      )
    }
    return this.#nextStatuses.getOrInsertComputed(violin, request)
  }

  /** Publishes the state again if its record expires soon. */
  refresh(): void {
    this.#publisher.publishSoon()
  }

  /** Stops all slices and starts none, because this host leaves. */
  leave(): void {
    this.#leaving = true
    this.#publisher.isPaused = true
    this.reconcile()
  }

  /** Applies the records again after a failed departure. */
  cancelLeave(): void {
    this.#leaving = false
    this.#publisher.isPaused = false
    this.reconcile()
  }

  close(): void {
    void this.#loop.close()
    this.#publisher.close()
    for (const timer of [this.#retryTimer, this.#reportsTimer, this.#faultTimer])
      if (timer !== null) clearTimeout(timer)
  }

  /** Adopts a slice that kept running without a daemon. */
  adopt(violin: ViolinId, status: SliceStatus): void {
    const running = this.violins.getOrAdd(violin)
    const { entities } = status
    // `part` stays null, so that the slice is configured again even for the same version: blocked owners or revocations
    // may have changed which entities it may run.
    for (const entity of entities) running.entities.set(entity.name, entity)
    for (const one of status.switches) running.switches.set(one.lan, one)
    for (const { peer, up } of status.trunks) this.#parts.claims.trunkChanged(violin, peer, up)
    this.#parts.claims.adopt(violin, entities)
    this.#parts.eventLog.add(
      'adopted',
      this.violins.subject(violin),
      'adopted its slice, which kept running without a daemon'
    )
    this.violins.changed(violin)
  }

  /** Assumes that an awaited slice runs what this host last published. So its claims stay, and no host starts a copy. */
  assumePublishedState(violin: ViolinId): void {
    const { host, records, claims } = this.#parts
    const rows = records.view.runs.get(violin)?.get(host.identity.id)?.body.entities ?? []
    const entities = rows.flatMap(({ state, ...row }) =>
      state === 'pending' || state === 'booting' || state === 'running'
        ? { ...row, state, ...notStarted }
        : []
    )
    for (const entity of entities) this.violins.getOrAdd(violin).entities.set(entity.name, entity)
    claims.adopt(violin, entities)
  }

  /** Replaces the assumed state of an awaited slice by its answer. */
  adoptLate(violin: ViolinId, status: SliceStatus): void {
    // The starting daemon has yet to adopt all slices.
    if (!this.#started) return
    this.violins.get(violin)?.entities.clear()
    this.adopt(violin, status)
    this.reconcile()
  }

  /**
   * Starts reconciling once all running slices were adopted. First publishes the current state, because the record from
   * before the restart may be outdated.
   */
  async start(): Promise<void> {
    await this.#parts.logs.prune()
    this.#started = true
    void this.#parts.formerRoots.collectAll()
    await this.#publisher.publishAll()
  }

  /** Handles an event of a slice. */
  handleSliceEvent(violin: ViolinId, event: SliceMessage): void {
    // Its machines keep their claims while the slice is replaced.
    if (this.#parts.renewals.mustReplace(violin)) return
    if (event.kind === 'status') this.#handleStatus(violin, event.status)
    else if (event.kind === 'entity') this.#handleEntity(violin, event.entity)
    else if (event.kind === 'switch') this.violins.updateSwitch(violin, event.status)
    else if (event.kind === 'former-root') this.#parts.formerRoots.saved(violin, event.entity, event.problem)
    else if (event.kind === 'trunk') {
      this.#parts.claims.trunkChanged(violin, event.peer, event.up)
      this.reconcile()
    }
    this.violins.changed(violin)
  }

  #handleStatus(violin: ViolinId, { entities, switches, trunks }: SliceStatus): void {
    const toRun = this.#parts.claims.entities(violin)
    for (const { peer, up } of trunks) this.#parts.claims.trunkChanged(violin, peer, up)
    // Skip entities that this host gave up: the slice is still stopping them.
    for (const entity of entities) if (toRun.has(entity.name)) this.#handleEntity(violin, entity)
    for (const status of switches) this.violins.updateSwitch(violin, status)
  }

  #handleEntity(violin: ViolinId, entity: EntityStatus): void {
    // A machine whose files are sent stays pending, so that it keeps its claim and starts again if the transfer fails.
    const wanted = findByName(this.#parts.records.view.violins.get(violin)?.spec?.entities ?? [], entity.name)
    if (
      wanted !== undefined &&
      this.#parts.keptFiles.isHeld(violin, wanted) &&
      this.#parts.claims.entities(violin).has(entity.name)
    )
      return
    const { changed, supersededBy } = this.violins.updateEntity(violin, entity)
    if (entity.state === 'running') {
      this.startFailures.forget(violin)
      this.#handleRunning(violin, entity)
    }
    if (entity.state === 'stopped' && entity.reason === '')
      void this.#parts.sharedFiles.stopped(violin, (name) => this.#parts.claims.entities(violin).has(name))
    // Fetch the other host's records, because it may have given up that claim meanwhile.
    if (supersededBy !== null)
      void this.#parts.records.sync.runInBackground(supersededBy).then(() => this.reconcile())
    if (!changed && supersededBy === null) return
    const eachMs = delayPerEntityMs[supersededBy === null && isFirstRun(entity) ? 'firstRun' : 'other']
    this.#reconcileWithin(Math.max(reportsDelayMs, eachMs * this.#parts.claims.entities(violin).size))
  }

  #reconcileWithin(ms: number): void {
    const at = performance.now() + ms
    if (this.#reportsTimer !== null && this.#reportsDueAt <= at) return
    if (this.#reportsTimer !== null) clearTimeout(this.#reportsTimer)
    this.#reportsDueAt = at
    this.#reportsTimer = setTimeout(() => {
      this.#reportsTimer = null
      this.reconcile()
    }, ms)
  }

  #handleRunning(id: ViolinId, entity: EntityStatus): void {
    void this.#parts.frozenMachines.watch(id, entity.name)
    const violin = this.#parts.records.view.violins.get(id)
    const machine = this.violins.configured(id, entity.name)
    // Otherwise the status is repeated when the slice is configured.
    if (violin === undefined || machine === undefined || !isMachine(machine)) return
    this.#parts.movedFiles.started(violin, machine, entity)
    this.#parts.replacedEdits.started(violin, machine, entity.run?.id)
  }

  /** Handles the unexpected end of a slice. */
  handleSliceEnd(violin: ViolinId, reason: string): void {
    this.#parts.eventLog.add('slice-ended', this.violins.subject(violin), reason)
    const version = this.violins.get(violin)?.part?.version ?? 0
    const message = `its slice ended again (${reason})`
    this.startFailures.add(violin, { version, message, remedy: doctorRemedy })
    this.violins.delete(violin)
    this.#parts.claims.sliceEnded(violin)
    void this.#parts.formerRoots.collect(violin)
    this.#closeUnusedDoors(violin, null)
    this.violins.changed(violin)
    this.#loop.retryLater(violin)
  }

  #closeUnusedDoors(violin: ViolinId, part: LocalPart | null): void {
    this.#parts.doors.closeExcept(violin, new Set(part?.entities.map(({ name }) => name)))
  }

  #desired(): DesiredViolin[] {
    if (this.#leaving) return this.#readiness.restrict([])
    const { claims, changed, retryInMs } = this.#parts.claims.decide()
    if (changed.length > 0) this.#publisher.publishNow()
    this.#scheduleRetry(retryInMs)
    this.#scheduleFaultEnd()
    const desired = [...this.#parts.records.view.violins.values()].map((violin) => ({
      violin,
      part: this.#specs.of(violin, claims.get(violin.id) ?? new Map<string, number>())
    }))
    for (const { violin, part } of desired) this.violins.removePending(violin.id, part)
    return this.#readiness.restrict(desired)
  }

  #scheduleFaultEnd(): void {
    const { view, now } = this.#parts.records
    const faults = [...view.violins.values()].flatMap(({ spec }) => activeRules(spec?.faults ?? [], now))
    const inMs = firstEnd(faults) - now
    clearTimeout(this.#faultTimer ?? undefined)
    this.#faultTimer =
      inMs === Infinity ? null : setTimeout(() => this.reconcile(), Math.min(inMs + 1, maxFaultMs))
  }

  #isRecordAwaited(violin: ViolinId): boolean {
    return (
      !this.#leaving &&
      !this.#parts.records.view.violins.has(violin) &&
      this.#parts.records.missingRecordGraceMs(violin) > 0
    )
  }

  /** Returns the configurations that stay in force while their record is missing, without revoked hosts. */
  #awaitingRecord(): DesiredViolin[] {
    const awaited = [...this.violins.all()].filter(([violin]) => this.#isRecordAwaited(violin))
    const graceMs = awaited
      .map(([violin]) => this.#parts.records.missingRecordGraceMs(violin))
      .filter(Number.isFinite)
    if (graceMs.length > 0) this.#scheduleRetry(Math.min(...graceMs, this.#retryInMs ?? Infinity))
    return awaited.flatMap(([violin, { part }]) => {
      if (part === null) return []
      const hosts = part.lans.flatMap(({ members }) => members)
      return [
        {
          violin,
          part: withoutHosts(part, this.#parts.records.membership.revokedAmong(hosts)),
          deleted: false
        }
      ]
    })
  }

  #scheduleRetry(inMs: number | null): void {
    this.#retryInMs = inMs
    if (this.#retryTimer !== null) clearTimeout(this.#retryTimer)
    this.#retryTimer = inMs === null ? null : setTimeout(() => this.reconcile(), Math.ceil(inMs) + 1)
  }

  #startStep(step: ReconcileStep): void {
    const { violin } = step
    // A configuration from an assumed state could stop machines that run.
    if (step.kind === 'run' && this.#parts.slices.get(violin)?.isAwaited === true) return
    const failure = this.startFailures.of(violin)
    const version = step.kind === 'run' ? step.part.version : null
    // A command waits for each new version, and its user may have removed the cause.
    if (failure !== null && failure.version !== version) this.#retrySlice(violin)
    if (!this.#loop.isDue(violin)) return
    if (step.kind === 'run') this.#configuring.set(violin, step.part)
    const run = (): Promise<void> => this.#runStep(step).finally(() => this.#configuring.delete(violin))
    this.#loop.run(violin, run).catch((error: unknown) => {
      this.violins.getOrAdd(violin).error = errorData(error).message
      this.violins.changed(violin)
    })
  }

  async #ensureSlice(violin: ViolinId, { threads, name, version }: LocalPart): Promise<Slice> {
    try {
      const slice = await this.#parts.slices.ensure(violin, threads, name)
      this.startFailures.withhold(violin)
      return slice
    } catch (error: unknown) {
      const { message, remedy } = errorData(error)
      this.startFailures.add(violin, { version, message, remedy: localJailRemedy(message) ?? remedy })
      throw error
    }
  }

  /** Stops a slice of the previous release when its machines are copied, or when the first of them starts again. */
  async #endPreviousSlice(violin: ViolinId, next: LocalPart): Promise<void> {
    const { slices, renewals, claims, checkpoints } = this.#parts
    const running = this.violins.getOrAdd(violin)
    // A rollback empties the slice, too, but its hold would end with the slice.
    const wasEmpty =
      running.part?.entities.length === 0 && next.entities.length > 0 && !checkpoints.running.has(violin)
    if (!isPreviousSlice(slices.get(violin)) || !(wasEmpty || renewals.mustReplace(violin))) return
    this.#closeUnusedDoors(violin, null)
    await slices.remove(violin)
    claims.trunksEnded(violin)
    running.entities.clear()
    running.switches.clear()
  }

  /** The trash gets the changed files of its machines, unless the VIOLIN is deleted or this host leaves. */
  async #removeSlice(violin: ViolinId): Promise<void> {
    const { slices, records, formerRoots } = this.#parts
    await slices.remove(violin, !this.#leaving && records.view.violins.get(violin)?.spec != null)
    await formerRoots.collect(violin)
  }

  async #runStep(step: ReconcileStep): Promise<void> {
    const { violin } = step
    if (step.kind === 'stop') {
      this.#closeUnusedDoors(violin, null)
      await this.#removeSlice(violin)
      await this.#parts.doors.waitIdle(violin)
      await this.#parts.movedFiles.prune()
      await this.#parts.checkpoints.prune()
      await this.#parts.sharedFiles.prune(violin)
      await this.#parts.keptFiles.prune(violin)
      await this.#parts.logs.prune([violin])
      this.violins.delete(violin)
      this.startFailures.forget(violin)
      this.#parts.eventLog.add('stopped', this.violins.subject(violin), step.why)
      this.violins.changed(violin)
      if (!this.#parts.records.isHolder(violin, this.#parts.host.identity.id))
        await this.#parts.records.forget(violin)
      return
    }
    const running = this.violins.getOrAdd(violin)
    const { part } = step
    if (part.entities.length + part.lans.length === 0) {
      // Run no slice without entities and vSwitches. Otherwise, a blocked owner could make this host start a process
      // for each VIOLIN.
      await this.#removeSlice(violin)
      await this.#parts.logs.prune([violin])
      running.entities.clear()
      running.switches.clear()
      Object.assign(running, { part, error: '', silence: null })
      this.violins.changed(violin)
      return
    }
    await this.#parts.sharedFiles.retireOutdated(violin, (name) =>
      this.#parts.movedFiles.isArriving(violin, name)
    )
    await this.#parts.sharedFiles.prune(violin)
    await this.#endPreviousSlice(violin, part)
    const slice = await this.#ensureSlice(violin, part)
    this.#publisher.signClaims(violin, part.entities)
    this.#parts.movedFiles.provide(violin, part.entities)
    const record = this.#parts.records.view.violins.get(violin)?.spec ?? null
    this.#parts.images.topologyFiles.provide(slice.contentsFolder, part.entities, record)
    // No mirror can hold a start in a slice of the previous release, so a machine would wait there for ever.
    const { waitsForMirror: _, ...withoutWait } = part
    const served = isPreviousSlice(slice) ? withoutWait : part
    await slice.configure({ ...served, keptMiB: this.#parts.keptFiles.limitMiB })
    this.#parts.diskRules.watch()
    await this.#parts.logs.prune([violin])
    // A machine can begin to wait during its restart, while the slice still reads its contents.
    const claimed = this.#parts.claims.entities(violin)
    const waiting = (record?.entities ?? []).filter(
      ({ name }) => claimed.has(name) && findByName(part.entities, name) === undefined
    )
    this.#parts.images.topologyFiles.withdraw(slice.contentsFolder, [...part.entities, ...waiting])
    // Wait until doors are closed before reporting the version as applied, because peers rely on that.
    await this.#parts.doors.waitIdle(violin)
    running.part = part
    const toRun = this.#parts.claims.entities(violin)
    for (const name of running.entities.keys())
      if (findByName(part.entities, name) === undefined && !toRun.has(name)) running.entities.delete(name)
    for (const name of running.switches.keys())
      if (findByName(part.lans, name) === undefined) running.switches.delete(name)
    // The answer arrives as an event, in order with the slice's other events.
    await slice.call('status', {})
    running.error = ''
    this.violins.changed(violin)
  }
}
