/**
 * Brings the VIOLINs of a recovery file into use. Their records may be outdated, and a version signed on top of an
 * outdated one could outrank the current one. So a record stays outside this host's records until another holder has
 * confirmed it, or has sent a newer one.
 */
import * as z from 'zod'
import type { RestoredViolins } from '#api/recovery.ts'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { errorData } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { entryOf, offeredRoutes } from '#core/layout/networks.ts'
import type { SignedRecord } from '#core/records/record.ts'
import type { RecordSet } from '#core/records/set.ts'
import { applySync, maxSyncRounds, recordsInSync, type SyncAccess, syncRequest } from '#core/records/sync.ts'
import { type ViolinView, viewRecords } from '#core/records/view.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { jsonProtocol } from '../local/wire.ts'
import type { NetworkMemberships } from '../networks/network-memberships.ts'
import type { Networks } from '../networks/networks.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { knownPeers } from '../peers/known-peers.ts'
import type { Violins } from '../status/violins.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import {
  deleteUnconfirmed,
  fromBase64,
  loadUnconfirmed,
  marksIn,
  saveUnconfirmed,
  toBase64,
  type Unconfirmed,
  versionsIn
} from './stored-state.ts'

/** Maximum number of members to ask in one round, besides the holders. */
const maxAsked = 64
const answerTimeoutMs = 10_000
/** Pauses between rounds, which double. The first is short, because a daemon that has just connected may not answer yet. */
const retryMs = { first: 1_000, longest: 60_000 }

const nothing = z.strictObject({})
/** Only the host that starts a synchronisation names VIOLINs, so a host cannot fetch those that it does not know. */
const syncBackProtocol = jsonProtocol('sync-back', nothing, nothing)

export interface ConfirmationParts extends HostParts<
  'host' | 'store' | 'records' | 'mesh' | 'peers' | 'eventLog' | 'log'
> {
  readonly violins: Violins
  readonly changes: ViolinEditor
  readonly networks: Networks
  readonly memberships: NetworkMemberships
}

/** The members that answered. */
type Answers = Set<HostId>

export class Confirmation {
  readonly #parts: ConfirmationParts
  readonly #started = Promise.withResolvers<void>()
  readonly #rounds = new SerialQueue()
  #isClosed = false
  #pauseMs = retryMs.first
  #timer: NodeJS.Timeout | undefined

  constructor(parts: ConfirmationParts) {
    this.#parts = parts
    void this.#rounds.run(() => this.#started.promise)
    syncBackProtocol.serve(parts.mesh, async (_, from, signal) => {
      await parts.records.sync.run(from, [], signal)
      return {}
    })
  }

  /** Starts the rounds, which run until `cleanup` is disposed. This host's record must be published. */
  start(cleanup: AsyncDisposableStack): void {
    const { mesh, records } = this.#parts
    const restart = (): void => {
      this.#pauseMs = retryMs.first
      this.#schedule()
    }
    mesh.on(({ kind }) => kind === 'member-connected' && restart())
    const unlisten = records.onChange((changed) => {
      if (changed.some(({ kind }) => kind === 'revocation')) restart()
    })
    cleanup.defer(() => {
      this.#isClosed = true
      clearTimeout(this.#timer)
      unlisten()
    })
    this.#started.resolve()
    this.#schedule()
  }

  /** Runs a round, and returns the state afterwards. `predecessor`: the host from which this one has just taken over. */
  async settle(predecessor: HostId | null = null): Promise<RestoredViolins> {
    const { records, violins, peers } = this.#parts
    await this.#rounds.run(() => this.#round(predecessor).finally(() => this.#retryLater()))
    const owned = [...records.view.violins.values()].filter((one) => one.spec !== null && violins.isMine(one))
    const waiting = loadUnconfirmed(this.#parts.store).flatMap((entry) => {
      const { violin } = this.#withRecordsOf(entry)
      if (violin?.spec == null) return []
      const hosts = this.#witnessesOf(violin, entry).slice(0, maxAsked)
      return [{ name: violin.name, hosts: hosts.map((host) => peers.nameOf(host)).toSorted() }]
    })
    return { violins: owned.map(({ name }) => name).toSorted(), waiting }
  }

  #retryLater(): void {
    if (this.#isClosed) return
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => this.#schedule(), this.#pauseMs)
    this.#pauseMs = Math.min(2 * this.#pauseMs, retryMs.longest)
  }

  #schedule(): void {
    if (this.#isClosed || !this.#hasWork()) return
    void this.#rounds.coalesce(async () => {
      await this.#round(null).catch((error: unknown) =>
        this.#parts.log.warn('restored records not confirmed', { reason: errorData(error).message })
      )
      this.#retryLater()
    })
  }

  #hasWork(): boolean {
    return this.#isJustRestored() || loadUnconfirmed(this.#parts.store).length > 0
  }

  #isJustRestored(): boolean {
    return marksIn(this.#parts.store).has('restored')
  }

  async #round(predecessor: HostId | null): Promise<void> {
    const { store, mesh, records } = this.#parts
    if (this.#isClosed || (predecessor === null && !this.#hasWork())) return
    const entries = loadUnconfirmed(store)
    const witnesses = entries.flatMap((entry) => {
      const { violin } = this.#withRecordsOf(entry)
      return violin?.spec == null ? [] : this.#witnessesOf(violin, entry).slice(0, maxAsked)
    })
    const answers: Answers = new Set()
    const members = [...new Set([...mesh.members(), ...this.#otherMembers(predecessor)])].slice(0, maxAsked)
    await this.#ask([...members, ...witnesses], entries, answers)
    for (const entry of entries) await this.#confirm(entry, answers)
    if (predecessor !== null) for (const id of records.set.violins()) await this.#takeOver(id, predecessor)
    if (answers.size > 0 && this.#isJustRestored()) await this.#rejoinNetworks()
  }

  /** Fetches what these members hold for this host, and adds those that answer to `answers`. */
  async #ask(hosts: readonly HostId[], entries: readonly Unconfirmed[], answers: Answers): Promise<void> {
    const { records, peers, mesh, log } = this.#parts
    const askOne = async (peer: HostId): Promise<void> => {
      await peers.connect(peer)
      const signal = answerTimeout(answerTimeoutMs)
      await records.sync.run(peer, [], signal)
      await syncBackProtocol.ask(mesh, peer, {}, signal)
      const missing = entries.map(({ id }) => id).filter((id) => !records.set.hasViolin(id))
      await records.add(await this.#exchange(records.set.fork(), peer, missing, signal))
      answers.add(peer)
    }
    await Promise.all(
      [...new Set(hosts)]
        .filter((peer) => !answers.has(peer))
        .map((peer) =>
          askOne(peer).catch((error: unknown) =>
            log.debug('member not asked', { peer, reason: errorData(error).message })
          )
        )
    )
  }

  /** Synchronises some VIOLINs of a scratch set with a member; returns the records that arrived. */
  async #exchange(
    set: RecordSet,
    peer: HostId,
    ids: readonly ViolinId[],
    signal: AbortSignal
  ): Promise<Uint8Array[]> {
    const { records, mesh } = this.#parts
    const access: SyncAccess = {
      allows: (scope) => ids.includes(scope as ViolinId),
      wants: () => true,
      provesHolder: () => false
    }
    const received: SignedRecord[] = []
    let request = ids.length === 0 ? null : syncRequest(set, ids, records.now)
    for (let round = 0; request !== null && round < maxSyncRounds; round++) {
      const answer = await mesh.request(peer, 'sync', request, signal)
      const applied = await records.verifier.ahead(recordsInSync(set, answer, access), () =>
        applySync(set, answer, records.now, access)
      )
      received.push(...applied.accepted)
      request = applied.next
    }
    return received.map(({ bytes }) => bytes)
  }

  /** Uses the records of a VIOLIN unless they still need a confirmation. */
  async #confirm(entry: Unconfirmed, answers: Answers): Promise<void> {
    const { records, store, eventLog } = this.#parts
    const { id, savedHost } = entry
    const { set, violin } = this.#withRecordsOf(entry)
    const isOpen = violin?.spec != null && !records.set.hasViolin(id)
    const witnesses = isOpen ? this.#witnessesOf(violin, entry) : []
    if (isOpen && witnesses.length > 0) {
      const present = witnesses.filter((peer) => answers.has(peer))
      // A host that was removed from the VIOLIN reveals its last version only in answer to an older one.
      const results = await Promise.allSettled(
        present
          .filter((peer) => violin.holders.has(peer))
          .map((peer) => this.#exchange(set, peer, [id], answerTimeout(answerTimeoutMs)))
      )
      if (present.length === 0 || results.some(({ status }) => status === 'rejected')) return
      const newest = viewRecords(set, records.now).violins.get(id)
      if (newest !== undefined && newest.record.hash !== violin.record.hash) {
        const next = { ...entry, records: versionsIn(set, id).map(({ bytes }) => toBase64(bytes)) }
        await saveUnconfirmed(store, [next], savedHost)
        await this.#ask(this.#witnessesOf(newest, next).slice(0, maxAsked), [next], answers)
        return this.#confirm(next, answers)
      }
    }
    await records.add(entry.records.map(fromBase64))
    await this.#takeOver(id, savedHost)
    await deleteUnconfirmed(store, id)
    const current = records.view.violins.get(id)
    if (current?.spec != null) eventLog.add('restored', current, `restored with version ${current.version}`)
  }

  /** Returns a scratch copy of this host's records with those of an entry, and the VIOLIN according to it. */
  #withRecordsOf({ id, records: texts }: Unconfirmed): { set: RecordSet; violin: ViolinView | undefined } {
    const { records } = this.#parts
    const set = records.set.fork()
    for (const text of texts) set.merge(fromBase64(text), records.now)
    return { set, violin: viewRecords(set, records.now).violins.get(id) }
  }

  /** Returns the hosts that can confirm a version: its other holders. Without those, any member may keep a deletion. */
  #witnessesOf({ holders }: ViolinView, { savedHost }: Unconfirmed): HostId[] {
    const { host, peers } = this.#parts
    const others = [...holders].filter(
      (one) => one !== host.identity.id && one !== savedHost && !peers.isFormerMember(one)
    )
    const all = others.length > 0 ? others : this.#otherMembers(savedHost)
    // Only the first ones are asked.
    return all.toSorted((a, b) => Number(peers.isConnected(b)) - Number(peers.isConnected(a)))
  }

  /** Returns the known members except this host and a lost one. */
  #otherMembers(lost: HostId | null): HostId[] {
    const { host, records, store } = this.#parts
    return knownPeers(host, records, store).flatMap(({ id }) => (id === lost ? [] : [id]))
  }

  /** Signs a VIOLIN on this host, because the revocation of the lost host removes all that was signed there. */
  async #takeOver(id: ViolinId, lost: HostId): Promise<void> {
    const { host, records, violins, changes } = this.#parts
    const violin = records.view.violins.get(id)
    if (
      lost === host.identity.id ||
      violin?.spec == null ||
      violin.ownerHost !== lost ||
      !violins.isMine(violin)
    )
      return
    try {
      await changes.distributeInBackground(await changes.signAgain(id))
    } catch (error: unknown) {
      this.#parts.eventLog.add('not-restored', violin, `not signed on this host: ${errorData(error).message}`)
    }
  }

  /** Attaches this host to the private networks that it created after the backup. */
  async #rejoinNetworks(): Promise<void> {
    const { host, records, violins, networks, memberships, store, eventLog } = this.#parts
    for (const violin of records.view.violins.values()) {
      const entry = entryOf(violin.spec, host.identity.id)
      if (entry === undefined || violin.spec?.admit === undefined) continue
      // Any member can list this host in a network, so that counts only in this owner's networks.
      if (memberships.get(violin.id) !== undefined || !violins.isMine(violin)) continue
      try {
        for await (const _ of networks.join({ name: violin.id, routes: offeredRoutes(entry) })) continue
      } catch (error: unknown) {
        eventLog.add('not-restored', violin, `not attached: ${errorData(error).message}`)
      }
    }
    await marksIn(store).set('restored', undefined, { sync: false })
  }
}
