/**
 * Drains this host, or leaves the mesh. Other hosts take over its entities and vSwitches. Each entity stops here only
 * when its replacement is ready on the other host. A host that leaves stops all remaining entities and notifies other
 * members.
 */
import { ViolinError, errorData } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { listFirst } from '#core/base/list-first.ts'
import { assertNoLoss } from '#core/files/trash.ts'
import { sharedMoveWarnings } from '#core/run/shared-folders.ts'
import { isMachine } from '#core/spec/drivers.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { Progress } from '#api/results.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Handoffs } from '../runtime/handoff.ts'
import { publishHostRecord } from '../peers/host.ts'
import type { Reconciler } from '../runtime/reconciler.ts'
import type { Topologies } from '../violins/topologies.ts'
import { type Move, MoveProgress, moveTimeoutMs, progressCheckMs } from './move-progress.ts'
import { givenUpByDrain } from '../files/given-up-files.ts'
import type { SentFiles } from '../files/sent-files.ts'
import type { Statuses } from '../status/statuses.ts'
import type { Violins } from '../status/violins.ts'
import type { TrashCommands } from '../violins/trash-commands.ts'
import { olderHostProblem } from '../peers/older-host.ts'
import { untilJobsEnd } from './unfinished-jobs.ts'
import type { DryRuns } from '../violins/dry-run/dry-runs.ts'

/** Time limit for slices to stop. If one takes longer, the departure is aborted. */
const stopTimeoutMs = 30_000
const maxNamed = 5
/** Number of members to notify before leaving. They notify the other members. */
const maxNotifiedMembers = 8
const notifyTimeoutMs = 3_000

export interface DepartureParts extends HostParts<'host' | 'records' | 'slices' | 'mesh' | 'eventLog'> {
  readonly reconciler: Reconciler
  readonly violins: Violins
  readonly topologies: Topologies
  readonly trash: Pick<TrashCommands, 'reporting' | 'leave'>
  readonly dryRuns: DryRuns
  readonly handoffs: Handoffs
  readonly statuses: Statuses
  readonly sentFiles: SentFiles
  /** Called when the host has left. Stops everything except the API, and deletes the identity. */
  readonly onLeft: () => Promise<void>
  /** Called last. Stops the daemon. */
  readonly shutdown: () => void
}

export class Departure {
  readonly #parts: DepartureParts
  /** Whether this host drains, as published in its record. */
  draining: boolean
  left = false

  constructor(parts: DepartureParts) {
    this.#parts = parts
    // Draining continues after a restart.
    this.draining = parts.records.view.members.get(parts.host.identity.id)?.body.draining ?? false
  }

  /**
   * Moves this host's entities and vSwitches to other hosts; ends when all that can move have moved. Throws `timeout`, and
   * `trash-full` unless `discard`.
   */
  async *drain(timeoutMs: number, discard: boolean = false): AsyncGenerator<Progress, void, void> {
    const endsAt = performance.now() + timeoutMs
    this.#assertNoOlderSpare()
    yield* this.#untilJobsEnd(timeoutMs)
    yield* this.#warnOfSharedFolders()
    yield* this.#checkTrash(discard)
    this.draining = true
    await this.#publishState()
    yield { kind: 'step', text: `${this.#parts.host.identity.name} accepts no new machines` }
    yield* this.#handOverAll(endsAt - performance.now(), 'all')
    const remaining = this.#runningHere()
    const kept = this.#parts.reconciler
      .keptHere()
      .filter((name) => !remaining.some((one) => one.name === name))
    for (const name of kept)
      yield { kind: 'warning', text: `the files of ${name} stay here until it starts on another host` }
    const rest =
      remaining.length === 0
        ? 'no machine runs here'
        : `${remaining.map(({ name }) => name).join(', ')} cannot move`
    yield { kind: 'done', text: `${this.#parts.host.identity.name} is drained: ${rest}` }
  }

  /** Accepts entities again. */
  async *undrain(): AsyncGenerator<Progress, void, void> {
    this.draining = false
    await this.#publishState()
    this.#parts.reconciler.reconcile()
    yield { kind: 'done', text: `${this.#parts.host.identity.name} accepts machines again` }
  }

  /** Moves entities and vSwitches to the next host in their lists; reports those that cannot move. */
  async *#handOverAll(
    timeoutMs: number,
    timeoutFor: 'progress' | 'all'
  ): AsyncGenerator<Progress, void, void> {
    const failed = new Set<string>()
    for (const { violin, entity, name } of this.#runningHere()) {
      const objection = this.#objectionToMove(violin, entity)
      if (objection === null) continue
      failed.add(name)
      yield { kind: 'warning', text: `${name} cannot move: ${objection}` }
    }
    const movable = (): string[] =>
      this.#runningHere()
        .map(({ name }) => name)
        .filter((name) => !failed.has(name))
    let deadline = performance.now() + timeoutMs
    const { statuses, sentFiles, mesh } = this.#parts
    using progress = new MoveProgress(statuses, sentFiles, ({ violin, entity }) =>
      (this.#entityOf(violin, entity)?.hosts ?? []).filter((host) => mesh.isMember(host))
    )
    for (let waiting = movable(); waiting.length > 0;) {
      const before = waiting
      const waitMs = Math.max(0, Math.min(progressCheckMs, deadline - performance.now()))
      progress.poll(this.#runningHere())
      await this.#until(() => movable().length < before.length, waitMs)
      const news = progress.takeNews()
      if (news.length > 0) yield { kind: 'waiting', text: listFirst(news, maxNamed) }
      waiting = movable()
      const remaining = new Set(waiting)
      const moved = before.filter((name) => !remaining.has(name))
      if (timeoutFor === 'progress' && moved.length + news.length > 0)
        deadline = performance.now() + timeoutMs
      for (const name of moved) yield { kind: 'step', text: `moved ${name}` }
      if (moved.length === 0 && performance.now() >= deadline)
        throw timeoutError(`${listFirst(waiting, maxNamed)} did not move`)
    }
    yield* this.#handOverSwitches()
  }

  /** Must run before other hosts learn of the drain, because they take machines over at once. */
  async *#untilJobsEnd(timeoutMs: number): AsyncGenerator<Progress, void, void> {
    const { records, reconciler, statuses, host } = this.#parts
    const deadline = AbortSignal.timeout(timeoutMs)
    for (const violin of [...records.view.violins.values()]) {
      const machines = reconciler
        .entitiesToRun(violin.id)
        .filter((name) => this.#objectionToMove(violin.id, name) === null)
      const movers = { violin, machines, from: host.identity.id }
      yield* untilJobsEnd(statuses, movers, 'no machine has moved', deadline)
    }
  }

  /** Must also run before other hosts learn of the drain. */
  *#warnOfSharedFolders(): Generator<Progress, void, void> {
    const { reconciler, host } = this.#parts
    for (const { violin, entity, name } of this.#runningHere()) {
      const machine = reconciler.violins.configured(violin, entity)
      if (machine === undefined || this.#objectionToMove(violin, entity) !== null) continue
      for (const text of sharedMoveWarnings(machine, name, host.identity.name))
        yield { kind: 'warning', text }
    }
  }

  async *#checkTrash(discard: boolean): AsyncGenerator<Progress, void, void> {
    const { records, reconciler, dryRuns, host } = this.#parts
    const warnings: string[] = []
    const losses: string[] = []
    for (const violin of records.view.violins.values()) {
      const { moving = [], staying = [] } = Object.groupBy(reconciler.entitiesToRun(violin.id), (name) =>
        this.#objectionToMove(violin.id, name) === null ? 'moving' : 'staying'
      )
      if (moving.length === 0) continue
      const { deleted, lost } = await dryRuns.ofRemoval(violin, (spec) =>
        givenUpByDrain(spec, host.identity.id, moving, staying)
      )
      warnings.push(...deleted)
      losses.push(...lost)
    }
    if (!discard) assertNoLoss(losses, 'drain')
    for (const text of warnings) yield { kind: 'warning', text }
  }

  #entityOf(violin: ViolinId, name: string): SpecEntity | undefined {
    return findByName(this.#parts.records.view.violins.get(violin)?.spec?.entities ?? [], name)
  }

  /** Returns the entities that run or will run here. */
  #runningHere(): Move[] {
    return [...this.#parts.records.view.violins.values()].flatMap(({ id, name }) =>
      this.#parts.reconciler
        .entitiesToRun(id)
        .map((entity) => ({ violin: id, entity, name: `${name}/${entity}` }))
    )
  }

  /** An older host takes over the machines of a host that drains, although it cannot fetch their files. */
  #assertNoOlderSpare(): void {
    const { records, mesh } = this.#parts
    for (const { violin, entity, name } of this.#runningHere()) {
      const spare = this.#entityOf(violin, entity)?.hosts.find(
        (host) => records.isOlderHost(host) && mesh.isMember(host)
      )
      const problem = spare && olderHostProblem(records, spare)
      if (problem)
        throw new ViolinError(
          'refused',
          `${problem.detail}, and could take over ${name} without its files`,
          problem.remedy
        )
    }
  }

  /** Returns why no other host can take over an entity; null: another host can. */
  #objectionToMove(violin: ViolinId, name: string): string | null {
    const { view } = this.#parts.records
    const entity = this.#entityOf(violin, name)
    if (entity?.device !== undefined) return 'a device chooses its portal itself'
    const others = (entity?.hosts ?? []).filter((host) => host !== this.#parts.host.identity.id)
    if (entity?.pinned === true && !others.includes(entity.hosts[0] as HostId))
      return 'the topology file pins it to this host'
    if (others.length === 0) return 'no other host may run it'
    const isThere = (host: HostId): boolean =>
      this.#parts.mesh.members().includes(host) && view.members.get(host)?.body.draining === false
    return others.some(isThere) ? null : 'no other host that may run it is reachable'
  }

  /** Leaves the mesh; `stop` also stops entities that cannot move. Throws `entities-running` otherwise. */
  async *leave(stop: boolean, usesTrash: boolean = true): AsyncGenerator<Progress, void, void> {
    if (!stop) this.#assertNoOlderSpare()
    const owned = this.#parts.violins.listWithOneOwnerKey()
    const shared = owned.filter(({ others }) => others.length > 0)
    const endingNames = owned.filter(({ others }) => others.length === 0).map(({ name }) => name)
    if (endingNames.length > 0 && !stop) {
      throw new ViolinError(
        'entities-running',
        `only this host has the owner key of ${endingNames.join(', ')}, which nobody could change or delete afterwards`,
        'delete them first, or let `violin leave --yes` delete them'
      )
    }
    for (const { name, others } of shared)
      yield { kind: 'step', text: this.#describeRemainingOwners(name, others) }
    for (const name of endingNames) {
      yield { kind: 'warning', text: `deleting ${name}, because its owner leaves` }
      yield* this.#parts.trash.reporting(
        name,
        this.#parts.topologies.delete(name, stopTimeoutMs, true),
        usesTrash
      )
    }
    yield* this.#giveUpSharedFolders(stop)
    yield* this.#awaitJobsBeforeLeaving(stop)
    yield* this.#warnOfSharedFolders()
    const { draining } = this
    this.draining = true
    let isOver = false
    let trashed: readonly Progress[]
    try {
      await this.#publishState()
      yield* this.#moveAway(stop)
      this.#parts.reconciler.leave()
      await this.#waitStopped()
      trashed = await this.#parts.trash.leave(usesTrash)
      isOver = true
    } finally {
      // Leaving failed, or the command was interrupted.
      if (!isOver) {
        this.draining = draining
        this.#parts.reconciler.cancelLeave()
        await this.#publishState()
      }
    }
    yield { kind: 'step', text: 'no machine runs here any more' }
    this.left = true
    await this.#publishState()
    const signal = answerTimeout(notifyTimeoutMs)
    const remainingOwners = new Set(shared.flatMap(({ others }) => others))
    const members = this.#parts.mesh
      .members()
      .toSorted((a, b) => Number(remainingOwners.has(b)) - Number(remainingOwners.has(a)))
    await Promise.allSettled(
      members.slice(0, maxNotifiedMembers).map((peer) => this.#parts.records.sync.run(peer, [], signal))
    )
    this.#parts.eventLog.add('left', null, 'this host left the mesh')
    await this.#parts.onLeft()
    yield* trashed
    yield { kind: 'done', text: `${this.#parts.host.identity.name} has left the mesh` }
    this.#parts.shutdown()
  }

  /** Describes a VIOLIN that continues without this host. */
  #describeRemainingOwners(name: string, others: readonly HostId[]): string {
    const { members } = this.#parts.records.view
    const names = others.map((host) => {
      const called = members.get(host)?.body.name ?? host
      return this.#parts.mesh.members().includes(host) ? called : `${called} (unreachable)`
    })
    return `${name} stays: it also belongs to ${names.join(', ')}`
  }

  /** Checkpoints do not move with their machines. */
  *#giveUpCheckpoints(stop: boolean): Generator<Progress, void, void> {
    const { records, host } = this.#parts
    const names = [...records.view.violins.values()].flatMap(({ name: violin, spec }) =>
      (spec?.checkpoints ?? []).flatMap(({ name, parts }) =>
        parts.some((part) => part.host === host.identity.id) ? [`${name} of ${violin}`] : []
      )
    )
    if (names.length === 0) return
    const which = `the checkpoint${names.length === 1 ? '' : 's'} ${names.join(', ')}`
    if (!stop)
      throw new ViolinError(
        'entities-running',
        `only this host has its part of ${which}`,
        'ask the owner to delete that first, or use `violin leave --yes`'
      )
    yield { kind: 'warning', text: `giving up this host's part of ${which}` }
  }

  /** Waits for the jobs of this host. With `stop`, their time-out is only a warning. */
  async *#awaitJobsBeforeLeaving(stop: boolean): AsyncGenerator<Progress, void, void> {
    try {
      yield* this.#untilJobsEnd(moveTimeoutMs)
    } catch (error: unknown) {
      if (!stop) throw error
      yield { kind: 'warning', text: 'unfinished jobs start from their beginning on other hosts' }
    }
  }

  /** Shared folders do not move with their machines. */
  async *#giveUpSharedFolders(stop: boolean): AsyncGenerator<Progress, void, void> {
    const folders = listFirst(await this.#parts.reconciler.sharedHere(), maxNamed)
    if (folders === '') return
    if (!stop)
      throw new ViolinError(
        'entities-running',
        `only this host has the files written to ${folders}`,
        'fetch them with `violin cp`, and then delete them with `violin leave --yes`'
      )
    yield { kind: 'warning', text: `giving up the files written to ${folders}` }
  }

  async *#moveAway(stop: boolean): AsyncGenerator<Progress, void, void> {
    yield* this.#giveUpCheckpoints(stop)
    try {
      yield* this.#handOverAll(moveTimeoutMs, 'progress')
    } catch (error: unknown) {
      if (!stop) throw error
      yield { kind: 'warning', text: `${errorData(error).message}: stopped` }
    }
    const remaining = this.#runningHere().map(({ name }) => name)
    if (remaining.length > 0 && !stop)
      throw new ViolinError(
        'entities-running',
        `this host still runs ${listFirst(remaining, maxNamed)}, which cannot move`,
        'delete them first, or stop them with `violin leave --yes`'
      )
    const unkept = this.#runningHere().flatMap(({ violin, entity, name }) => {
      const machine = this.#entityOf(violin, entity)
      return machine !== undefined && isMachine(machine) && machine.keptSince === undefined ? name : []
    })
    const owners = [...unkept, ...this.#parts.reconciler.keptHere()].join(', ')
    if (owners === '') return
    if (!stop)
      throw new ViolinError(
        'entities-running',
        `only this host has the files of ${owners}`,
        'start them on another host first, or delete the files with `violin leave --yes`'
      )
    yield { kind: 'warning', text: `giving up the files of ${owners}` }
  }

  async *#handOverSwitches(): AsyncGenerator<Progress, void, void> {
    const self = this.#parts.host.identity.id
    for (const [violin, running] of this.#parts.reconciler.violins.all()) {
      for (const { lan, active, standby } of running.switches.values()) {
        if (active !== self || standby === null) continue
        yield await this.#handOver(violin, lan)
      }
    }
  }

  async #handOver(violin: ViolinId, lan: string): Promise<Progress> {
    const name = this.#parts.records.view.violins.get(violin)?.name ?? violin
    try {
      const { active } = await this.#parts.handoffs.handoffHere(violin, lan, null)
      const to = this.#parts.records.view.members.get(active)?.body.name ?? active
      return { kind: 'step', text: `${to} is now the vSwitch of ${name}/${lan}` }
    } catch (error: unknown) {
      return {
        kind: 'warning',
        text: `${name}/${lan} was not handed over: ${errorData(error).message}; its other hosts elect a new vSwitch`
      }
    }
  }

  async #publishState(): Promise<void> {
    const { draining, left } = this
    await publishHostRecord(this.#parts.host, this.#parts.records, {
      addresses: this.#parts.mesh.addresses(),
      draining,
      left
    })
  }

  async #waitStopped(): Promise<void> {
    const allStopped = (): boolean => this.#parts.slices.all().length === 0
    if (!(await this.#until(allStopped, stopTimeoutMs))) throw timeoutError('some machines did not stop')
  }

  /** Returns whether a condition becomes true in time. Checks it after every change of the running entities or of a record. */
  async #until(condition: () => boolean, timeoutMs: number): Promise<boolean> {
    if (condition()) return true
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const check = (): void => {
      if (condition()) resolve(true)
    }
    const timer = setTimeout(() => resolve(false), timeoutMs)
    const unwatches = [this.#parts.reconciler.violins.watch(check), this.#parts.records.onChange(check)]
    const isTrue = await promise
    clearTimeout(timer)
    for (const unwatch of unwatches) unwatch()
    return isTrue
  }
}

function timeoutError(message: string): ViolinError {
  return new ViolinError('timeout', message, 'see `violin events`, and try again')
}
