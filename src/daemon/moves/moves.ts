/** Moves an entity, or the vSwitch of a vLAN, to another host. */
import { withDiagnoses } from '#api/diagnoses.ts'
import { entityOf, movingWith, withMove, withoutSpares } from '#core/layout/edits.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { canBeWire } from '#core/wires/wired-lans.ts'
import { trustedCandidates } from '#core/access/policy.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { nearestNames } from '#core/base/suggest.ts'
import type { HostId } from '#core/base/ids.ts'
import { findHost } from '#core/layout/placement/find-host.ts'
import {
  assertCanHandOver,
  hostUnsuitableReason,
  type PlacementHost
} from '#core/layout/placement/placement.ts'
import { expectedRunner, hostWithFiles } from '#core/run/claims.ts'
import { hasOverlay, lacksOverlays } from '#core/files/copies.ts'
import { expectedKeeper } from '#core/files/kept-files.ts'
import { assertNoLoss } from '#core/files/trash.ts'
import { waitsForItsFolders } from '#core/files/mirrored-folders.ts'
import { vswitchOrder } from '#core/records/vswitch-order.ts'
import { lanMembers, namedHosts, switchCandidates } from '#core/run/reconcile.ts'
import { sharedMoveWarnings } from '#core/run/shared-folders.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import type { Service } from '#api/contract.ts'
import type { Progress } from '#api/results.ts'
import { waitKind } from '#core/status/reasons.ts'
import { givenUpBy } from '../files/given-up-files.ts'
import type { Images } from '../images/images.ts'
import type { DryRuns } from '../violins/dry-run/dry-runs.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import { withFilesOf } from '../violins/entity-changes.ts'
import { hostsToRenew } from '../violins/renew-slices.ts'
import type { HandoffResult, Handoffs } from '../runtime/handoff.ts'
import type { Loads } from '../peers/loads.ts'
import { assertUpgraded } from '../peers/older-host.ts'
import { findMember, type Peers } from '../peers/peers.ts'
import type { Records } from '../records/records.ts'
import { type StatusMap, switchOf } from '../status/show.ts'
import type { Statuses } from '../status/statuses.ts'
import type { Violins } from '../status/violins.ts'
import { conflictError, formatSeconds } from '../status/state-waiter.ts'
import { untilJobsEnd } from './unfinished-jobs.ts'

export interface MovesParts {
  readonly records: Records
  readonly peers: Peers
  readonly violins: Violins
  readonly changes: ViolinEditor
  readonly statuses: Statuses
  readonly loads: Loads
  readonly dryRuns: DryRuns
  readonly images: Pick<Images, 'needsOf' | 'topologyFiles'>
  readonly handoffs: Handoffs
  readonly isLost: (host: HostId) => boolean
}

type MoveRequest = Parameters<Service['move']>[0]

interface SignedMove {
  readonly target: { readonly id: HostId }
  readonly formerHosts: readonly HostId[]
  readonly startedAt: number
  readonly deadline: AbortSignal
}

export class Moves {
  readonly #parts: MovesParts

  constructor(parts: MovesParts) {
    this.#parts = parts
  }

  /** Moves an entity; reports the progress until it runs on the new host and on no other. Throws ViolinError. */
  async *moveEntity(request: MoveRequest): AsyncGenerator<Progress, void, void> {
    const { violin: name, entity: entityName, to, timeoutMs } = request
    const { records, peers, violins, changes } = this.#parts
    const startedAt = performance.now()
    const deadline = AbortSignal.timeout(timeoutMs)
    yield* this.#untilJobsEnd(violins.findOwned(name), entityName, deadline)
    const before = violins.findOwned(name)
    const { target, members } = await this.#findTarget(to, before)
    if (await this.#hasOverlayFiles(before, entityName)) assertUpgraded(records, target.id, lacksOverlays)
    const { deleted, lost: losses, displaced } = await this.#tryMove(before, entityName, target)
    if (request.discard !== true) assertNoLoss(losses, 'migrate')
    for (const text of deleted) yield { kind: 'warning', text }
    const keeper = this.#otherHostWithFolders(before, entityName, target.id)
    const lost = keeper !== null && this.#parts.isLost(keeper) ? keeper : null
    const opened = request.filesOf && (await this.#parts.images.topologyFiles.open(request.filesOf))
    let formerHosts: readonly HostId[] = []
    const violin = await changes.change(name, async (spec, { runs }) => {
      const entity = entityOf(spec, entityName)
      for (const machine of movingWith(spec, entityName)) await this.#assertMovable(machine, target)
      const source = hostWithFiles(runs, entity)
      const holder = members.find(({ id }) => id === source && peers.stateOf(id) !== 'dead')
      assertCanHandOver(entityName, holder)
      formerHosts = entity.hosts
      // A host that is no longer listed moves the folders to its trash when it returns.
      const isLostSource = ({ name }: SpecEntity, host: HostId): boolean =>
        name === entityName && host === lost
      const moved = withoutSpares(withMove(spec, entityName, target.id, source), isLostSource)
      return opened !== undefined && lost !== null ? withFilesOf(moved, [entityName], opened) : moved
    })
    if (lost !== null) yield { kind: 'warning', text: mirrorStartWarning(entityName, peers.nameOf(lost)) }
    for (const text of displaced) yield { kind: 'warning', text }
    yield* this.#warnOfSharedFolders(before, entityName, target.id)
    yield { kind: 'step', text: `version ${violin.version} is stored` }
    yield* changes.distribute(violin)
    yield* this.#followMove(violin, request, { target, formerHosts, startedAt, deadline })
  }

  #untilJobsEnd(violin: ViolinView, moved: string, deadline: AbortSignal): ReturnType<typeof untilJobsEnd> {
    const machines = movingWith(violin.spec as Spec, moved).map(({ name }) => name)
    return untilJobsEnd(this.#parts.statuses, { violin, machines }, `${moved} has not moved`, deadline)
  }

  /** Reports the progress of a move that is signed. Throws ViolinError. */
  async *#followMove(
    violin: ViolinView,
    { entity: entityName, timeoutMs }: MoveRequest,
    { target, formerHosts, startedAt, deadline }: SignedMove
  ): AsyncGenerator<Progress, void, void> {
    const { peers, statuses } = this.#parts
    const others = movingWith(violin.spec as Spec, entityName)
      .slice(1)
      .flatMap((one) => (one.stopped === true ? [] : one.name))
    if (others.length > 0) yield { kind: 'step', text: `volumes take ${others.join(', ')} along` }
    const where = peers.nameOf(target.id)
    const moved = entityOf(violin.spec as Spec, entityName)
    if (moved.stopped === true) return yield* this.#reportStopped(violin.name, moved, target.id)
    const possibleHosts = [...new Set([...moved.hosts, ...formerHosts])].filter((host) => host !== target.id)
    const hosts = [...new Set([target.id, ...possibleHosts, ...namedHosts(violin.spec as Spec)])]
    let latest: StatusMap = new Map()
    let reported = ''
    for await (latest of statuses.follow(hosts, violin.id, deadline)) {
      this.#assertStillWanted(violin, entityName, target.id)
      const targetStatus = latest.get(target.id)?.entities.find((one) => one.name === entityName)
      if (targetStatus?.state === 'failed' && !targetStatus.again)
        throw new ViolinError(
          'boot-failed',
          `${entityName} did not start on ${where}: ${targetStatus.reason}`,
          `it stays on its former host: violin show ${violin.name}`
        )
      const reason = targetStatus?.reason ?? ''
      if (waitKind(reason) === 'fetch-failed' && reason !== reported) {
        reported = reason
        yield { kind: 'warning', text: `${entityName}: ${where} ${reason}; it is retried` }
      }
      const hasArrived = (one: string): boolean => runningHosts(one, latest).join() === target.id
      if (latest.size < hosts.length || ![entityName, ...others].every(hasArrived)) continue
      for (const warning of targetStatus?.warnings ?? [])
        yield { kind: 'warning', text: `${entityName}: ${warning}` }
      yield* this.#removeOlderSpares(violin, moved)
      const otherHosts = this.#describeOthers(possibleHosts, latest)
      yield {
        kind: 'done',
        text: `${entityName} runs on ${where} (${elapsedSeconds(startedAt)}), ${otherHosts}`
      }
      return
    }
    throw new ViolinError(
      'timeout',
      this.#describeDelay(entityName, target.id, hosts, latest, timeoutMs),
      `the move continues in the background; see \`violin show ${violin.name}\``
    )
  }

  /** Returns whether a machine has files that the previous release cannot restore. */
  async #hasOverlayFiles(violin: ViolinView, name: string): Promise<boolean> {
    const entity = entityOf(violin.spec as Spec, name)
    const source = hostWithFiles(violin.runs, entity) as HostId
    if (!hasOverlay(entity) || (entity.stopped === true && entity.keptSince === undefined)) return false
    if (!this.#parts.records.hasCapability(source, 'thisRelease')) return false
    return !(await hostsToRenew(this.#parts, violin)).includes(source)
  }

  /** Ends the failover of a moved machine to hosts that get no more copies of it. Until now, the move needed its former host. */
  async *#removeOlderSpares(violin: ViolinView, moved: SpecEntity): AsyncGenerator<Progress, void, void> {
    const { records, changes } = this.#parts
    const older = moved.hosts.filter((host) => !records.hasCapability(host, 'thisRelease'))
    const [target] = moved.hosts as [HostId]
    if (moved.snapshotSeconds === undefined || !hasOverlay(moved) || older.length === 0) return
    if (older.includes(target) || (await hostsToRenew(this.#parts, violin)).includes(target)) return
    const isOlder = ({ name, hosts }: SpecEntity, host: HostId): boolean =>
      name === moved.name && hosts[0] === target && older.includes(host)
    yield* changes.distribute(await changes.change(violin.id, (spec) => withoutSpares(spec, isOlder)), violin)
  }

  /** Returns the host that has the writable bound folders of a machine; null: it has none, or the target has them. */
  #otherHostWithFolders(violin: ViolinView, name: string, target: HostId): HostId | null {
    const entity = entityOf(this.#parts.images.topologyFiles.specOf(violin) as Spec, name)
    const source = waitsForItsFolders(entity) ? hostWithFiles(violin.runs, entity) : null
    return source === target ? null : source
  }

  *#reportStopped(
    violin: string,
    { name, keptOn }: SpecEntity,
    target: HostId
  ): Generator<Progress, void, void> {
    const { peers } = this.#parts
    if (keptOn !== undefined && keptOn !== target)
      yield { kind: 'warning', text: `the files of ${name} stay on ${peers.nameOf(keptOn)} until it starts` }
    yield {
      kind: 'done',
      text: `${name} is stopped; it will start on ${peers.nameOf(target)} (violin start ${violin}/${name})`
    }
  }

  async #tryMove(violin: ViolinView, name: string, target: PlacementHost): ReturnType<DryRuns['ofStart']> {
    const entity = entityOf(violin.spec as Spec, name)
    const source = hostWithFiles(violin.runs, entity)
    const warnings = await this.#parts.dryRuns.ofStart(violin, entity.stopped === true ? [] : [name], {
      to: target.id,
      findGivenUp: (spec) => givenUpBy(spec, withMove(spec, name, target.id, source), violin.runs)
    })
    // A refused move deletes nothing.
    if (warnings.deleted.length > 0) await this.#assertMovable(entity, target)
    return warnings
  }

  *#warnOfSharedFolders(violin: ViolinView, name: string, target: HostId): Generator<Progress, void, void> {
    const { images, peers } = this.#parts
    const entity = entityOf(images.topologyFiles.specOf(violin) as Spec, name)
    const from = expectedKeeper(entity, violin.runs) ?? expectedRunner(violin.runs, entity)
    if (from === null || from === target) return
    for (const text of sharedMoveWarnings(entity, name, peers.nameOf(from))) yield { kind: 'warning', text }
  }

  #describeOthers(possibleHosts: readonly HostId[], latest: StatusMap): string {
    const unreachable = this.#namesOf(
      possibleHosts.filter((host) => latest.get(host) === null && !this.#parts.peers.isFormerMember(host))
    )
    return unreachable === ''
      ? 'and on no other host'
      : `and on no other host that answers (no answer from ${unreachable}, which may run it)`
  }

  #describeDelay(
    entityName: string,
    target: HostId,
    hosts: readonly HostId[],
    latest: StatusMap,
    timeoutMs: number
  ): string {
    const where = this.#parts.peers.nameOf(target)
    const runners = runningHosts(entityName, latest)
    const copies = this.#namesOf(runners.filter((host) => host !== target))
    const unanswered = this.#namesOf(hosts.filter((host) => !latest.has(host)))
    const after = `after ${formatSeconds(timeoutMs)}`
    const reason = latest.get(target)?.entities.find((one) => one.name === entityName)?.reason ?? ''
    return runners.includes(target)
      ? `${entityName} runs on ${where}, and ${after} ${copies === '' ? `${unanswered} did not answer` : `still on ${copies}`}`
      : latest.get(target)
        ? `${entityName} is not running on ${where} ${after}${reason === '' ? '' : `: ${reason}`}`
        : `${where} does not answer ${after}; whether ${entityName} runs there is unknown`
  }

  /** Throws ViolinError `refused` if the target is no member any more, or a later version moves, stops or removes the entity. */
  #assertStillWanted(violin: ViolinView, entityName: string, target: HostId): void {
    const { changes, peers } = this.#parts
    changes.assertCurrent(violin)
    if (peers.isFormerMember(target))
      throw new ViolinError(
        'refused',
        `${peers.nameOf(target)} is no longer a member of the mesh`,
        `see where ${entityName} runs: violin show ${violin.name}`
      )
    const now = this.#parts.records.view.violins.get(violin.id)
    const entity = now?.spec?.entities.find((one) => one.name === entityName)
    if (now !== undefined && (entity?.hosts[0] !== target || entity.stopped === true))
      throw conflictError(now)
  }

  #namesOf(hosts: readonly HostId[]): string {
    return hosts.map((host) => this.#parts.peers.nameOf(host)).join(', ')
  }

  async #findTarget(
    nameOrId: string,
    violin: ViolinView | null = null
  ): Promise<{ target: PlacementHost; members: readonly PlacementHost[] }> {
    const { peers, loads } = this.#parts
    await peers.connectNamed([nameOrId])
    const members = loads.forViolin(violin, await loads.placementHosts())
    return { target: findHost(nameOrId, members), members }
  }

  async #assertMovable(entity: SpecEntity, target: PlacementHost): Promise<void> {
    const { name, pinned, hosts, image } = entity
    if (entity.device !== undefined)
      throw new ViolinError(
        'refused',
        `${name} is a device, which chooses its portal`,
        'give it another: violin network device set --help'
      )
    if (entity.binds !== undefined)
      throw new ViolinError(
        'no-placement',
        `${name} cannot move, because it mounts ${entity.binds[0]?.folder}`,
        // A service of Compose keeps its root, and can get another `on:` in its file. A node of a lab has neither.
        entity.keptSince === undefined
          ? 'run `violin down`, then `violin up` without --local, which mirrors the folders'
          : 'name the new host with `on:` (in a Compose file, under `x-violin:`), and run `violin up`'
      )
    const needs = (await this.#parts.images.needsOf([[name, image.hash]])).get(name)
    const objection = pinned ? null : hostUnsuitableReason({ ...entity, needs, on: target.id }, target)
    if (!pinned && objection === null) return
    const why = pinned
      ? `: the topology file pins it to ${this.#parts.peers.nameOf(hosts[0] as HostId)}`
      : `, which ${objection}`
    throw new ViolinError(
      'no-placement',
      `${name} cannot move to ${target.name}${why}`,
      pinned
        ? 'change `on:` in the file and run `violin up FILE`'
        : (target.upgradeRemedy ?? 'choose another host')
    )
  }

  /** Moves the vSwitch of a vLAN for its owner, and keeps it there while that host lives. Throws ViolinError. */
  async placeVswitch(
    name: string,
    lan: string,
    to: string | undefined
  ): Promise<{ active: string; term: number; isWire?: true; warning?: string }> {
    const { peers, violins, handoffs } = this.#parts
    const { spec } = violins.findOwned(name)
    const specLan = findByName(spec?.lans ?? [], lan)
    if (spec !== null && specLan !== undefined && canBeWire(spec, specLan))
      return this.#leaveWire(name, lan, to)
    const { active, term } = await this.moveVswitch(name, lan, to)
    const moved = { active: peers.nameOf(active), term }
    try {
      await handoffs.pin(active, violins.findOwned(name).id, lan)
      return moved
    } catch (error: unknown) {
      const cause = errorData(error).message
      const detail = `the vSwitch may leave ${moved.active} again: ${cause}`
      return withDiagnoses(moved, { warning: { detail, remedy: 'repeat the command' } })
    }
  }

  /** Accepts the move of a wire's vSwitch, so that a script can move those of all vLANs. Returns what `show` names in its place. */
  async #leaveWire(name: string, lan: string, to: string | undefined): ReturnType<Moves['placeVswitch']> {
    const { violins, records, peers } = this.#parts
    if (to !== undefined) findMember(to, records)
    const violin = violins.findOwned(name)
    const { lans } = await violins.showWith(violin, await violins.statusesOf(violin))
    const { active = null, term = null } = findByName(lans, lan)?.vswitch ?? {}
    const unmoved = {
      active: active ?? peers.nameOf(violin.ownerHost),
      term: term ?? 1,
      isWire: true
    } as const
    const detail = `${lan} joins its two ends directly, so it has no vSwitch to move`
    return withDiagnoses(unmoved, { warning: { detail, remedy: 'move one of its machines instead' } })
  }

  /** Moves the vSwitch of a vLAN with a planned handoff. Throws ViolinError. */
  async moveVswitch(name: string, lan: string, to: string | undefined): Promise<HandoffResult> {
    const { peers, violins, records, handoffs } = this.#parts
    const violin = violins.findOwned(name)
    const { lans } = violin.spec as Spec
    const specLan = lans.find((one) => one.name === lan)
    if (specLan === undefined) {
      throw new ViolinError(
        'unknown-lan',
        `${violin.name} has no vLAN ${lan}`,
        `it has ${nearestNames(
          lan,
          lans.map((one) => one.name)
        )}`
      )
    }
    const target = to === undefined ? null : findMember(to, records).id
    const members = lanMembers(violin.spec as Spec, lan)
    const order = vswitchOrder(violin.spec as Spec, records.view.members)
    const trusted =
      order?.lan === lan ? order.hosts : trustedCandidates(violin.spec as Spec, specLan, members)
    const eligible = trusted.filter((host) => !records.isOlderHost(host))
    const living = eligible.filter((host) => peers.stateOf(host) !== 'dead')
    const candidates = [...new Set([eligible, living].flatMap((hosts) => switchCandidates(hosts, members)))]
    if (target !== null && !candidates.includes(target)) {
      throw new ViolinError(
        'no-placement',
        `${to} is not a candidate for the vSwitch of ${lan}`,
        `candidates: ${candidates.map((host) => peers.nameOf(host)).join(', ')}; add others with \`vswitch:\` in the file`
      )
    }
    const { active, term } = switchOf(lan, await violins.statusesOf(violin))
    if (active === null)
      throw new ViolinError(
        'refused',
        `${lan} has no vSwitch at present`,
        'try again when it has one (`violin show`)'
      )
    if (active === target && term !== null) return { active, term }
    return handoffs.handoffAt(active, violin.id, lan, target)
  }
}

function mirrorStartWarning(entity: string, former: string): string {
  return `${entity} starts from the lab's folder, without the changes that were not saved there; its bound folders on ${former} go to the trash there`
}

function runningHosts(entityName: string, latest: StatusMap): HostId[] {
  return [...latest].flatMap(([host, status]) =>
    status?.entities.some(({ name, state }) => name === entityName && state === 'running') === true
      ? [host]
      : []
  )
}

function elapsedSeconds(startedAt: number): string {
  return `${((performance.now() - startedAt) / 1000).toFixed(1)} s`
}
