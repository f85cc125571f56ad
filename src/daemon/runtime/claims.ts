/**
 * Decides which entities this host runs: passes the records and the liveness of peers to core/run/claims.ts, applies
 * the operator's limits to its decisions, and stores them in the ledger.
 */
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { printable } from '#core/base/printable.ts'
import { acceptsSeed, awaitsFetch, isPinnedMove } from '#core/files/carried-files.ts'
import { failoverGroupOf } from '#core/files/kept-copies.ts'
import { isAttached } from '#core/layout/doors.ts'
import {
  displacedBy,
  doorRefusal,
  type EntityOfViolin,
  isOperatorsDoor,
  type ResourceClaim,
  type Limits,
  newRefusals,
  ownerRefusal,
  type Owners,
  refusals
} from '#core/layout/limits.ts'
import { countPrefixes } from '#core/layout/shortest-paths.ts'
import { bodyLimits, type RunsBody } from '#core/records/format/bodies.ts'
import { ownersOf } from '#core/records/sharing/access.ts'
import type { ViolinView } from '#core/records/view.ts'
import { claimsByEntity, shouldRun } from '#core/run/claim-inputs.ts'
import { ClaimLedger, type LedgerEntry, neverRestartsReason } from '#core/run/claim-ledger.ts'
import {
  type ClaimInput,
  decideAll,
  type Decision,
  hostLossTimeoutMs,
  type HostView,
  keepsFailedMachine
} from '#core/run/claims.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import type { EntityStatus } from '#slice/status.ts'
import type { Doors } from '../doors/doors.ts'
import type { Host } from '../peers/host.ts'
import type { Slices } from '../slices/slices.ts'
import type { Records } from '../records/records.ts'

/** This host's contact with peers over libp2p. */
export interface PeerLiveness {
  /** Returns for how long a peer has been silent; null: the peer is in contact. */
  lostForMs(host: HostId): number | null
  isConnected(host: HostId): boolean
  /** Whether too many peers were lost at once, so that this host assumes that it is partitioned. */
  readonly isolated: boolean
}

export interface ClaimDecisions {
  /** Claims by entity, for each VIOLIN with a spec. */
  readonly claims: ReadonlyMap<ViolinId, ReadonlyMap<string, number>>
  /** VIOLINs with changed claims that must be published at once. */
  readonly changed: readonly ViolinId[]
  /** Time after which to decide again even if no event arrives; null: never. */
  readonly retryInMs: number | null
}

type ClaimDoors = Pick<Doors, 'mayRun' | 'hasArrived'>

interface PendingDecision {
  readonly violin: ViolinView
  readonly entity: SpecEntity
  readonly input: ClaimInput
}

/** Trunks to one host. */
interface PeerTrunks {
  /** VIOLINs with a trunk that is up. */
  readonly up: Set<ViolinId>
  /** When the last one went down. */
  lostAt: number
}

export class Claims {
  readonly #host: Host
  readonly #records: Records
  readonly #liveness: PeerLiveness
  readonly #limits: () => Limits
  /** What the last decision wanted to run. */
  #resourceClaims: readonly ResourceClaim[] = []
  readonly #doors: ClaimDoors
  readonly #slices: Pick<Slices, 'isUnjailed' | 'get'>
  readonly #ledger: ClaimLedger
  readonly #trunks = new Map<HostId, PeerTrunks>()
  readonly #startedAt = performance.now()

  constructor(
    host: Host,
    records: Records,
    liveness: PeerLiveness,
    limits: () => Limits,
    doors: ClaimDoors,
    slices: Pick<Slices, 'isUnjailed' | 'get'>
  ) {
    this.#slices = slices
    this.#limits = limits
    this.#doors = doors
    this.#host = host
    this.#records = records
    this.#liveness = liveness
    this.#ledger = new ClaimLedger(host.identity.id, () => records.view)
  }

  /** Decides for all known VIOLINs. */
  decide(): ClaimDecisions {
    const violins = [...this.#records.view.violins.values()]
    const view = this.#hostView()
    const pending = violins.flatMap((violin) =>
      violin.spec === null ? [] : this.#pendingDecisions(violin, violin.spec, view)
    )
    const decisions = decideAll(
      pending.map(({ input }) => input),
      view
    )
    const ended = new Map(violins.map((violin) => [violin.id, this.#endReason(violin)]))
    const refused = this.#refusals(pending, decisions, ended)
    for (const [index, { violin, entity, input }] of pending.entries()) {
      const refusal = ended.get(violin.id) ?? this.#refusalOf(violin, entity, refused.get(violin.id))
      this.#apply(violin.id, entity, decisions[index] as Decision, refusal)
      const entry = this.#ledger.entity(violin.id, entity.name)
      if (entry?.canEnter === true) entry.canEnter = refusal === undefined && keepsFailedMachine(input, view)
    }
    for (const violin of this.#ledger.violins()) if (!this.#mayHaveSpec(violin)) this.#ledger.forget(violin)
    const retries = decisions.flatMap(({ retryInMs }) => (retryInMs === null ? [] : [retryInMs]))
    return {
      claims: new Map(violins.map(({ id }) => [id, this.#claimsToRun(id)])),
      changed: violins.flatMap(({ id }) =>
        this.#ledger.hasUnpublishedChange(id) || this.#ledger.hasOutdatedRecord(id) ? [id] : []
      ),
      retryInMs: retries.length === 0 ? null : Math.min(...retries)
    }
  }

  /** Returns this host's entities of a VIOLIN by name, including refused and failed ones. */
  entities(violin: ViolinId): ReadonlyMap<string, LedgerEntry> {
    return this.#ledger.entities(violin)
  }

  /** Returns the claim under which this host runs an entity or will start it; 0: none. */
  activeClaim(violin: ViolinId, entity: string): number {
    const entry = this.entities(violin).get(entity)
    return entry !== undefined && shouldRun(entry) ? entry.claim : 0
  }

  /** Forgets this host's claim on an entity. The next decision makes a new one. */
  forget(violin: ViolinId, entity: string): void {
    this.#ledger.remove(violin, entity)
  }

  /** Adds the entities of a slice that kept running while no daemon ran. */
  adopt(violin: ViolinId, entities: readonly EntityStatus[]): void {
    const entries = this.#ledger.entities(violin)
    for (const status of entities) if (status.claim > 0) entries.set(status.name, entryOf(status, null))
  }

  /** Stores the status of an entity that a slice reported. */
  updateStatus(violin: ViolinId, status: EntityStatus): void {
    const entry = this.#ledger.entity(violin, status.name)
    // A report under an earlier claim is outdated.
    if (entry === null || entry.claim !== status.claim || entry.state === 'refused') return
    this.#ledger.entities(violin).set(status.name, entryOf(status, entry))
  }

  /** Handles the end of a slice: its entities start again, unless their `restart` is `never`. */
  sliceEnded(violin: ViolinId): void {
    this.trunksEnded(violin)
    const spec = this.#records.view.violins.get(violin)?.spec
    for (const [name, entry] of this.#ledger.entities(violin)) {
      entry.canEnter = false
      if (entry.state !== 'running' && entry.state !== 'booting') continue
      const isOver = findByName(spec?.entities ?? [], name)?.restart === 'never'
      Object.assign(entry, isOver ? { state: 'failed', reason: neverRestartsReason } : { state: 'pending' })
    }
  }

  trunksEnded(violin: ViolinId): void {
    for (const [peer, { up }] of this.#trunks) if (up.has(violin)) this.trunkChanged(violin, peer, false)
  }

  trunkChanged(violin: ViolinId, peer: HostId, isUp: boolean): void {
    const trunks = this.#trunks.getOrInsertComputed(peer, () => ({ up: new Set(), lostAt: -Infinity }))
    if (isUp) trunks.up.add(violin)
    else if (trunks.up.delete(violin) && trunks.up.size === 0) trunks.lostAt = performance.now()
  }

  /** Returns whether any slice has a trunk with a path to a host. */
  hasTrunk(host: HostId): boolean {
    return (this.#trunks.get(host)?.up.size ?? 0) > 0
  }

  /** Returns the entities that run here, and that other limits would refuse. */
  refusedBy(limits: Limits): EntityOfViolin[] {
    return newRefusals(refusals(this.#resourceClaims, this.#limits()), refusals(this.#resourceClaims, limits))
  }

  /** Returns the entities that run here, and that would stop for the next version of another VIOLIN. */
  displacedBy(next: ResourceClaim): EntityOfViolin[] {
    return displacedBy(this.#resourceClaims, next, this.#limits())
  }

  /** Returns why a VIOLIN has ended here although its record is valid; null: it has not. */
  #endReason({ id, ownerHosts }: ViolinView): string | null {
    const { set, membership } = this.#records
    if (set.isRevoked(this.#host.chain)) return 'this host was revoked'
    if (!ownerHosts.every((host) => host !== this.#host.identity.id && membership.isOverdue(host)))
      return null
    // A daemon that has just started may lack the owner's last record. So it neither starts nor stops entities.
    const isCertain = ownerHosts.every((host) => membership.hasDeparted(host))
    const isRunning = [...this.entities(id).values()].some(shouldRun)
    return isCertain || !isRunning ? 'its owner is ephemeral, and has left the mesh' : null
  }

  /** Returns whether this host runs nothing of a VIOLIN: it was revoked, the owner has left, or its operator blocks the owner. */
  refusesAllOf(violin: ViolinView): boolean {
    return this.#endReason(violin) !== null || this.ownerRefusalOf(violin) !== null
  }

  refusesMachinesOf(violin: ViolinView): boolean {
    return this.#endReason(violin) !== null || ownerRefusal(this.#ownersOf(violin), this.#limits()) !== null
  }

  /** Returns why the settings of this host exclude all parts of a VIOLIN; null: they do not. */
  ownerRefusalOf(violin: ViolinView): string | null {
    const owners = this.#ownersOf(violin)
    const limits = this.#limits()
    const refusal = ownerRefusal(owners, limits)
    if (refusal === null) return null
    const hasDoor = violin.spec?.entities.some(
      (one) =>
        one.hosts.includes(this.#host.identity.id) && isOperatorsDoor(one) && this.#doors.mayRun(violin, one)
    )
    return hasDoor === true ? doorRefusal(owners, limits) : refusal
  }

  #ownersOf(violin: ViolinView): Owners {
    const self = this.#host.identity.id
    const unjailedOn = this.#slices.isUnjailed(violin.id) ? self : undefined
    return { ...ownersOf(violin, this.#records.view, self), unjailedOn }
  }

  /** Returns the rows of this host's next `runs` record, and counts them as published. */
  takeRows(violin: ViolinId): RunsBody['entities'] {
    this.#ledger.markPublished(violin)
    return this.#ledger
      .rows(violin)
      .map((row) => ({ ...row, reason: printable(row.reason, bodyLimits.reason) }))
  }

  /** Notes the version of the record with these rows, before it is published. */
  setPublishedVersion(violin: ViolinId, version: number): void {
    this.#ledger.setPublishedVersion(violin, version)
  }

  /** Returns whether a VIOLIN has a spec here, or may get it back within the grace period. */
  #mayHaveSpec(violin: ViolinId): boolean {
    const current = this.#records.view.violins.get(violin)
    return current === undefined ? this.#records.missingRecordGraceMs(violin) > 0 : current.spec !== null
  }

  #hostView(): HostView {
    const { members, violins } = this.#records.view
    const holders = [...violins.values()].flatMap((violin) => [...violin.holders])
    const revoked = this.#records.membership.revokedAmong(new Set(holders))
    return {
      self: this.#host.identity.id,
      lostForMs: (host) => this.#lostForMs(host),
      hasLeft: (host) => revoked.has(host) || members.get(host)?.body.left === true,
      isDraining: (host) => members.get(host)?.body.draining === true,
      isOlder: (host) => this.#records.isOlderHost(host),
      isolated: this.#liveness.isolated
    }
  }

  /** Returns whether a host has been silent for so long that others take over its entities. */
  isLost(host: HostId): boolean {
    return (this.#lostForMs(host) ?? 0) >= hostLossTimeoutMs
  }

  /** Returns for how long a host has been lost, over both libp2p and all trunks; null: the host is in contact. */
  #lostForMs(host: HostId): number | null {
    const trunks = this.#trunks.get(host)
    if (trunks !== undefined && trunks.up.size > 0) return null
    const lostForMs = this.#liveness.lostForMs(host)
    return lostForMs === null ? null : Math.min(lostForMs, performance.now() - (trunks?.lostAt ?? -Infinity))
  }

  #pendingDecisions(violin: ViolinView, spec: Spec, view: HostView): PendingDecision[] {
    const entries = this.#ledger.entities(violin.id)
    const isWanted = (entity: SpecEntity): boolean => {
      const entry = entries.get(entity.name)
      // A machine that must wait because of `after:` runs until its files are copied (readiness.ts).
      // New kept files give it a new claim, which is pending at first.
      const isRunning = entry?.state === 'running' || (entry?.state === 'pending' && acceptsSeed(entity))
      if (entity.stopped === true) return entity.waitsFor !== undefined && isRunning
      if (!isPinnedMove(entity) || entity.hosts[0] === view.self) return true
      return entry !== undefined && shouldRun(entry) && this.#slices.get(violin.id) !== null
    }
    const listed = spec.entities.filter(
      (entity) => isWanted(entity) && entity.hosts.includes(view.self) && this.#doors.mayRun(violin, entity)
    )
    for (const name of entries.keys()) if (findByName(listed, name) === undefined) entries.delete(name)
    const claims = claimsByEntity(this.#records.view.runs.get(violin.id) ?? new Map())
    const inputs = this.#ledger.claimInputs(violin.id, listed, claims, violin.holders, view, {
      now: performance.now(),
      startedAt: this.#startedAt,
      syncedAt: (host) => this.#records.sync.lastStartedAt(host, violin.id),
      isConnected: (host) => this.#liveness.isConnected(host)
    })
    return inputs.map((input, index) => {
      const entity = listed[index] as SpecEntity
      if (isAttached(entity)) return { violin, entity, input: { ...input, isAttached: true } }
      if (entity.device === undefined) return { violin, entity, input }
      const device = { hasArrived: this.#doors.hasArrived(violin.id, entity.name) }
      return { violin, entity, input: { ...input, device } }
    })
  }

  /**
   * Returns the entities that the operator's limits refuse, with the reasons. Running entities take precedence over new
   * ones.
   */
  #refusals(
    pending: readonly PendingDecision[],
    decisions: readonly Decision[],
    ended: ReadonlyMap<ViolinId, string | null>
  ): ReturnType<typeof refusals> {
    const toRun = pending.flatMap(({ violin, entity }, index) => {
      if (ended.get(violin.id) !== null) return []
      const decision = decisions[index] as Decision
      const entry = this.#ledger.entity(violin.id, entity.name)
      if (decision.kind !== 'run')
        return entry?.canEnter === true ? [{ violin, entity, isRunning: true }] : []
      // A running machine can get a new claim without a restart.
      const isRunning = !decision.isNew || (entry !== null && shouldRun(entry))
      return [{ violin, entity, isRunning }]
    })
    const claims = [true, false].flatMap((running) => {
      const byViolin = Map.groupBy(
        toRun.filter(({ isRunning }) => isRunning === running),
        ({ violin }) => violin
      )
      return Array.from(byViolin, ([violin, rows]): ResourceClaim => ({
        violin: violin.id,
        ...this.#ownersOf(violin),
        entities: rows.map(({ entity }) => this.#sizeOf(violin.id, entity)),
        prefixes: countPrefixes(violin.spec?.lans ?? []),
        running
      }))
    })
    this.#resourceClaims = claims
    return refusals(claims, this.#limits())
  }

  /** Machines that fail over together pass on to the next host together. */
  #refusalOf(
    violin: ViolinView,
    { name }: SpecEntity,
    refused: ReadonlyMap<string, string> = new Map()
  ): string | undefined {
    if (refused.size === 0 || refused.has(name)) return refused.get(name)
    const other = failoverGroupOf(violin.spec, name).find((one) => refused.has(one.name))
    if (other === undefined || this.activeClaim(violin.id, name) > 0) return undefined
    return `it must run beside ${other.name}, which this host refuses`
  }

  /** A machine that leaves this host keeps its former size here. It may leave because the new size does not fit. */
  #sizeOf(violin: ViolinId, entity: SpecEntity): ResourceClaim['entities'][number] {
    if (!awaitsFetch(entity, this.#host.identity.id, this.activeClaim(violin, entity.name))) return entity
    const former = this.#resourceClaims.flatMap((claim) => (claim.violin === violin ? claim.entities : []))
    return findByName(former, entity.name) ?? entity
  }

  #apply(violin: ViolinId, { name }: SpecEntity, decision: Decision, refusal: string | undefined): void {
    const entries = this.#ledger.entities(violin)
    const entry = entries.get(name)
    if (decision.kind === 'stand-down') {
      if (entry !== undefined && entry.state !== 'failed') entries.delete(name)
    } else if (refusal !== undefined) {
      entries.set(name, {
        claim: entry?.state === 'refused' ? entry.claim : decision.claim,
        state: 'refused',
        reason: refusal,
        superseded: entry?.superseded ?? 0,
        supersededBy: entry?.supersededBy ?? null
      })
    } else if (decision.isNew) {
      entries.set(name, {
        claim: decision.claim,
        state: 'pending',
        reason: '',
        superseded: 0,
        supersededBy: null
      })
    }
  }

  #claimsToRun(violin: ViolinId): ReadonlyMap<string, number> {
    const entries = [...this.entities(violin)].filter(
      ([, entry]) => shouldRun(entry) || entry.canEnter === true
    )
    return new Map(entries.map(([name, { claim }]) => [name, claim]))
  }
}

function entryOf(status: EntityStatus, formerEntry: LedgerEntry | null): LedgerEntry {
  const { claim, state, reason, again, superseded } = status
  const isKnown =
    superseded !== null && formerEntry?.superseded === superseded.claim && formerEntry.supersededBy !== null
  return {
    claim,
    state: state === 'failed' && again ? 'pending' : state,
    reason,
    canEnter: status.canEnter === true,
    superseded: superseded?.claim ?? 0,
    supersededBy:
      superseded === null
        ? null
        : isKnown
          ? formerEntry.supersededBy
          : { by: superseded.by, at: performance.now() }
  }
}
