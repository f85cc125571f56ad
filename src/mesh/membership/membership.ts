/**
 * Tracks which connections belong to members. Both sides present their membership as soon as a connection
 * opens. Until that succeeds the peer is a stranger: {@link Membership.waitForMember} returns false, the
 * number of such connections is limited, and they are closed soon.
 */
import { setMaxListeners } from 'node:events'
import { performance } from 'node:perf_hooks'
import { asError, ViolinError } from '#core/base/errors.ts'
import { answerTimeout } from '../limits/answer-timeout.ts'
import { hangUpMs, maxMembershipExchanges } from '../bounds.ts'
import { hostIdOfPeer, nameOfPeer } from '../peer.ts'
import { answerExchange, initiateExchange } from './membership-exchange.ts'
import type { Connection, Stream } from '@libp2p/interface'
import type { HostId } from '#core/base/ids.ts'
import type { Bounds } from '../bounds.ts'
import type { MeshOptions } from '../contract.ts'
import type { ExchangeOutcome } from './membership-exchange.ts'

export interface MembershipEvents {
  /** A peer got its first verified connection, or lost its last one. */
  readonly memberChanged: (peer: HostId, isMember: boolean, connection: Connection) => void
  /** A connection has been verified, including the first one of a peer. */
  readonly verified: (connection: Connection) => void
  /** A member lost one of its connections and still has this one. */
  readonly switchedConnection: (connection: Connection) => void
}

interface State {
  readonly connection: Connection
  readonly peer: HostId
  outcome: ExchangeOutcome | 'unknown' | 'failed'
  /** Resolves after the current exchange, or the one that the peer is expected to initiate; never rejects. */
  settled: Promise<void>
  /** Whether this host had a membership to present in the last exchange. */
  presented: boolean
  exchanges: number
  /** Requests in progress that strangers may make. */
  openRequests: number
  /** In ms of the monotonic clock. */
  readonly openedAt: number
  timer: NodeJS.Timeout
}

type Options = Pick<MeshOptions, 'presentation' | 'admit' | 'refusalReason' | 'onRefused' | 'nameOf' | 'log'>

export class Membership {
  readonly protocol: string
  readonly #options: Options
  readonly #bounds: Bounds
  readonly #events: MembershipEvents
  readonly #closing = new AbortController()
  readonly #states = new Map<Connection, State>()
  /** Verified connections by peer. Invariant: no set is empty. */
  readonly #members = new Map<HostId, Set<Connection>>()
  /** Ends the wait for a peer's first exchange. */
  readonly #awaitedExchanges = new Map<State, () => void>()

  constructor(protocol: string, options: Options, bounds: Bounds, events: MembershipEvents) {
    this.protocol = protocol
    this.#options = options
    this.#bounds = bounds
    this.#events = events
    setMaxListeners(0, this.#closing.signal)
  }

  members(): readonly HostId[] {
    return [...this.#members.keys()]
  }

  isMember(peer: HostId): boolean {
    return this.#members.has(peer)
  }

  /** Returns the verified connections of a peer, oldest first. */
  connectionsOf(peer: HostId): readonly Connection[] {
    return [...(this.#members.get(peer) ?? [])]
  }

  opened(connection: Connection): void {
    this.#stateFor(connection)
    this.#evictStrangers()
  }

  closed(connection: Connection): void {
    const state = this.#states.get(connection)
    if (state === undefined) return
    clearTimeout(state.timer)
    this.#states.delete(connection)
    const connections = this.#members.get(state.peer)
    if (connections?.delete(connection) !== true) return
    const remaining = [...connections].at(-1)
    if (remaining !== undefined) {
      this.#events.switchedConnection(remaining)
      return
    }
    this.#members.delete(state.peer)
    this.#events.memberChanged(state.peer, false, connection)
  }

  /** Returns whether the peer of a connection is a member, after waiting for a running exchange. */
  async waitForMember(connection: Connection): Promise<boolean> {
    const peer = hostIdOfPeer(connection.remotePeer)
    if (this.isMember(peer)) return true
    await this.#stateFor(connection).settled
    return this.isMember(peer)
  }

  /**
   * Waits until the peer is a verified member or a known stranger. Repeats the exchange if this host has
   * joined since the last one. Throws ViolinError `not-a-member` if either side refused.
   */
  async verify(connection: Connection): Promise<void> {
    const state = this.#stateFor(connection)
    await state.settled
    if (!this.isMember(state.peer) && !state.presented) await this.#presentAgain(state)
    if (this.isMember(state.peer)) return
    if (state.outcome === 'refused' || state.outcome === 'failed')
      throw notMemberError(nameOfPeer(this.#options, state.peer), state)
  }

  /**
   * Presents this host's membership on all connections that are not verified: either side may have joined
   * since.
   */
  async presentToAll(): Promise<void> {
    await Promise.all(
      [...this.#states.values()].map(async (state) => {
        await state.settled
        if (state.outcome !== 'member') await this.#presentAgain(state)
      })
    )
  }

  /** Handles an exchange that the peer initiated under {@link protocol}. */
  async serve(stream: Stream, connection: Connection): Promise<void> {
    const state = this.#stateFor(connection)
    await this.#runExchange(
      state,
      async (signal) => answerExchange(stream, this.#party(state), signal),
      stream
    )
  }

  /** Marks a stranger's connection as in use until the returned function is called. */
  markBusy(connection: Connection): () => void {
    const state = this.#stateFor(connection)
    state.openRequests += 1
    return () => {
      state.openRequests -= 1
      if (state.openRequests === 0 && this.#states.has(connection) && state.outcome !== 'member')
        this.#restartTimer(state)
    }
  }

  isStranger(connection: Connection): boolean {
    return !this.isMember(hostIdOfPeer(connection.remotePeer))
  }

  close(): void {
    this.#closing.abort(new Error('the mesh is closing'))
    for (const { timer } of this.#states.values()) clearTimeout(timer)
  }

  #stateFor(connection: Connection): State {
    const known = this.#states.get(connection)
    if (known !== undefined) return known
    const state: State = {
      connection,
      peer: hostIdOfPeer(connection.remotePeer),
      outcome: 'unknown',
      settled: Promise.resolve(),
      presented: false,
      exchanges: 0,
      openRequests: 0,
      openedAt: performance.now(),
      timer: setTimeout(() => this.#checkIdle(state), this.#bounds.strangerIdleMs)
    }
    // Do not track a connection that is closed already: no event would remove it.
    if (connection.status === 'open') this.#states.set(connection, state)
    else clearTimeout(state.timer)
    if (connection.direction === 'outbound') void this.#initiate(state)
    else state.settled = this.#awaitPeerExchange(state)
    return state
  }

  /** Waits for the dialling side to initiate the exchange, for a limited time. */
  async #awaitPeerExchange(state: State): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = setTimeout(resolve, this.#bounds.membershipExchangeMs)
    state.connection.addEventListener('close', () => resolve(), { once: true })
    this.#awaitedExchanges.set(state, resolve)
    await promise
    this.#awaitedExchanges.delete(state)
    clearTimeout(timer)
  }

  async #presentAgain(state: State): Promise<void> {
    if (this.#options.presentation() !== null && state.connection.status === 'open')
      await this.#initiate(state)
  }

  async #initiate(state: State): Promise<void> {
    await this.#runExchange(state, async (signal) => {
      const stream = await state.connection.newStream(this.protocol, { signal, runOnLimitedConnection: true })
      return initiateExchange(stream, this.#party(state), signal).catch((error: unknown) => {
        stream.abort(asError(error))
        throw error
      })
    })
  }

  /** Runs one exchange and applies its outcome; never rejects. */
  async #runExchange(
    state: State,
    run: (signal: AbortSignal) => Promise<ExchangeOutcome>,
    stream?: Stream
  ): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    state.settled = promise
    state.exchanges += 1
    state.presented = this.#options.presentation() !== null
    const signal = AbortSignal.any([this.#closing.signal, answerTimeout(this.#bounds.membershipExchangeMs)])
    setMaxListeners(0, signal)
    try {
      if (state.exchanges > maxMembershipExchanges)
        throw new Error('too many membership exchanges on one connection')
      this.#conclude(state, await run(signal))
    } catch (error: unknown) {
      stream?.abort(asError(error))
      this.#fail(state, error)
    } finally {
      resolve()
      this.#awaitedExchanges.get(state)?.()
    }
  }

  #conclude(state: State, outcome: ExchangeOutcome): void {
    // A later exchange on the same connection cannot revoke the membership.
    if (state.outcome !== 'member') state.outcome = outcome
    const { connection, peer } = state
    if (outcome === 'refused') {
      this.#options.log('peer refused', { peer, address: connection.remoteAddr.toString() })
      void this.#hangUp(connection)
    } else if (outcome === 'member' && this.#states.has(connection)) {
      clearTimeout(state.timer)
      const known = this.#members.get(peer)
      const connections = (known ?? new Set()).add(connection)
      this.#members.set(peer, connections)
      if (known === undefined) this.#events.memberChanged(peer, true, connection)
      this.#events.verified(connection)
    }
  }

  #fail(state: State, error: unknown): void {
    if (state.outcome !== 'member') state.outcome = 'failed'
    if (this.#closing.signal.aborted || state.connection.status !== 'open') return
    const reason = error instanceof Error ? error.message : String(error)
    this.#options.log('membership exchange failed', { peer: state.peer, reason })
    if (state.outcome === 'failed') void this.#hangUp(state.connection)
  }

  #party(state: State): Parameters<typeof initiateExchange>[1] {
    return {
      presentation: this.#options.presentation(),
      admit: (presented) => this.#options.admit(state.peer, presented),
      refusalReason: (presented) => this.#options.refusalReason?.(state.peer, presented) ?? new Uint8Array(),
      onRefused: (reason) => this.#options.onRefused?.(reason, state.peer)
    }
  }

  /** Restarts the idle time-out of a stranger, within the maximum lifetime. */
  #restartTimer(state: State): void {
    const { strangerIdleMs, strangerLifetimeMs } = this.#bounds
    const remainingMs = state.openedAt + strangerLifetimeMs - performance.now()
    clearTimeout(state.timer)
    state.timer = setTimeout(() => this.#checkIdle(state), Math.min(strangerIdleMs, Math.max(0, remainingMs)))
  }

  #checkIdle(state: State): void {
    const { connection, openRequests, openedAt } = state
    const old = performance.now() - openedAt >= this.#bounds.strangerLifetimeMs
    if (openRequests > 0 && !old) this.#restartTimer(state)
    else void this.#hangUp(connection)
  }

  #evictStrangers(): void {
    const strangers = [...this.#states.values()].filter(({ outcome }) => outcome !== 'member')
    if (strangers.length <= this.#bounds.maxStrangers) return
    const oldest = strangers.find(({ openRequests }) => openRequests === 0) ?? strangers[0]
    oldest?.connection.abort(new Error('too many strangers'))
  }

  async #hangUp(connection: Connection): Promise<void> {
    try {
      await connection.close({ signal: AbortSignal.timeout(hangUpMs) })
    } catch (error: unknown) {
      connection.abort(asError(error))
    }
  }
}

function notMemberError(peer: string, { outcome }: State): ViolinError {
  return outcome === 'refused'
    ? new ViolinError(
        'not-a-member',
        `${peer} and this host do not accept each other as members`,
        'check whether one of them was revoked, expired, or belongs to another mesh'
      )
    : new ViolinError(
        'not-a-member',
        `${peer} did not present a membership of this mesh`,
        'check that it runs a daemon of the same mesh and version'
      )
}
