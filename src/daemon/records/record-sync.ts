/** Synchronises records with connected peers: answers their requests, and starts an exchange with each of them. */
import { once } from 'node:events'
import { errorData } from '#core/base/errors.ts'
import type { HostId, Instant, ViolinId, WallTime } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import { provesHolder } from '#core/records/holders.ts'
import type { Scope, SignedRecord } from '#core/records/record.ts'
import type { RecordSet } from '#core/records/set.ts'
import {
  answerSync,
  applySync,
  maxSyncBytes,
  maxSyncRounds,
  recordsInSync,
  type SyncAccess,
  syncRequest,
  type SyncResult
} from '#core/records/sync.ts'
import type { MeshView } from '#core/records/view.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { Mesh } from '#mesh/contract.ts'
import { monotonicNow, type NeighbourClocks } from './neighbour-clocks.ts'
import type { RecordVerifier } from './record-verifier.ts'

/** Time limit of one synchronisation; the next round resumes it. */
const syncTimeoutMs = 20_000

export interface RecordSyncOptions {
  readonly set: RecordSet
  readonly verifier: RecordVerifier
  readonly clocks: NeighbourClocks
  readonly now: () => WallTime
  readonly view: () => MeshView
  /** Returns whether a host may read a VIOLIN's records; true for unknown VIOLINs. */
  readonly isHolder: (violin: ViolinId, host: HostId) => boolean
  /** Returns whether this host keeps a record. */
  readonly wants: (record: SignedRecord) => boolean
  /** Stores records that arrived. */
  readonly onRecords: (synced: SyncResult) => Promise<void>
  /** Called after each complete synchronisation. `isFirst`: the first one with this peer, or for a VIOLIN. */
  readonly onSynced: (isFirst: boolean) => void
  readonly log: Log
}

export class RecordSync {
  readonly #options: RecordSyncOptions
  /** Start time of the last completed synchronisation with each host since this daemon started. */
  readonly #syncedAt = new Map<HostId, Instant>()
  /** Running synchronisations by peer: at most one with each peer. */
  readonly #running = new Map<HostId, Promise<void>>()
  /**
   * VIOLINs that are new here, with the peer that sent them (null: it did not answer since). Their `runs` records can be
   * missing: those that arrive before the version are dropped, and others can follow in a later message.
   */
  readonly #incomplete = new Map<ViolinId, { readonly since: Instant; sender: HostId | null }>()
  readonly #attached = Promise.withResolvers<Mesh>()
  #mesh: Mesh | null = null

  constructor(options: RecordSyncOptions) {
    this.#options = options
  }

  /** Answers requests from now on, and synchronises with each member that is or becomes connected. */
  attach(mesh: Mesh): void {
    this.#mesh = mesh
    this.#attached.resolve(mesh)
    mesh.serve('sync', { maxRequestBytes: maxSyncBytes }, (body, from) => this.#answer(body, from))
    mesh.on((event) => {
      // Both sides start a synchronisation, because the side that connects first may not be verified by the other yet.
      if (event.kind === 'member-connected') void this.runInBackground(event.peer)
    })
    for (const peer of mesh.members()) void this.runInBackground(peer)
  }

  /**
   * Returns when the last completed synchronisation with a host started, by the monotonic clock; null: there was none,
   * or none since `violin` arrived here.
   */
  lastStartedAt(host: HostId, violin?: ViolinId): Instant | null {
    return violin !== undefined && this.#incomplete.has(violin) ? null : (this.#syncedAt.get(host) ?? null)
  }

  /**
   * Synchronises with a connected peer until both hosts have all records that both may have. `also`: VIOLINs whose
   * records the peer had before, so that it must learn of their deletion. Rejects if the peer does not answer.
   */
  async run(peer: HostId, also: readonly ViolinId[], signal: AbortSignal): Promise<void> {
    const mesh = this.#mesh ?? (await this.#awaitMesh(signal))
    const beganAt = monotonicNow()
    const hasCompleted = await this.#exchange(mesh, peer, also, signal)
    const isFirst = !this.#syncedAt.has(peer)
    this.#syncedAt.set(peer, beganAt)
    this.#options.onSynced(isFirst || hasCompleted)
  }

  /** A starting daemon already works on its machines before {@link attach}, and relies on the peer having its records. */
  async #awaitMesh(signal: AbortSignal): Promise<Mesh> {
    if (!signal.aborted) await Promise.race([this.#attached.promise, once(signal, 'abort')])
    signal.throwIfAborted()
    return this.#attached.promise
  }

  /** Exchanges the records that one side lacks; returns whether this completed a new VIOLIN. */
  async #exchange(
    mesh: Mesh,
    peer: HostId,
    also: readonly ViolinId[],
    signal: AbortSignal
  ): Promise<boolean> {
    const { set, verifier, clocks, view, wants } = this.#options
    const beganAt = monotonicNow()
    const shares = (scope: Scope): boolean =>
      scope === 'mesh' || also.includes(scope) || view().violins.get(scope)?.holders.has(peer) === true
    const access: SyncAccess = {
      allows: shares,
      wants,
      provesHolder: (record) => provesHolder(record, peer)
    }
    const scopes: Scope[] = ['mesh', ...new Set([...set.violins().filter(shares), ...also])]
    let request: Uint8Array | null = syncRequest(set, scopes, this.#options.now())
    for (let round = 0; request !== null && round < maxSyncRounds; round++) {
      const sentAt = monotonicNow()
      const answer: Uint8Array = await mesh.request(peer, 'sync', request, signal)
      const receivedAt = monotonicNow()
      const now = this.#options.now()
      request = await verifier.ahead(recordsInSync(set, answer, access), async () => {
        const applied = applySync(set, answer, now, access)
        clocks.addSample(peer, applied.remoteTime, sentAt, receivedAt, now)
        this.#completeNewViolins(applied, peer)
        if (applied.accepted.length > 0) await this.#options.onRecords(applied)
        return applied.next
      })
    }
    const { size } = this.#incomplete
    for (const [violin, { since, sender }] of this.#incomplete)
      if (since <= beganAt && (sender === peer || (sender === null && scopes.includes(violin))))
        this.#incomplete.delete(violin)
    return this.#incomplete.size < size
  }

  /** Calls {@link run} in the background. The next round repeats a failed synchronisation. */
  runInBackground(peer: HostId): Promise<void> {
    const running = this.#running.get(peer)
    if (running !== undefined) return running
    const exchange = this.run(peer, [], answerTimeout(syncTimeoutMs))
      .catch((error: unknown) =>
        this.#options.log.debug('synchronising records failed', { peer, reason: errorData(error).message })
      )
      .finally(() => this.#running.delete(peer))
    this.#running.set(peer, exchange)
    return exchange
  }

  /** Synchronises with a random connected member in the background. */
  runWithRandomMember(): void {
    const members = this.#mesh?.members() ?? []
    const peer = members[Math.floor(Math.random() * members.length)]
    if (peer !== undefined) void this.runInBackground(peer)
  }

  #answer(body: Uint8Array, from: HostId): Promise<Uint8Array> {
    const { set, verifier, now, isHolder, wants } = this.#options
    const access: SyncAccess = {
      // The filter `wants` accepts records of unknown VIOLINs only if they name this host.
      allows: (scope) => scope === 'mesh' || !set.hasViolin(scope) || isHolder(scope, from),
      wants,
      provesHolder: (record) => provesHolder(record, from)
    }
    return verifier.ahead(recordsInSync(set, body, access), () => {
      const synced = answerSync(set, body, now(), access)
      if (synced.rejected > 0)
        this.#options.log.warn('a peer sent invalid records', { from, count: synced.rejected })
      this.#completeNewViolins(synced, from)
      if (synced.accepted.length > 0) void this.#options.onRecords(synced)
      return synced.answer
    })
  }

  /** Asks the sender of new VIOLINs for all of their records, so that this host learns where their machines run. */
  #completeNewViolins({ accepted, removed }: SyncResult, sender: HostId): void {
    const known = new Set(removed.flatMap(({ kind, key }) => (kind === 'violin' ? [key] : [])))
    const violins = accepted.flatMap(({ kind, key }) =>
      kind === 'violin' && !known.has(key) ? [key as ViolinId] : []
    )
    if (violins.length === 0 || this.#mesh === null) return
    const entry = { since: monotonicNow(), sender: sender as HostId | null }
    for (const violin of violins) this.#incomplete.set(violin, entry)
    this.#exchange(this.#mesh, sender, violins, AbortSignal.timeout(syncTimeoutMs)).then(
      () => this.#options.onSynced(true),
      () => (entry.sender = null)
    )
  }
}
