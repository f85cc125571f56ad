/**
 * Requests trunk sessions with peers and completes them. A request is repeated with back-off until the daemons have
 * exchanged both key shares.
 */
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, HostKey, ViolinId } from '#core/base/ids.ts'
import type { KeyShare } from './status.ts'
import type { TrunkSessionParams } from './forwarder/base/contract.ts'
import { deriveTrunkSession, createKeyShare, type LocalHalf } from './trunk-keys.ts'

/** Time after which a key share without an answer expires. */
const pendingMs = 30_000
/**
 * Maximum number of pending key shares for one peer. There can be several, because both sides may request sessions
 * repeatedly.
 */
const maxPending = 8
/** Intervals between requests for one session: short at first, in case the peer is restarting, then longer. */
const firstRetryMs = 1_000
const maxRetryMs = 30_000

export interface TrunkSessionsOptions {
  readonly violin: ViolinId
  readonly self: HostId
  readonly keyOf: (host: HostId) => HostKey
  /** Returns the addresses of this slice's socket. */
  readonly candidates: () => KeyShare['candidates']
  readonly request: (peer: HostId) => void
}

interface SessionRequest {
  delayMs: number
  timer: NodeJS.Timeout | null
}

interface PendingHalf {
  readonly peer: HostId
  readonly own: LocalHalf
  readonly timer: NodeJS.Timeout
}

export class TrunkSessions {
  readonly #options: TrunkSessionsOptions
  /** Requests by peer; `timer` is null while there is a session. */
  readonly #requests = new Map<HostId, SessionRequest>()
  /** Pending key shares by own index. */
  readonly #pending = new Map<number, PendingHalf>()

  constructor(options: TrunkSessionsOptions) {
    this.#options = options
  }

  /** Sets all peers; returns the removed ones. */
  setPeers(peers: readonly HostId[]): HostId[] {
    const { self } = this.#options
    const removed = [...this.#requests.keys()].filter((peer) => !peers.includes(peer))
    for (const peer of removed) {
      this.#stopRetries(peer)
      this.#requests.delete(peer)
    }
    for (const peer of peers) if (peer !== self && !this.#requests.has(peer)) this.request(peer, true)
    return removed
  }

  has(peer: HostId): boolean {
    return this.#requests.has(peer)
  }

  /** Requests a new session with a peer. Ignores unknown peers unless `isNew` is set, which adds the peer. */
  request(peer: HostId, isNew = false): void {
    if (!isNew && !this.#requests.has(peer)) return
    this.#stopRetries(peer)
    const request: SessionRequest = { delayMs: firstRetryMs, timer: null }
    this.#requests.set(peer, request)
    this.#send(peer, request)
  }

  /** Repeats all open requests, for a daemon that has just connected. */
  retryNow(): void {
    for (const [peer, request] of this.#requests) if (request.timer !== null) this.request(peer)
  }

  /** Requests new sessions with all peers. */
  requestAll(): void {
    for (const peer of this.#requests.keys()) this.request(peer)
  }

  /** Creates a key share (see {@link createKeyShare}). Throws ViolinError `refused` for an unknown peer. */
  createHalf(peer: HostId, answers?: KeyShare | null): KeyShare {
    if (!this.#requests.has(peer))
      throw new ViolinError(
        'refused',
        `this host has no trunk to ${peer}`,
        'wait until both hosts have the same version of the VIOLIN'
      )
    const localHalf = createKeyShare(this.#options.candidates(), answers)
    const ofPeer = [...this.#pending.entries()].filter(([, pending]) => pending.peer === peer)
    const oldest = ofPeer[0]
    if (ofPeer.length >= maxPending && oldest !== undefined) this.#dropHalf(oldest[0])
    const timer = setTimeout(() => this.#dropHalf(localHalf.half.index), pendingMs).unref()
    this.#pending.set(localHalf.half.index, { peer, own: localHalf, timer })
    return localHalf.half
  }

  /** Completes a session. Throws ViolinError `refused` for a key share that is invalid or not pending. */
  completeSession(peer: HostId, ownIndex: number, half: KeyShare, authForMs: number): TrunkSessionParams {
    const pending = this.#pending.get(ownIndex)
    if (pending?.peer !== peer || !this.#requests.has(peer))
      throw new ViolinError('refused', `the key agreement with ${peer} has expired`, 'request a new session')
    const { violin, self, keyOf } = this.#options
    const session = deriveTrunkSession({
      violin,
      self,
      peer,
      peerKey: keyOf(peer),
      own: pending.own,
      peerHalf: half,
      authForMs
    })
    this.#dropHalf(ownIndex)
    this.#stopRetries(peer)
    return session
  }

  close(): void {
    for (const peer of this.#requests.keys()) this.#stopRetries(peer)
    for (const index of this.#pending.keys()) this.#dropHalf(index)
    this.#requests.clear()
  }

  #send(peer: HostId, request: SessionRequest): void {
    request.timer = setTimeout(() => this.#send(peer, request), request.delayMs)
    request.delayMs = Math.min(request.delayMs * 2, maxRetryMs)
    this.#options.request(peer)
  }

  #stopRetries(peer: HostId): void {
    const request = this.#requests.get(peer)
    if (request === undefined || request.timer === null) return
    clearTimeout(request.timer)
    request.timer = null
  }

  #dropHalf(index: number): void {
    clearTimeout(this.#pending.get(index)?.timer)
    this.#pending.delete(index)
  }
}
