/**
 * Requests trunk sessions with peers and completes them. A request is repeated with back-off until the daemons have
 * exchanged both key shares.
 *
 * Hosts may disagree on the trunks that they need. So every member of a common vLAN can open a session. A session that
 * this host does not need is spare: it is never repaired, and ends a while after its last use.
 */
import { ViolinError } from '#core/base/errors.ts'
import { spareTrunkMs } from '#core/election/settings.ts'
import type { HostId, HostKey, ViolinId } from '#core/base/ids.ts'
import type { KeyShare } from '../status.ts'
import type { TrunkSessionParams } from '../forwarder/base/contract.ts'
import { deriveTrunkSession, createKeyShare, type LocalHalf } from './keys.ts'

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
  readonly request: (peer: HostId) => void
  readonly removeTrunk: (peer: HostId) => void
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
  /** The spare sessions, with the timers that end them. */
  readonly #spare = new Map<HostId, NodeJS.Timeout>()
  #members: ReadonlySet<HostId> = new Set()

  constructor(options: TrunkSessionsOptions) {
    this.#options = options
  }

  /** Sets the hosts to which this host needs trunks, and the further ones that may have one. */
  setPeers(needed: ReadonlySet<HostId>, members: ReadonlySet<HostId>): void {
    this.#members = members
    for (const [peer, { timer }] of this.#requests) {
      if (needed.has(peer)) continue
      this.#stopRetries(peer)
      this.#requests.delete(peer)
      if (timer === null && members.has(peer)) this.#keepSpare(peer)
      else this.#options.removeTrunk(peer)
    }
    for (const peer of needed) {
      if (peer === this.#options.self || this.#requests.has(peer)) continue
      this.#requests.set(peer, { delayMs: firstRetryMs, timer: null })
      if (!this.#forgetSpare(peer)) this.request(peer)
    }
    for (const peer of this.#spare.keys()) if (!members.has(peer)) this.#endSpare(peer)
  }

  /** Keeps the trunk to a member for a while, or requests it once. */
  use(peer: HostId): void {
    if (this.#spare.has(peer)) this.#keepSpare(peer)
    else if (!this.#requests.has(peer) && this.#members.has(peer)) this.#options.request(peer)
  }

  /** Replaces a session that has ended or has no path, if this host needs it. */
  request(peer: HostId): void {
    if (!this.#requests.has(peer)) return this.#endSpare(peer)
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
    for (const peer of [...this.#requests.keys(), ...this.#spare.keys()]) this.request(peer)
  }

  /** Creates a key share (see {@link createKeyShare}). Throws ViolinError `refused` for an unknown peer. */
  createHalf(peer: HostId, answers: KeyShare | null): KeyShare {
    if (!this.#accepts(peer))
      throw new ViolinError(
        'refused',
        'the two hosts share no trunk of this VIOLIN',
        'wait until both hosts have the same version of the VIOLIN'
      )
    const localHalf = createKeyShare([], answers)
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
    if (pending?.peer !== peer || !this.#accepts(peer))
      throw new ViolinError('refused', 'the key agreement has expired', 'request a new session')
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
    if (this.#requests.has(peer)) this.#stopRetries(peer)
    else this.#keepSpare(peer)
    return session
  }

  close(): void {
    for (const peer of this.#requests.keys()) this.#stopRetries(peer)
    for (const index of this.#pending.keys()) this.#dropHalf(index)
    for (const peer of this.#spare.keys()) this.#forgetSpare(peer)
    this.#requests.clear()
    this.#members = new Set()
  }

  #accepts(peer: HostId): boolean {
    return this.#requests.has(peer) || (peer !== this.#options.self && this.#members.has(peer))
  }

  #keepSpare(peer: HostId): void {
    this.#forgetSpare(peer)
    this.#spare.set(peer, setTimeout(() => this.#endSpare(peer), spareTrunkMs).unref())
  }

  #endSpare(peer: HostId): void {
    if (this.#forgetSpare(peer)) this.#options.removeTrunk(peer)
  }

  /** Returns whether the peer had a spare session. */
  #forgetSpare(peer: HostId): boolean {
    clearTimeout(this.#spare.get(peer))
    return this.#spare.delete(peer)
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
