/**
 * Runs a virtual host's entities: feeds the production claim logic with records, connections, trunks and
 * liveness, and carries out its decisions, as the daemon's claims and reconciler do. Boot time and boot
 * failures are drawn from the seed. Only scenarios with entities use this.
 */
import { type ClaimsByEntity, claimsByEntity } from '#core/run/claim-inputs.ts'
import { ClaimLedger, type LedgerEntry } from '#core/run/claim-ledger.ts'
import {
  type ClaimInput,
  type HostView,
  type PeerClaim,
  type Decision,
  decideAll,
  expectedRunner,
  maxClaimOf
} from '#core/run/claims.ts'
import type { MacOwner } from '#core/election/ports.ts'
import type { HostId, HostKey, Instant, Mac, ViolinId, WallTime } from '#core/base/ids.ts'
import type { RunState, RunsBody } from '#core/records/format/bodies.ts'
import { maxLifetimeMs, type RunsRecord } from '#core/records/record.ts'
import { clockToleranceMs } from '#core/records/set.ts'
import { isUpToDate } from '#core/records/republish.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { formatMac } from '#frame/ethernet.ts'
import type { EntityRunner, Host, World } from './contract.ts'
import type { EntitiesPlan } from './scenario.ts'

/** As in the daemon's reconciler and peers. */
const republishMs = 6_000
const publishClaimsMs = 50
const redialMs = 4_000
/** As in slice/entities.ts. */
const firstRetryMs = 1_000
const lastRetryMs = 60_000
const maxRetries = 8

interface PendingDecision {
  readonly violin: ViolinView
  readonly entity: SpecEntity
  readonly question: ClaimInput
}

export class VirtualEntityRunner implements EntityRunner {
  readonly #world: World
  readonly #host: Host
  readonly #incarnation: number
  readonly #startedAt: number
  /** A new machine gets a new entry. */
  readonly #ledger: ClaimLedger
  /** Hashes of the VIOLIN records from which the vLANs' MAC owners were set. Two records can have one version. */
  readonly #ownersHashes = new Map<ViolinId, ViolinView['hash']>()
  /** State of the trunk to each peer, and the time of its last change. */
  readonly #trunks = new Map<HostId, { readonly up: boolean; readonly at: number }>()
  readonly #dialledAt = new Map<HostId, number>()
  #reconcilePending = false
  #clockWasWrong = false
  #publishAt = Infinity
  #reconcileAt = Infinity

  constructor(world: World, host: Host) {
    this.#world = world
    this.#host = host
    this.#incarnation = host.incarnation
    this.#startedAt = world.clock.now
    this.#ledger = new ClaimLedger(host.id, () => host.daemon.view)
  }

  start(): void {
    for (const violin of this.#host.daemon.view.runs.keys()) this.#publish(violin)
    this.reconcileSoon()
  }

  reconcileSoon(): void {
    if (this.#reconcilePending) return
    this.#reconcilePending = true
    this.#world.clock.after(0, () => this.#runInDaemon(() => this.#reconcile()))
  }

  republish(): void {
    if (this.#clockWasWrong) this.reconcileSoon()
    this.#publishWithin(0)
  }

  trunkChanged(peer: HostId, up: boolean): void {
    this.#runInDaemon(() => {
      this.#trunks.set(peer, { up, at: this.#world.clock.now })
      this.reconcileSoon()
    })
  }

  portSuperseded(mac: Mac, claim: number, by: Host): void {
    this.#runInDaemon(() => {
      for (const [violin, name] of this.#entityNames()) {
        const entity = this.#ledger.entity(violin, name)
        if (entity === null || macOfEntity(this.#world, violin, name) !== mac) continue
        if (claim > entity.superseded)
          Object.assign(entity, { superseded: claim, supersededBy: { by: by.id, at: this.#world.clock.now } })
        this.#host.daemon.repair.syncWith(by.index)
        this.reconcileSoon()
      }
    })
  }

  ownRecordReceived(): void {
    this.#publishWithin(republishMs)
  }

  stateOf(violin: ViolinId, name: string): Readonly<LedgerEntry> | null {
    return this.#ledger.entity(violin, name)
  }

  claimHolder(violin: ViolinView, entity: SpecEntity): HostId | null {
    const claims = this.#claimsByEntity(violin.id).get(entity.name) ?? new Map<HostId, PeerClaim>()
    return expectedRunner(this.#runs(violin.id), { ...entity, hosts: this.#listedHosts(entity, claims) })
  }

  #runInDaemon(run: () => void): void {
    const { host, incarnation } = { host: this.#host, incarnation: this.#incarnation }
    if (incarnation !== host.incarnation || !host.running) return
    host.threads.daemon.run('command', () => {
      if (incarnation === host.incarnation) run()
    })
  }

  *#entityNames(): Generator<readonly [ViolinId, string]> {
    for (const violin of this.#ledger.violins())
      for (const name of this.#ledger.names(violin)) yield [violin, name]
  }

  // Reconciliation.

  #reconcile(): void {
    this.#reconcilePending = false
    const { daemon, clockAheadMs } = this.#host
    this.#clockWasWrong = Math.abs(clockAheadMs) > clockToleranceMs
    if (daemon.chain === null || this.#clockWasWrong) return
    const violins = [...daemon.view.violins.values()]
    this.#dropRemoved(violins)
    const hostView = this.#hostView()
    const pending = violins.flatMap((violin) => this.#claimInputs(violin, hostView))
    const decisions = decideAll(
      pending.map(({ question }) => question),
      hostView
    )
    for (const [turn, one] of pending.entries()) this.#apply(one, decisions[turn] as Decision)
    if (violins.some(({ id }) => this.#ledger.hasUnpublishedChange(id))) this.#publishWithin(publishClaimsMs)
    const retryInMs = decisions.flatMap((one) => (one.retryInMs === null ? [] : one.retryInMs))
    this.#reconcileAt = this.#world.clock.now + Math.min(...retryInMs) + 1
    if (retryInMs.length > 0)
      this.#world.clock.at(
        this.#reconcileAt,
        () => this.#reconcileAt <= this.#world.clock.now && this.reconcileSoon()
      )
  }

  #hostView(): HostView {
    const { daemon, livenessMonitor, id } = this.#host
    const { members } = daemon.view
    return {
      self: id,
      lostForMs: (host) => this.#lostForMs(host),
      hasLeft: (host) => {
        const chain = this.#world.hostById(host)?.daemon.chain ?? null
        return chain !== null && daemon.set.isRevoked(chain)
      },
      isDraining: (host) => members.get(host)?.body.draining === true,
      isolated: livenessMonitor?.liveness.isolated === true
    }
  }

  /**
   * Returns how long a host has been lost, judged by trunk, connection and liveness as in the daemon; null:
   * it is not lost.
   */
  #lostForMs(host: HostId): number | null {
    const { livenessMonitor, daemon } = this.#host
    const { now } = this.#world.clock
    const trunk = this.#trunks.get(host)
    const hostIndex = this.#world.hostById(host)?.index
    if (livenessMonitor === null || hostIndex === undefined || trunk?.up === true) return null
    const lostForMs = livenessMonitor.liveness.lostForMs(host, now as Instant)
    if (lostForMs === null) return null
    const isConnected = daemon.connections.connected.has(hostIndex)
    if (!isConnected && now - (this.#dialledAt.get(host) ?? -Infinity) >= redialMs) {
      this.#dialledAt.set(host, now)
      daemon.connections.dial(hostIndex, () => {})
    }
    if (livenessMonitor.liveness.stateOf(host) !== 'dead') return null
    return Math.min(lostForMs, now - (trunk?.at ?? -Infinity))
  }

  #claimInputs(violin: ViolinView, hostView: HostView): PendingDecision[] {
    const plan = this.#world.entitiesPlan(violin.id)
    if (plan === null || violin.spec === null) return []
    const rows = this.#claimsByEntity(violin.id)
    this.#setOwners(violin, plan, rows)
    const entries = this.#ledger.entities(violin.id)
    const listed = violin.spec.entities.flatMap((entity) => {
      const hosts = this.#listedHosts(entity, rows.get(entity.name) ?? new Map<HostId, PeerClaim>())
      const restart = this.#world.hasBug('all-fail-over') ? 'failover' : entity.restart
      if (entity.stopped !== true && hosts.includes(hostView.self)) return { ...entity, hosts, restart }
      if (entries.has(entity.name)) this.#stop(violin.id, entity.name)
      return []
    })
    const { repair, connections } = this.#host.daemon
    const placeOf = (host: HostId): number => this.#world.hostById(host)?.index ?? -1
    const contact = {
      now: this.#world.clock.now,
      startedAt: this.#startedAt,
      syncedAt: (host: HostId) => repair.syncedSince.get(placeOf(host)) ?? null,
      isConnected: (host: HostId) => connections.connected.has(placeOf(host))
    }
    const questions = this.#ledger.claimInputs(violin.id, listed, rows, violin.holders, hostView, contact)
    return questions.map((question, turn) => ({ violin, entity: listed[turn] as SpecEntity, question }))
  }

  /** Planted bugs add every claimant to the list, or put the running host first. */
  #listedHosts({ hosts }: SpecEntity, claims: ReadonlyMap<HostId, PeerClaim>): readonly HostId[] {
    if (this.#world.hasBug('runner-first')) {
      const runs = (host: HostId): number => Number(claims.get(host)?.state === 'running')
      return hosts.toSorted((a, b) => runs(b) - runs(a))
    }
    return this.#world.hasBug('claims-unlisted') ? [...new Set([...hosts, ...claims.keys()])] : hosts
  }

  /** Returns the claims that hosts publish, by entity. */
  #claimsByEntity(violin: ViolinId): ClaimsByEntity {
    return claimsByEntity(this.#runs(violin))
  }

  /** Returns the runs records of hosts. A planted bug hides those of others. */
  #runs(violin: ViolinId): ReadonlyMap<HostId, RunsRecord> {
    const runs = this.#host.daemon.view.runs.get(violin) ?? new Map<HostId, RunsRecord>()
    if (!this.#world.hasBug('others-unheard')) return runs
    const own = runs.get(this.#host.id)
    return new Map(own === undefined ? [] : [[this.#host.id, own]])
  }

  // Machines.

  #apply({ violin, entity }: PendingDecision, decision: Decision): void {
    const entries = this.#ledger.entities(violin.id)
    const own = entries.get(entity.name)
    if (decision.kind === 'stand-down') {
      if (own?.state !== 'failed') this.#stop(violin.id, entity.name)
      return
    }
    if (!decision.isNew) return
    this.#emit(violin.id, entity.name, decision.claim, 'pending')
    if (own === undefined || own.state === 'failed') {
      const machine: LedgerEntry = {
        claim: decision.claim,
        state: 'booting',
        reason: '',
        superseded: 0,
        supersededBy: null
      }
      entries.set(entity.name, machine)
      return this.#boot(violin.id, entity, machine)
    }
    // The machine keeps running under a new claim.
    own.claim = decision.claim
    own.superseded = 0
    own.supersededBy = null
    if (own.state === 'running') this.#started(violin.id, entity.name, own)
  }

  /** Retries an entity that does not fail over with exponential backoff, as slice/entities.ts does. */
  #boot(violin: ViolinId, entity: SpecEntity, machine: LedgerEntry, deaths = 0): void {
    const { name, restart } = entity
    const plan = this.#world.entitiesPlan(violin) as EntitiesPlan
    const turn = deaths === 0 ? '' : ` ${deaths}`
    const what = `${violin} ${name} ${machine.claim}${turn}`
    const random = this.#world.random.boot(this.#host.index, this.#incarnation, what)
    const [leastMs, mostMs] = plan.bootMs
    const fails = random.chance(plan.failures)
    this.#world.clock.after(random.between(leastMs, mostMs), () => {
      if (this.#incarnation !== this.#host.incarnation || !this.#host.running) return
      this.#host.threads.main.run('command', () => {
        if (this.#incarnation !== this.#host.incarnation || this.#ledger.entity(violin, name) !== machine)
          return
        if (fails && restart === 'on-failure' && deaths < maxRetries) {
          const delayMs = Math.min(firstRetryMs * 2 ** deaths, lastRetryMs)
          return this.#world.clock.after(delayMs, () => this.#boot(violin, entity, machine, deaths + 1))
        }
        machine.state = fails ? 'failed' : 'running'
        if (fails) this.#emit(violin, name, machine.claim, 'failed')
        else this.#started(violin, name, machine)
        this.#runInDaemon(() => this.reconcileSoon())
      })
    })
  }

  /** Opens the entity's port under its claim. */
  #started(violin: ViolinId, name: string, { claim }: LedgerEntry): void {
    this.#emit(violin, name, claim, 'running')
    this.#changePort(violin, name, (lan, mac) => this.#host.slice.lans.get(lan)?.openPort(mac, claim))
  }

  #stop(violin: ViolinId, name: string): void {
    const own = this.#ledger.entity(violin, name)
    if (own === null) return
    this.#ledger.remove(violin, name)
    if (own.state === 'failed') return
    this.#emit(violin, name, own.claim, 'stopped')
    this.#changePort(violin, name, (lan, mac) => this.#host.slice.lans.get(lan)?.closePort(mac))
  }

  #changePort(violin: ViolinId, name: string, change: (lan: number, mac: Mac) => void): void {
    const { lan } = this.#world.entitiesPlan(violin) as EntitiesPlan
    const mac = macOfEntity(this.#world, violin, name)
    this.#host.threads.worker.run('command', () => {
      if (this.#incarnation === this.#host.incarnation) change(lan, mac)
    })
  }

  /** Stops entities that were removed, and forgets VIOLINs that ended or left this host. */
  #dropRemoved(violins: readonly ViolinView[]): void {
    for (const [violin, name] of [...this.#entityNames()]) {
      const spec = violins.find(({ id }) => id === violin)?.spec
      if (spec?.entities.some((entity) => entity.name === name) !== true) this.#stop(violin, name)
    }
    for (const violin of this.#ledger.violins())
      if (!violins.some(({ id, spec }) => id === violin && spec !== null)) this.#ledger.forget(violin)
  }

  /** Sets which hosts may own which MACs in the vLAN's election. */
  #setOwners(
    { id, hash, spec }: ViolinView,
    { lan }: EntitiesPlan,
    rows: ReadonlyMap<string, ReadonlyMap<HostId, PeerClaim>>
  ): void {
    const believes = this.#world.hasBug('claims-unlisted')
    if (spec === null || (this.#ownersHashes.get(id) === hash && !believes)) return
    this.#ownersHashes.set(id, hash)
    const keys = (entity: SpecEntity): HostKey[] =>
      this.#listedHosts(entity, rows.get(entity.name) ?? new Map<HostId, PeerClaim>()).map(
        (host) => (this.#world.hostById(host) as Host).key
      )
    const owners = spec.entities.map((one) => {
      const owner: MacOwner = { hosts: keys(one), maxClaim: maxClaimOf(one.generation) }
      return [macOfEntity(this.#world, id, one.name), owner] as const
    })
    this.#host.threads.worker.run('command', () => {
      if (this.#incarnation === this.#host.incarnation)
        this.#host.slice.lans.get(lan)?.setOwners(id, new Map(owners))
    })
  }

  #emit(violin: ViolinId, name: string, claim: number, state: RunState): void {
    this.#world.emit({ kind: 'entity', host: this.#host.index, violin, name, claim, state })
  }

  // Publishing.

  #publishWithin(inMs: number): void {
    const at = this.#world.clock.now + inMs
    if (this.#publishAt <= at) return
    this.#publishAt = at
    this.#world.clock.at(at, () => {
      if (this.#publishAt !== at) return
      this.#publishAt = Infinity
      this.#runInDaemon(() => {
        for (const { id } of this.#host.daemon.view.violins.values()) this.#publish(id)
      })
    })
  }

  /** Publishes the runs record if it changed or expires soon. */
  #publish(violin: ViolinId): void {
    const { daemon, signer, id } = this.#host
    const { chain, wallNow } = daemon
    const former = daemon.set.get('runs', signer.publicKey, violin)
    const states = this.#ledger.entities(violin)
    const holds = daemon.view.violins.get(violin)?.holders.has(id) === true
    if (chain === null || !holds || (states.size === 0 && former === null)) return
    this.#ledger.markPublished(violin)
    // Nothing in a simulation reads the reasons.
    const entities = this.#ledger.rows(violin).map((row) => ({ ...row, reason: '' }))
    const body: RunsBody = { violin, entities, switches: [] }
    if (isUpToDate(former, 'runs', body, chain, wallNow)) return
    const version = (former?.version ?? 0) + 1
    this.#ledger.setPublishedVersion(violin, version)
    daemon.publishRecord(signer, {
      kind: 'runs',
      version,
      issuedAt: wallNow,
      expiresAt: Math.min(wallNow + maxLifetimeMs.runs, chain.endsAt) as WallTime,
      body,
      chain
    })
  }
}

/** Returns the MAC of an entity's only vNIC. */
export function macOfEntity(world: World, violin: ViolinId, name: string): Mac {
  const index = world.scenario.violins.findIndex((_, hostIndex) => world.violin(hostIndex).id === violin)
  return formatMac(0x0202, index * 65_536 + Number(name.slice('vhost'.length))) as Mac
}

/** Returns the host that runs the world's first entity under the highest claim; null: none does. */
export function firstRunner(world: World): Host | null {
  const index = world.scenario.violins.findIndex(({ entities }) => entities !== undefined)
  if (index < 0) return null
  const { id } = world.violin(index)
  let best: { readonly host: Host; readonly claim: number } | null = null
  for (const host of world.hosts) {
    const own = host.running ? (host.entityRunner?.stateOf(id, 'vhost0') ?? null) : null
    if (own?.state === 'running' && own.claim > (best?.claim ?? 0)) best = { host, claim: own.claim }
  }
  return best?.host ?? null
}
