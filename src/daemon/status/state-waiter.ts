/** Waits until hosts have applied a VIOLIN's record, and reports the reasons for a delay. */
import { listFirst, counted } from '#core/base/list-first.ts'
import { expectedEntities } from '#core/layout/doors.ts'
import { differsOnlyInWaiting, startGroups, waitingIn } from '#core/layout/start-order.ts'
import { isPinnedMove } from '#core/files/carried-files.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { lacksOverlays } from '#core/files/copies.ts'
import type { ViolinView } from '#core/records/view.ts'
import { awaitedConditions, commandVerdict, describeProgram } from '#core/status/service-life.ts'
import { isService } from '#core/spec/service-words.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import type { Progress, ViolinState } from '#api/results.ts'
import { namesRunningScript } from '#core/status/reasons.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { scriptRemedy } from '#slice/contract.ts'
import type { Peers } from '../peers/peers.ts'
import type { Records } from '../records/records.ts'
import {
  type EntityState,
  entityState,
  isUp,
  lansWithoutUplink,
  stateOf,
  switchOf,
  type StatusMap
} from './show.ts'
import {
  bootError,
  programError,
  refusalError,
  serviceError,
  sliceFailureOf,
  switchError
} from './start-errors.ts'
import type { Statuses } from './statuses.ts'
import { hostsOf, type Violins } from './violins.ts'

/** Time for the hosts of a running VIOLIN to reach its vSwitches. A relayed trunk needs some seconds. */
const uplinkTimeoutMs = 10_000
/** Time for the connected members of a private network to load its access rules. */
const accessTimeoutMs = 15_000
/** Causes of a delay that a report names. */
const maxNamed = 4

export interface WaitingParts {
  readonly violins: Violins
  readonly records: Records
  readonly peers: Peers
  readonly statuses: Statuses
}

/** The entities for which a start waits. */
export type StartGoal =
  /** The whole VIOLIN with its vSwitches, except the entities on unavailable hosts. */
  | {
      readonly kind: 'all'
      readonly away: ReadonlyMap<string, string>
      /** Gets whether a job or a starting service is within its own time limits. */
      readonly onWork?: (isWorking: boolean) => void
    }
  | { readonly kind: 'named'; readonly names: readonly string[] }

/** What a start has reported so far. */
interface Reported {
  readonly running: Set<string>
  /** Entities that failed once. True: they were started again since. */
  readonly failed: Map<string, boolean>
}

export class StateWaiter {
  readonly #parts: WaitingParts

  constructor(parts: WaitingParts) {
    this.#parts = parts
  }

  /**
   * Reports the progress until the entities of a version run, and ends as soon as one of them cannot. Throws ViolinError
   * `boot-failed`, `refused`, `timeout`.
   */
  async *waitUntilRunning(
    original: ViolinView,
    goal: StartGoal,
    deadline: AbortSignal,
    timeoutMs: number
  ): AsyncGenerator<Progress, void, void> {
    let violin = awaitedPart(original, goal)
    const expected = inStartOrder(violin).map(({ name }) => name)
    const awaited = awaitedConditions(violin.spec?.entities ?? [])
    const reported: Reported = { running: new Set(), failed: new Map() }
    const hosts = hostsOf(goal.kind === 'all' ? original : violin)
    const nameOf = (host: HostId): string => this.#parts.peers.nameOf(host)
    let missing = describeMissing(violin, 'running', new Map(), nameOf)
    for await (const statuses of this.#parts.statuses.follow(hosts, violin.id, deadline)) {
      const now = this.#parts.records.view.violins.get(violin.id) ?? violin
      if (now.hash === violin.hash) violin = { ...violin, runs: now.runs }
      else if (continuesStart(now, original, goal)) violin = awaitedPart(now, goal)
      let running = 0
      let isStarting = false
      let isWorking = false
      for (const name of expected) {
        const entity = findByName(violin.spec?.entities ?? [], name) as SpecEntity
        const current = entityState(violin, entity, statuses)
        const verdict = isUp(current)
          ? commandVerdict(entity, current.program, awaited.get(name) ?? new Set())
          : null
        const isReady = verdict?.kind === 'met'
        isStarting ||= current.state === 'booting' || (verdict !== null && !isReady)
        isWorking ||= verdict?.kind === 'working'
        const error =
          verdict?.kind === 'failed'
            ? serviceError(violin.name, name, verdict.reason)
            : this.#lastingError(violin, entity, current, statuses, reported)
        if (error !== null) {
          yield* notStarted(violin)
          throw error
        }
        if (isReady) running++
        // Hosts answer in any order, which need not be the order of the starts.
        const { waitsFor = [] } = findByName(original.spec?.entities ?? [], name) as SpecEntity
        const isNext = waitsFor.every((one) => reported.running.has(one) || !expected.includes(one))
        yield* reportFailure(name, current, reported)
        if (isNext && isReady) yield* this.#reportStart(entity, current, reported)
      }
      if (goal.kind === 'all') goal.onWork?.(isWorking)
      if (goal.kind === 'named' && reported.running.size === expected.length) return
      const unswitched = running === expected.length ? switchError(violin, statuses, nameOf) : null
      if (unswitched !== null) throw unswitched
      const warnings = isStarting ? null : await this.#waitForUplinks(violin, statuses, deadline)
      if (warnings !== null) return yield* warnings.map((text) => ({ kind: 'warning', text }) as const)
      missing = describeMissing(violin, 'running', statuses, nameOf)
      yield { kind: 'waiting', text: `${running} of ${expected.length} are running; ${missing}` }
      if (now.hash !== violin.hash) throw conflictError(now)
    }
    const late = goal.kind === 'all' ? [violin.name] : expected.filter((name) => !reported.running.has(name))
    throw new ViolinError(
      'timeout',
      `${namesAre(late)} not running after ${formatSeconds(timeoutMs)}${missing && `: ${missing}`}`,
      namesRunningScript(missing)
        ? `${scriptRemedy}; for a slow script: violin wait ${violin.name}`
        : `it continues to start in the background; see \`violin show ${violin.name}\``
    )
  }

  /** Returns why an entity will not run; null: it still can. */
  #lastingError(
    violin: ViolinView,
    entity: SpecEntity,
    current: EntityState,
    statuses: StatusMap,
    { failed }: Reported
  ): ViolinError | null {
    const { peers } = this.#parts
    const { state, reason, host, again } = current
    if (state === 'refused') return refusalError(peers.nameOf(host as HostId), entity, reason, violin)
    if (current.program?.cannotStart === true) return programError(violin.name, entity, reason)
    // The host may be the cause of a first failure. After a second one, the cause is probably the topology.
    if (state === 'failed')
      return again && failed.get(entity.name) !== true
        ? null
        : bootError(violin.name, entity, current, (one) => peers.nameOf(one))
    // `up --update` renews a slice only after this wait.
    if (state === 'pending' && reason.includes(lacksOverlays))
      return new ViolinError(
        'boot-failed',
        `${entity.name} cannot start: ${reason}`,
        'see docs/guides/upgrade.md'
      )
    const target = isPinnedMove(entity) ? statuses.get(entity.hosts[0] as HostId) : null
    const arrival = target?.runs === violin.version ? findByName(target.entities, entity.name) : undefined
    if (arrival?.state === 'failed' && !arrival.again)
      return new ViolinError(
        'boot-failed',
        `${entity.name} did not start on ${peers.nameOf(entity.hosts[0] as HostId)}: ${arrival.reason}`,
        'it stays on its former host with its files; correct the file, and run `violin up` again'
      )
    const failure = state === 'pending' ? sliceFailureOf(violin, entity, statuses) : null
    if (failure === null) return null
    const where = peers.nameOf(failure.host)
    const message = `${violin.name} cannot start on ${where}: ${failure.message}`
    return new ViolinError('boot-failed', message, `on ${where}: ${failure.remedy}`)
  }

  *#reportStart(entity: SpecEntity, current: EntityState, { running }: Reported): Generator<Progress> {
    const { name } = entity
    const { bootMs, host, warnings, program } = current
    if (running.has(name)) return
    running.add(name)
    const time = bootMs === null ? '' : ` (${(bootMs / 1000).toFixed(1)} s)`
    const runs = `runs on ${this.#parts.peers.nameOf(host as HostId)}${time}`
    const { text, isWarning } = (isService(entity) && describeProgram(program)) || {
      text: runs,
      isWarning: false
    }
    yield isWarning
      ? { kind: 'warning', text: `${name} ${text}` }
      : { kind: 'step', text: `${name} ${text}`, running: name }
    for (const warning of warnings) yield { kind: 'warning', text: `${name}: ${warning}` }
  }

  /** Reports on how many hosts the access rules of a version are in force, and names the others. */
  async *waitUntilEnforced(violin: ViolinView, deadline: AbortSignal): AsyncGenerator<Progress, void, void> {
    const { peers, statuses } = this.#parts
    const all = hostsOf(violin)
    const asked = all.filter((host) => peers.isConnected(host))
    let missing = all
    const ended = AbortSignal.any([deadline, answerTimeout(accessTimeoutMs)])
    for await (const current of statuses.follow(asked, violin.id, ended)) {
      missing = all.filter(
        (host) => (current.get(host)?.runs ?? current.get(host)?.holds ?? 0) < violin.version
      )
      if (missing.length === all.length - asked.length) break
    }
    const count = all.length - missing.length
    if (count > 0)
      yield {
        kind: 'step',
        text: `the access rules are in force on ${count} of ${counted(all.length, 'host')}`
      }
    const names = listFirst(
      missing.map((host) => peers.nameOf(host)),
      maxNamed
    )
    if (missing.length > 0)
      yield {
        kind: 'warning',
        text: `${names} did not confirm the access rules; until they arrive, the former ones apply there`
      }
  }

  /** Reports the progress until no reachable host runs any part of a deleted VIOLIN. Throws ViolinError `timeout`. */
  async *waitUntilGone(
    violin: ViolinView,
    deadline: AbortSignal,
    timeoutMs: number
  ): AsyncGenerator<Progress, void, void> {
    const hosts = hostsOf(violin)
    for await (const statuses of this.#parts.statuses.follow(hosts, violin.id, deadline)) {
      // Do not wait for hosts that are disconnected now: they receive the deletion later.
      const runningHosts = hosts.filter(
        (host) => this.#parts.peers.isConnected(host) && statuses.get(host)?.runs !== null
      )
      if (runningHosts.length > 0) {
        const names = runningHosts.map((host) => this.#parts.peers.nameOf(host)).join(', ')
        yield {
          kind: 'waiting',
          text: `stopping ${violin.name} on ${names}`
        }
        continue
      }
      const unreachable = hosts
        .filter((host) => !this.#parts.peers.isConnected(host) && !this.#parts.peers.isFormerMember(host))
        .map((host) => this.#parts.peers.nameOf(host))
      yield {
        kind: 'done',
        text:
          unreachable.length === 0
            ? `${violin.name} is gone`
            : `${violin.name} is gone, except on ${unreachable.join(', ')} (unreachable)`
      }
      return
    }
    throw new ViolinError(
      'timeout',
      `${violin.name} is not gone everywhere after ${formatSeconds(timeoutMs)}`,
      `see \`violin events\` on its hosts, or wait longer: violin wait ${violin.name} --for gone`
    )
  }

  /** Resolves when the VIOLIN is in a state. Throws `unknown-violin`, and `timeout` with the missing parts. */
  async wait(name: string, state: 'running' | 'gone', timeoutMs: number): Promise<{ state: ViolinState }> {
    const deadline = AbortSignal.timeout(timeoutMs)
    const violin = this.#parts.violins.find(name, { alsoEnded: state === 'gone' })
    const hosts = hostsOf(violin)
    const nameOf = (host: HostId): string => this.#parts.peers.nameOf(host)
    let missing = describeMissing(violin, state, new Map(), nameOf)
    for await (const statuses of this.#parts.statuses.follow(hosts, violin.id, deadline)) {
      // Read the record again, because it may have changed.
      const now = this.#parts.records.view.violins.get(violin.id)
      const reached = now === undefined ? 'gone' : stateOf(now, statuses)
      // The VIOLIN is gone only if all hosts have answered: the others may still run it.
      if (reached === 'gone' && state === 'gone' && statuses.size === hosts.length) return { state }
      if (
        state === 'running' &&
        now !== undefined &&
        (await this.#waitForUplinks(now, statuses, deadline)) !== null
      )
        return { state }
      if (now === undefined || (now.spec === null && state === 'running'))
        throw new ViolinError('unknown-violin', `${violin.name} was deleted`, 'see `violin list`')
      missing = describeMissing(now, state, statuses, nameOf)
    }
    throw new ViolinError(
      'timeout',
      `${violin.name} is not ${state} after ${formatSeconds(timeoutMs)}: ${missing}`,
      `see \`violin show ${violin.name}\``
    )
  }

  /**
   * Waits until frames can pass between all hosts. Returns a warning for each host that still has no vSwitch then. Null:
   * the VIOLIN does not run, or no longer does.
   */
  async #waitForUplinks(
    violin: ViolinView,
    known: StatusMap,
    deadline: AbortSignal
  ): Promise<string[] | null> {
    const { statuses, peers } = this.#parts
    if (stateOf(violin, known) !== 'running') return null
    let missing = lansWithoutUplink(violin, known)
    if (missing.size === 0) return []
    const ended = AbortSignal.any([deadline, answerTimeout(uplinkTimeoutMs)])
    for await (const current of statuses.follow([...missing.keys()], violin.id, ended, known)) {
      if (stateOf(violin, current) !== 'running') return null
      missing = lansWithoutUplink(violin, current)
      if (missing.size === 0) break
    }
    return Array.from(missing, ([host, lans]) => {
      const name = peers.nameOf(host)
      return `${name} does not reach the vSwitch of ${[...lans].join(', ')}; check its paths: violin ping ${name}`
    })
  }
}

/**
 * Returns the error for a change that another version has replaced. That version was signed on this host, or on another
 * host with the same owner key.
 */
export function conflictError({ name, version, spec }: ViolinView): ViolinError {
  if (spec === null) return new ViolinError('refused', `${name} was deleted`, 'see `violin list`')
  return new ViolinError(
    'refused',
    `${name} was changed again (version ${version})`,
    `see \`violin show ${name}\`, and repeat the change if it is missing`
  )
}

/** Returns the entities that must run, each after those for which it waits. */
function inStartOrder({ spec }: ViolinView): SpecEntity[] {
  const entities = spec === null ? [] : expectedEntities(spec)
  const names = startGroups(entities.map(({ name, waitsFor = [] }) => ({ name, after: waitsFor }))).flat()
  return names.map((name) => findByName(entities, name) as SpecEntity)
}

/**
 * Returns whether a later version still starts the named entities, or else differs only in the entities that wait because
 * of `after:`. In a shared VIOLIN it is enough that all entities still exist.
 */
function continuesStart(
  { spec: later, sharing }: ViolinView,
  original: ViolinView,
  goal: StartGoal
): boolean {
  const { spec } = original
  if (later === null || spec === null) return false
  if (goal.kind === 'named')
    return goal.names.every((name) => {
      const entity = findByName(later.entities, name)
      return entity !== undefined && entity.stopped !== true
    })
  const { entities: awaited } = awaitedPart(original, goal).spec as Spec
  if (sharing !== null) return awaited.every(({ name }) => findByName(later.entities, name) !== undefined)
  if (!spec.entities.some(isService)) return differsOnlyInWaiting(later, spec)
  // Commands for other services can run at the same time, and repeat jobs.
  const partOf = ({ entities }: Spec): Spec => ({
    ...spec,
    entities: awaited
      .flatMap(({ name }) => findByName(entities, name) ?? [])
      .map(({ starts: _starts, ...rest }) => rest)
  })
  return differsOnlyInWaiting(partOf(later), partOf(spec))
}

function* reportFailure(
  name: string,
  { state, reason }: EntityState,
  { failed }: Reported
): Generator<Progress> {
  if (state === 'failed') {
    if (!failed.has(name)) yield { kind: 'warning', text: `${name} did not start: ${reason}` }
    failed.set(name, false)
  } else if (failed.has(name)) failed.set(name, true)
}

function notStarted({ spec }: ViolinView): Progress[] {
  const names = waitingIn(spec).map(({ name }) => name)
  return names.length === 0
    ? []
    : [{ kind: 'warning', text: `${names.join(', ')}: not started, because of \`after:\`` }]
}

/** Returns the VIOLIN with only the entities and vLANs for which a start waits. */
function awaitedPart(violin: ViolinView, goal: StartGoal): ViolinView {
  if (violin.spec === null) return violin
  if (goal.kind === 'named') {
    const names = new Set(goal.names)
    const named = violin.spec.entities.filter(({ name }) => names.has(name))
    return { ...violin, spec: { ...violin.spec, entities: named, lans: [] } }
  }
  const { away } = goal
  if (away.size === 0) return violin
  const entities = violin.spec.entities.filter(({ name }) => !away.has(name))
  const used = new Set(entities.flatMap(({ nics }) => nics.map(({ lan }) => lan)))
  const lans = violin.spec.lans.filter(({ name }) => used.has(name))
  return { ...violin, spec: { ...violin.spec, entities, lans } }
}

/** Describes briefly why a VIOLIN is not in a state yet. */
function describeMissing(
  violin: ViolinView,
  state: 'running' | 'gone',
  statuses: StatusMap,
  nameOf: (host: HostId) => string
): string {
  const missing =
    state === 'gone' ? deletionBlockers(violin, statuses, nameOf) : startBlockers(violin, statuses)
  return missing.slice(0, maxNamed).join('; ')
}

function startBlockers(violin: ViolinView, statuses: StatusMap): string[] {
  const awaited = awaitedConditions(violin.spec?.entities ?? [])
  const waiting = (violin.spec === null ? [] : expectedEntities(violin.spec)).flatMap((entity) => {
    const { state, reason, isChanging, program } = entityState(violin, entity, statuses)
    if (state === 'running' && isChanging) return [{ name: entity.name, cause: 'changing' }]
    if (state === 'running') {
      const conditions = awaited.get(entity.name) ?? new Set()
      if (commandVerdict(entity, program, conditions).kind === 'met') return []
      const lack = conditions.has('completed') || conditions.has('ended') ? 'not finished' : 'not healthy yet'
      const failure = program?.exitStatus ? `; it last ended with status ${program.exitStatus}` : ''
      return [{ name: entity.name, cause: lack + failure }]
    }
    return [{ name: entity.name, cause: reason === '' ? state : `${state} (${reason})` }]
  })
  const notRunning = Array.from(
    Map.groupBy(waiting, ({ cause }) => cause),
    ([cause, entities]) => `${namesAre(entities.map(({ name }) => name))} ${cause}`
  )
  const unswitched = (violin.spec?.lans ?? []).flatMap((lan) =>
    lan.hosts.length > 0 && switchOf(lan.name, statuses).active === null
      ? [`${lan.name} is not connected`]
      : []
  )
  return [...notRunning, ...unswitched]
}

/** Returns the hosts that delay the deletion. A host whose request failed does not count. */
function deletionBlockers(
  violin: ViolinView,
  statuses: StatusMap,
  nameOf: (host: HostId) => string
): string[] {
  if (violin.spec !== null) return ['it was not deleted']
  return hostsOf(violin).flatMap((host) => {
    const status = statuses.get(host)
    if (status === undefined) return [`${nameOf(host)} has not answered yet`]
    return status === null || status.runs === null ? [] : [`${nameOf(host)} has not stopped it`]
  })
}

/** Returns the start of a sentence, such as `a is` or `a, b are`. */
export function namesAre(names: readonly string[]): string {
  return `${listFirst(names, maxNamed)} ${names.length === 1 ? 'is' : 'are'}`
}

/** Formats a duration in seconds. */
export function formatSeconds(ms: number): string {
  return `${Math.round(ms / 1000)} s`
}
