/**
 * Decides which host runs an entity. The VIOLIN's record lists hosts in order. The host that runs an entity publishes a
 * claim, a number that only grows, and the highest claim of a living host wins. A host claims an entity when it has
 * lost contact with every host before it in the list, or when those hosts report that they cannot run the entity.
 * Reports by third hosts about a lost host do not count. Pure: claim-ledger.ts calls this for the daemon and the
 * simulator.
 */
import { findByName } from '../base/find-by-name.ts'
import type { HostId } from '../base/ids.ts'
import type { Placement } from '../layout/resolve.ts'
import type { RunState } from '../records/format/bodies.ts'
import type { RunsRecord } from '../records/record.ts'
import { hostsPerEntity, type Spec } from '../spec/spec.ts'
import type { RestartPolicy } from '../spec/words.ts'

/**
 * Claims of one generation. A claim is generation · 2¹⁶ + counter, so a later generation outranks every earlier one.
 */
const claimsPerGeneration = 2 ** 16
/** A host is lost after this much silence, which is longer than a restart of its daemon. */
export const hostLossTimeoutMs = 10_000
/** The target of a move has just answered its owner. Hosts that have lost it get this time to reach it again. */
const moveGraceMs = 3_000
/** Entities that a host boots at once when it takes over, so that the load of a dead host arrives in batches. */
export const maxConcurrentTakeovers = 2
/** Batches grow with the number of entities, because each one costs a record and a configuration with all of them. */
const maxTakeoverBatches = 16
/** Time for which a takeover delays the next ones. It may never end, as when only the lost host has its image. */
export const takeoverTurnMs = 10_000

/** A host's claim on an entity, as its `runs` record publishes it. */
export interface PeerClaim {
  readonly claim: number
  readonly state: RunState
}

/** This host's own claim on an entity. */
export interface LocalClaim extends PeerClaim {
  /** The highest claim of another host that closed the entity's ports here; 0: none did. */
  readonly superseded: number
}

/** The inputs for a decision about one entity, besides the {@link HostView}. */
export interface ClaimInput {
  readonly name: string
  /** Hosts that may run it, in order. */
  readonly hosts: readonly HostId[]
  readonly generation: number
  /** Time since this host learned of the generation; absent: it is the first one. */
  readonly movedForMs?: number
  readonly restart: RestartPolicy
  /** Although it stays on its host after a failure, it fails over with a copy of its kept files if that host is lost. */
  readonly survivesHost?: true
  /** Published claims, those of this host included. */
  readonly claims: ReadonlyMap<HostId, PeerClaim>
  /** Null: this host has no claim. */
  readonly local: LocalClaim | null
  /** Age of that claim while the entity starts; absent: 0. */
  readonly claimedForMs?: number
  /** The host whose claim closed the ports here; null: they are open. */
  readonly supersededBy: HostId | null
  /** Records were synchronised with the superseding host after it closed the ports here. */
  readonly syncedSinceSuperseded: boolean
  /** Time since the ports here were closed for a higher claim; 0: they are open. */
  readonly supersededForMs: number
  /** Records were synchronised since this host's start, or no peer was in reach for {@link hostLossTimeoutMs}. */
  readonly isCaughtUp: boolean
  /** The entity is this host's own interface on a vLAN. */
  readonly isAttached?: boolean
  /** For a device: whether it has just sent to this host's portal. */
  readonly device?: { readonly hasArrived: boolean }
}

/** What a host knows of its peers. */
export interface HostView {
  readonly self: HostId
  /** Time since this host lost every connection and trunk to a peer; null: the peer is reachable. */
  lostForMs(host: HostId): number | null
  /** The host left the mesh or was revoked. */
  hasLeft(host: HostId): boolean
  isDraining(host: HostId): boolean
  /** The release of the host is too old to hand over the files of a machine. Absent: no host is. */
  isOlder?(host: HostId): boolean
  /** Too many peers were lost at once: this host assumes that it is partitioned itself. */
  readonly isolated: boolean
}

export type Decision =
  | {
      readonly kind: 'run'
      readonly claim: number
      /** The claim has not been published yet: peers need it at once. */
      readonly isNew: boolean
      /** Its ports are closed here and may have to be reopened after this time; null: they are open. */
      readonly retryInMs: number | null
    }
  /** This host does not run the entity for now. `retryInMs`: decide again then, even if no event arrives. */
  | { readonly kind: 'stand-down'; readonly reason: string; readonly retryInMs: number | null }

/** Decides for all entities of a host, in their order, and limits how many takeovers boot at once. */
export function decideAll(inputs: readonly ClaimInput[], view: HostView): Decision[] {
  const starting = inputs.filter(
    ({ local, hosts }) => local !== null && isStarting(local) && isTakeover(local.claim, view.self, hosts)
  )
  const turnsMs = starting.map(({ claimedForMs = 0 }) => takeoverTurnMs - claimedForMs).filter((ms) => ms > 0)
  const retryInMs = Math.min(takeoverTurnMs, ...turnsMs)
  const batch = Math.max(maxConcurrentTakeovers, Math.floor(inputs.length / maxTakeoverBatches))
  const freeRestarts = turnsMs.length > batch / 2 ? 0 : batch - turnsMs.length
  // A machine is frozen during its move, so moves must not slow each other down.
  const freeMoves = maxConcurrentTakeovers - starting.length
  let begun = 0
  return inputs.map((input): Decision => {
    const decision = decide(input, view)
    // A machine that runs already continues under its new claim without a boot.
    const boots = input.local === null || !isActive(input.local.state)
    if (decision.kind === 'stand-down' || !decision.isNew || !boots) return decision
    // The machines of a volume must be claimed together.
    if (!isTakeover(decision.claim, view.self, input.hosts) || input.survivesHost) return decision
    if (begun >= (claimHolder(input, view) === null ? freeRestarts : freeMoves))
      return standDown('waiting for other takeovers to boot', retryInMs)
    begun++
    return decision
  })
}

/** Decides for one entity. */
export function decide(input: ClaimInput, hostView: HostView): Decision {
  // No other host can replace a portal to which a device keeps sending, or a host's own interface.
  const isMovable = input.device === undefined && input.isAttached !== true
  const view = isMovable ? hostView : { ...hostView, isDraining: () => false }
  const { hosts, local } = input
  const { self } = view
  if (!hosts.includes(self)) return standDown('its record lists other hosts')
  const rival = claimHolder(input, view)
  if (local === null || local.claim <= 0 || !isActive(local.state)) return decideStart(input, view, rival)
  if (isMovedHere(input, view, local, rival)) return claimNew(input)
  // The version with the generation of this claim has lost against another one, so the other hosts ignore the claim.
  const isVoid = generationOf(local.claim) > input.generation && input.isCaughtUp
  const wins = (other: EntityClaim): boolean =>
    isVoid || outranks(other, { host: self, claim: local.claim }, hosts)
  // The machine here stops only once the entity runs on another host, even if it already moves on from there.
  const runner = claimHolder(input, view, 'running')
  if (runner !== null && wins(runner) && !awaitsNewClaim(runner, input, view))
    return standDown(`runs on another host under claim ${runner.claim}`)
  if (isVoid) return claimNew({ ...input, local: { ...local, claim: 0 } })
  // An equal claim closes the ports too, if its host is listed before this one.
  if (local.superseded < local.claim) return keepRunning(local.claim, null)
  if (rival !== null && wins(rival)) return keepRunning(local.claim, hostLossTimeoutMs)
  return decideSuperseded(input, view, local)
}

/**
 * Returns whether this host leaves a machine up whose script has failed for good, so that its user can mend it. Of several
 * such hosts only the first one does.
 */
export function keepsFailedMachine(input: ClaimInput, view: HostView): boolean {
  const { hosts, claims, generation } = input
  if (view.isDraining(view.self) || claimHolder(input, view, 'running') !== null) return false
  return !hosts.slice(0, hosts.indexOf(view.self)).some((host) => {
    const published = claims.get(host)
    return published?.state === 'failed' && generationOf(published.claim) === generation
  })
}

/**
 * Returns whether the target of a move still has to claim the entity in this generation. Its earlier claim may remain from
 * a time when no version listed it.
 */
function awaitsNewClaim({ host, claim }: EntityClaim, input: ClaimInput, view: HostView): boolean {
  return host === input.hosts[0] && generationOf(claim) < input.generation && !view.isDraining(host)
}

/**
 * Returns whether an entity was migrated to this host and already runs here. It then only needs a claim of the new
 * generation.
 */
function isMovedHere(
  input: ClaimInput,
  view: HostView,
  local: LocalClaim,
  rival: EntityClaim | null
): boolean {
  const { hosts, generation, restart } = input
  const { self } = view
  if (generationOf(local.claim) >= generation || view.isDraining(self)) return false
  if (rival !== null && generationOf(rival.claim) === generation) return false
  // Without failover, the entity stays on the host that ran it in this generation.
  if (restart !== 'failover' && lastClaimHolder(input, self) !== null) return false
  return hosts
    .slice(0, hosts.indexOf(self))
    .every((host) => hasDeclined(host, input, ignoreLossAndDrain(view)))
}

/**
 * Treats all hosts as reachable and not draining. While an entity still runs on its old host, reports that its new host
 * is lost or drains may be outdated.
 */
function ignoreLossAndDrain(view: HostView): HostView {
  return { ...view, lostForMs: () => null, isDraining: () => false }
}

/** Returns the host with the highest published claim on an entity, reachable or not; null: nobody claims it. */
export function publishedClaimHolder(
  runs: ReadonlyMap<HostId, RunsRecord>,
  { name, hosts, generation }: Pick<ClaimInput, 'name' | 'hosts' | 'generation'>
): HostId | null {
  return highestClaim(hosts, generation, claimsOn(name, runs), () => true)?.host ?? null
}

/** Returns the host that runs an entity or will start it: the claim holder, else the first of its list. */
export function expectedRunner(
  runs: ReadonlyMap<HostId, RunsRecord>,
  entity: Pick<ClaimInput, 'name' | 'hosts' | 'generation'>
): HostId | null {
  return publishedClaimHolder(runs, entity) ?? entity.hosts[0] ?? null
}

/** Returns whether a change moves an entity away from the host that runs it. */
export function leavesHost(
  before: Pick<ClaimInput, 'generation'>,
  after: Pick<ClaimInput, 'hosts' | 'generation'>,
  host: HostId
): boolean {
  return before.generation === after.generation ? !after.hosts.includes(host) : after.hosts[0] !== host
}

/** Returns the host that has the files of a machine. During a move that is not the host with the highest claim. */
export function hostWithFiles(
  runs: ReadonlyMap<HostId, RunsRecord>,
  entity: Pick<ClaimInput, 'name' | 'hosts' | 'generation'>
): HostId | null {
  const claims = claimsOn(entity.name, runs)
  const highestIn = (state: RunState): HostId | undefined =>
    highestClaim(entity.hosts, entity.generation, claims, (host) => claims.get(host)?.state === state)?.host
  return highestIn('running') ?? highestIn('booting') ?? expectedRunner(runs, entity)
}

/**
 * Removes the new spare hosts that would seem to run their entity. A host that a version drops signs no further `runs`
 * record, so its last claim would count again, and the running machine would stop.
 */
export function withoutOutdatedSpares(
  placement: Placement,
  previous: Spec | null,
  runs: ReadonlyMap<HostId, RunsRecord>
): Placement {
  const entities = new Map(placement.entities)
  for (const former of previous?.entities ?? []) {
    const place = entities.get(former.name)
    if (place === undefined || place.pinned) continue
    const staying = place.hosts.filter((host, index) => index === 0 || former.hosts.includes(host))
    const isOutdated = (host: HostId): boolean =>
      !staying.includes(host) && publishedClaimHolder(runs, { ...former, hosts: [...staying, host] }) === host
    entities.set(former.name, { ...place, hosts: place.hosts.filter((host) => !isOutdated(host)) })
  }
  return { ...placement, entities }
}

/** Keeps the hosts listed from which machines still move. A host that is not listed stops its machine at once. */
export function withMoveSources(
  placement: Placement,
  previous: Spec | null,
  runs: ReadonlyMap<HostId, RunsRecord>,
  isGone: (host: HostId) => boolean
): Placement {
  const entities = new Map(placement.entities)
  for (const former of previous?.entities ?? []) {
    const place = entities.get(former.name)
    const source = hostWithFiles(runs, former)
    if (place === undefined || place.pinned || source === null || place.hosts.includes(source)) continue
    if (source === expectedRunner(runs, former) || isGone(source)) continue
    entities.set(former.name, { ...place, hosts: [...place.hosts.slice(0, hostsPerEntity - 1), source] })
  }
  return { ...placement, entities }
}

function claimsOn(entity: string, runs: ReadonlyMap<HostId, RunsRecord>): Map<HostId, PeerClaim> {
  const claims = new Map<HostId, PeerClaim>()
  for (const [host, { body }] of runs) {
    const claim = findByName(body.entities, entity)
    if (claim !== undefined) claims.set(host, claim)
  }
  return claims
}

interface EntityClaim extends PeerClaim {
  readonly host: HostId
}

/** Returns the highest claim of a peer that is alive, as this host sees it. `state`: only such claims count. */
function claimHolder(
  { hosts, generation, claims }: ClaimInput,
  view: HostView,
  state?: RunState
): EntityClaim | null {
  return highestClaim(
    hosts,
    generation,
    claims,
    (host) =>
      host !== view.self &&
      !view.hasLeft(host) &&
      (view.lostForMs(host) ?? 0) < hostLossTimeoutMs &&
      (state === undefined || claims.get(host)?.state === state)
  )
}

function highestClaim(
  hosts: readonly HostId[],
  generation: number,
  claims: ReadonlyMap<HostId, PeerClaim>,
  counts: (host: HostId) => boolean
): EntityClaim | null {
  let highest: EntityClaim | null = null
  for (const [host, { claim, state }] of claims) {
    // A claim is void if its host is not listed, or if the record has not reached its generation.
    const isVoid = claim <= 0 || !hosts.includes(host) || generationOf(claim) > generation
    if (isVoid || !isActive(state) || !counts(host)) continue
    const candidate = { host, claim, state }
    if (highest === null || outranks(candidate, highest, hosts)) highest = candidate
  }
  return highest
}

/** Returns whether `a` wins: the higher claim; if claims are equal, the host that is listed first. */
function outranks(
  a: { readonly host: HostId; readonly claim: number },
  b: { readonly host: HostId; readonly claim: number },
  hosts: readonly HostId[]
): boolean {
  return a.claim === b.claim ? hosts.indexOf(a.host) < hosts.indexOf(b.host) : a.claim > b.claim
}

/**
 * Decides for an entity whose ports were closed here because of a claim that no current record contains. Either the
 * superseding host has died, left or restarted, or its record has not arrived yet.
 */
function decideSuperseded(input: ClaimInput, view: HostView, local: LocalClaim): Decision {
  const { hosts, claims, generation, supersededBy, syncedSinceSuperseded, supersededForMs } = input
  const { self } = view
  const isLost = (host: HostId): boolean => (view.lostForMs(host) ?? 0) >= hostLossTimeoutMs
  const lost = highestClaim(
    hosts,
    generation,
    claims,
    (host) => host !== self && !view.hasLeft(host) && isLost(host)
  )
  // The superseding host was alive when it closed the ports. If this host had lost it before, this host itself was
  // disconnected.
  if (
    lost !== null &&
    lost.claim >= local.superseded &&
    (view.isolated || supersededForMs < hostLossTimeoutMs)
  )
    return keepRunning(local.claim, view.isolated ? hostLossTimeoutMs : hostLossTimeoutMs - supersededForMs)
  const hasRecord = hosts.some((host) => {
    const claim = host === self ? 0 : (claims.get(host)?.claim ?? 0)
    return claim >= local.superseded && generationOf(claim) <= generation
  })
  const mayBeLost = !view.isolated && supersededForMs >= hostLossTimeoutMs
  const isGone = supersededBy !== null && (view.hasLeft(supersededBy) || (mayBeLost && isLost(supersededBy)))
  // The superseding record may still be on its way. Waiting for it is harmless, since the ports here are closed.
  if (!hasRecord && !syncedSinceSuperseded && !isGone) return keepRunning(local.claim, hostLossTimeoutMs)
  return claimNew(input)
}

/** Decides whether this host starts an entity that it does not run. */
function decideStart(input: ClaimInput, view: HostView, rival: EntityClaim | null): Decision {
  const { hosts, generation, restart, local, isCaughtUp } = input
  const { self } = view
  if (local?.state === 'failed' && generationOf(local.claim) === generation)
    return standDown('it failed here')
  // Only the device knows which portal it can reach, so its choice outranks every other host.
  if (input.device?.hasArrived === true) return claimNew(input)
  if (hosts.length > 1 && !isCaughtUp)
    return standDown('waiting for the first synchronisation of records', hostLossTimeoutMs)
  if (view.isDraining(self)) return standDown('this host is draining')
  if (rival !== null && view.isOlder?.(rival.host) === true)
    return standDown(`${rival.host} cannot hand it over`, msUntilLost(rival.host, view))
  const isMoving = rival !== null && !view.isDraining(rival.host)
  if (isMoving && generationOf(rival.claim) === generation)
    return standDown(`${rival.host} has claim ${rival.claim}`, msUntilLost(rival.host, view))
  const last = restart === 'failover' ? null : lastClaimHolder(input, self)
  const stays =
    last !== null && (last.state === 'failed' || !(view.hasLeft(last.host) || view.isDraining(last.host)))
  if (stays && last.host !== self) {
    if (!input.survivesHost) return standDown(`it ran on ${last.host} last and does not fail over`)
    const retryInMs = msUntilLost(last.host, view)
    if (retryInMs > 0) return standDown(`${last.host} has its files`, retryInMs)
  }
  // After a restore from backup, this host's published record is the only trace of the earlier run.
  if (restart === 'never' && last?.host === self && isActive(last.state))
    return standDown('it already ran here and has `restart: never`')
  const isTakenOver = restart === 'failover' || input.survivesHost === true || last !== null
  // The host that ran the entity last may restart it, whatever that host's place in the list.
  const predecessors = last?.host === self ? [] : hosts.slice(0, hosts.indexOf(self))
  // An entity that moves keeps running on its old host until the first host of its new list claims it.
  return claimAfter(predecessors, isTakenOver, input, view, isMoving ? ignoreLossAndDrain(view) : view)
}

/** Claims an entity once every host `before` this one has declined it or, where others may take over, is lost. */
function claimAfter(
  before: readonly HostId[],
  isTakenOver: boolean,
  input: ClaimInput,
  view: HostView,
  viewOfPredecessors: HostView
): Decision {
  let retryInMs: number | null = null
  let hasLostHosts = false
  for (const host of before) {
    if (hasDeclined(host, input, viewOfPredecessors)) continue
    const lostForMs = isTakenOver ? viewOfPredecessors.lostForMs(host) : null
    // No event reports the start of a silence, so the decision is repeated later.
    if (lostForMs === null)
      return standDown(
        `waiting for ${host}, which is listed before this host`,
        isTakenOver ? hostLossTimeoutMs : null
      )
    hasLostHosts = true
    const waitMs = Math.max(hostLossTimeoutMs - lostForMs, moveGraceMs - (input.movedForMs ?? Infinity))
    if (waitMs > 0) retryInMs = Math.max(retryInMs ?? 0, waitMs)
  }
  if (retryInMs !== null)
    return standDown('waiting until the hosts listed before this one count as lost', retryInMs)
  return claimUnlessIsolated(input, view, hasLostHosts)
}

/**
 * Returns the host that ran an entity last in this generation, by published claims and this host's own; null: none did.
 */
function lastClaimHolder({ hosts, generation, claims, local }: ClaimInput, self: HostId): EntityClaim | null {
  let last: EntityClaim | null = null
  const allClaims = local === null ? claims : new Map([...claims, [self, local]])
  for (const [host, { claim, state }] of allClaims) {
    if (!hosts.includes(host) || state === 'refused' || claim <= 0 || generationOf(claim) !== generation)
      continue
    const candidate = { host, claim, state }
    if (last === null || outranks(candidate, last, hosts)) last = candidate
  }
  return last
}

/**
 * Returns the state of an entity after a restart of the host that ran it. `failed`: it does not start again; `stopped`:
 * only this host may start it again; null: the earlier run does not matter.
 */
export function stateAfterRestart(
  state: RunState,
  restart: RestartPolicy | undefined
): 'failed' | 'stopped' | null {
  if (state === 'failed') return 'failed'
  if (state === 'refused') return null
  return restart === 'never' ? 'failed' : restart === 'on-failure' ? 'stopped' : null
}

/** Claims an entity. Does not take it over from a lost host while this host is partitioned. */
function claimUnlessIsolated(input: ClaimInput, view: HostView, hasLostHosts: boolean): Decision {
  const { hosts, generation, claims } = input
  const isLost = (host: HostId): boolean =>
    host !== view.self && (view.lostForMs(host) ?? 0) >= hostLossTimeoutMs
  const takesOver = hasLostHosts || highestClaim(hosts, generation, claims, isLost) !== null
  if (takesOver && view.isolated) return standDown('this host is partitioned', hostLossTimeoutMs)
  return claimNew(input)
}

/** Returns whether a host will not run an entity: it left, drains, refused it, or failed to start it. */
function hasDeclined(host: HostId, { generation, restart, claims }: ClaimInput, view: HostView): boolean {
  if (view.hasLeft(host) || view.isDraining(host)) return true
  const published = claims.get(host)
  if (published === undefined || published.claim <= 0 || generationOf(published.claim) !== generation)
    return false
  return passesToNextHost(published.state, restart)
}

/** Returns whether the next host of its list starts an entity that has this state on one host. */
export function passesToNextHost(state: RunState, restart: RestartPolicy): boolean {
  return state === 'refused' || (state === 'failed' && restart === 'failover')
}

/** Returns the shortest time after which a host can count as lost. */
function msUntilLost(host: HostId, view: HostView): number {
  return Math.max(0, hostLossTimeoutMs - (view.lostForMs(host) ?? 0))
}

/** Claims an entity above every known claim. */
function claimNew(input: ClaimInput): Decision {
  const claim = nextClaim(input)
  if (claim === null) return standDown('the claims of this generation are used up')
  return { kind: 'run', claim, isNew: true, retryInMs: null }
}

/** Returns the next claim on an entity; null: its generation has none left. */
export function nextClaim({ hosts, generation, claims, local }: ClaimInput): number | null {
  let highest = generation * claimsPerGeneration
  for (const [host, { claim }] of claims)
    if (hosts.includes(host) && generationOf(claim) <= generation) highest = Math.max(highest, claim)
  highest = Math.max(highest, local?.claim ?? 0, local?.superseded ?? 0)
  return generationOf(highest + 1) > generation ? null : highest + 1
}

/**
 * Returns whether an entity starts or runs under its very first claim. No other host has run it, so none waits for its
 * progress.
 */
export function isFirstRun({ claim, state }: PeerClaim): boolean {
  return claim === 1 && isActive(state)
}

export function generationOf(claim: number): number {
  return Math.floor(claim / claimsPerGeneration)
}

/** Returns the highest claim that a generation has. */
export function maxClaimOf(generation: number): number {
  return (generation + 1) * claimsPerGeneration - 1
}

function isActive(state: RunState): boolean {
  return isStarting({ state }) || state === 'running'
}

export function isStarting({ state }: Pick<PeerClaim, 'state'>): boolean {
  return state === 'pending' || state === 'booting'
}

/**
 * Returns whether another host ran the entity before, or should have run it. Only the first claim of the first listed
 * host is no takeover.
 */
function isTakeover(claim: number, self: HostId, hosts: readonly HostId[]): boolean {
  return self !== hosts[0] || claim % claimsPerGeneration > 1
}

function keepRunning(claim: number, retryInMs: number | null): Decision {
  return { kind: 'run', claim, isNew: false, retryInMs }
}

function standDown(reason: string, retryInMs: number | null = null): Decision {
  return { kind: 'stand-down', reason, retryInMs }
}
