/**
 * Repair of a daemon's records: synchronization with each new connection and periodically with a random peer.
 */
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { chooseSyncPartner, ownerHosts, provesHolder, wantsRecord } from '#core/records/holders.ts'
import { QuietRounds, quietSyncMs } from '#core/records/quiet.ts'
import type { Scope } from '#core/records/record.ts'
import {
  type SyncAccess,
  type SyncResult,
  answerSync,
  applySync,
  maxSyncRounds,
  syncRequest
} from '#core/records/sync.ts'
import type { Host, Repair, World } from './contract.ts'
import { wireBytes } from './meter.ts'

/** As in the daemon. */
const repairEveryMs = 3_000
const repairTimeoutMs = 20_000
const maxForwardedRecords = 16

export class VirtualRepair implements Repair {
  readonly #world: World
  readonly #host: Host
  /** Start of the running synchronization with each peer. */
  readonly #syncingSince = new Map<number, number>()
  readonly #memberRounds = new QuietRounds(quietSyncMs)
  readonly #holderRounds = new QuietRounds(quietSyncMs)
  readonly syncedSince: Map<number, number> = new Map()

  constructor(world: World, host: Host) {
    this.#world = world
    this.#host = host
  }

  start(): void {
    this.#syncingSince.clear()
    this.syncedSince.clear()
    const { incarnation } = this.#host
    const { clock } = this.#world
    const turn = (): void => {
      if (incarnation !== this.#host.incarnation || !this.#host.running) return
      this.#host.threads.daemon.run('command', () => this.#tick())
      clock.after(repairEveryMs, turn)
    }
    clock.after(this.#world.timerPhase(this.#host.index) * repairEveryMs, turn)
  }

  #tick(): void {
    const { daemon } = this.#host
    if (daemon.chain === null) return
    daemon.republishAfterSkew()
    this.#host.entityRunner?.republish()
    const { isQuiet } = daemon
    const { now } = this.#world.clock
    if (this.#memberRounds.take(isQuiet, now)) {
      this.#syncWithMember()
      // The daemon has a timer for each of the two.
      if (isQuiet) return
    }
    if (this.#holderRounds.take(isQuiet, now))
      for (const violin of daemon.set.violins()) this.#syncWithHolder(violin)
  }

  #syncWithMember(): void {
    const { connections } = this.#host.daemon
    const peers = [...connections.connected]
    const index = peers.length === 0 ? null : this.#world.random.mesh.pick(peers)
    if (index !== null && connections.reaches(index)) this.syncWith(index)
  }

  #syncWithHolder(violin: ViolinId): void {
    const { daemon, id } = this.#host
    const owners = ownerHosts(daemon.set, violin)
    const draw = this.#world.random.mesh.next()
    const host = chooseSyncPartner(daemon.holdersOf(violin), owners, id, draw, daemon.isQuiet)
    const index = host === null ? undefined : this.#world.hostById(host)?.index
    if (index !== undefined) daemon.connections.dial(index, () => this.syncWith(index))
  }

  syncWith(index: number, also: readonly ViolinId[] = []): void {
    const { daemon } = this.#host
    if (daemon.chain === null || this.#world.hasBug('repair-off')) return
    const { clock } = this.#world
    const startedAt = clock.now
    const since = this.#syncingSince.get(index) ?? -Infinity
    if (since + repairTimeoutMs > startedAt && also.length === 0) return
    this.#syncingSince.set(index, startedAt)
    const peer = this.#world.host(index)
    const shares = (scope: Scope): boolean =>
      scope === 'mesh' || also.includes(scope) || daemon.holdersOf(scope).has(peer.id)
    const access: SyncAccess = {
      allows: shares,
      wants: (record) => wantsRecord(daemon.set, this.#host.id, record),
      provesHolder: (record) => provesHolder(record, peer.id)
    }
    let rounds = 0
    const ask = (request: Uint8Array | null): void => {
      const over = clock.now - startedAt > repairTimeoutMs
      if (request === null) this.#synced(index, startedAt)
      if (request === null || over || ++rounds > maxSyncRounds) return void this.#syncingSince.delete(index)
      this.#host.sent.syncBytes += request.length
      daemon.connections.call(peer, 'exchange', (reply) => {
        const answer = (peer.daemon.repair as VirtualRepair).#answer(request, this.#host.id)
        const bytes = wireBytes.request + request.length + (answer?.length ?? 0)
        this.#world.meter?.add('repair', this.#host.index, index, bytes)
        if (answer !== null) reply(() => ask(this.#apply(answer, access)))
      })
    }
    ask(this.#request(daemon.set.violins().filter(shares)))
  }

  #synced(index: number, startedAt: number): void {
    const isFirst = !this.syncedSince.has(index)
    this.syncedSince.set(index, startedAt)
    if (isFirst) this.#host.entityRunner?.reconcileSoon()
  }

  /** Hosts with equal mesh records share one request. */
  #request(violins: readonly ViolinId[]): Uint8Array {
    const { set, wallNow } = this.#host.daemon
    if (violins.length > 0) return syncRequest(set, ['mesh', ...violins], wallNow)
    return this.#world.sharedResults.request(set, wallNow, () => syncRequest(set, ['mesh'], wallNow))
  }

  #answer(request: Uint8Array, from: HostId): Uint8Array | null {
    const { daemon } = this.#host
    if (daemon.chain === null) return null
    const known = this.#world.sharedResults.answer(daemon.set, request, daemon.wallNow)
    if (known !== null) {
      this.#host.sent.syncBytes += known.length
      return known
    }
    const access: SyncAccess = {
      // An unknown VIOLIN has nothing to reveal; incoming records must name this host.
      allows: (scope) =>
        scope === 'mesh' || !daemon.set.violins().includes(scope) || daemon.holdersOf(scope).has(from),
      wants: (record) => wantsRecord(daemon.set, this.#host.id, record),
      provesHolder: (record) => provesHolder(record, from)
    }
    const synced = answerSync(daemon.set, request, daemon.wallNow, access)
    this.#merged(synced)
    this.#host.sent.syncBytes += synced.answer.length
    if (synced.accepted.length === 0)
      this.#world.sharedResults.rememberAnswer(daemon.set, request, daemon.wallNow, synced.answer)
    return synced.answer
  }

  #apply(answer: Uint8Array, access: SyncAccess): Uint8Array | null {
    const { daemon } = this.#host
    const applied = applySync(daemon.set, answer, daemon.wallNow, access)
    this.#merged(applied)
    return applied.next
  }

  #merged(synced: SyncResult): void {
    if (synced.accepted.length === 0) return
    const { daemon } = this.#host
    daemon.recordsChanged(synced.accepted, synced.removed)
    if (synced.accepted.length > maxForwardedRecords) return
    for (const record of synced.accepted) daemon.gossip.publish(record.bytes, null)
  }
}
