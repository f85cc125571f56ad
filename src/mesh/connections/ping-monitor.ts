/**
 * Pings each verified connection, measures the round trip, and closes connections that stay silent: TCP alone
 * takes minutes to notice a dead host.
 */
import { performance } from 'node:perf_hooks'
import { asError } from '#core/base/errors.ts'
import { hostIdOfPeer } from '../peer.ts'
import type { Connection } from '@libp2p/interface'
import type { HostId } from '#core/base/ids.ts'
import { keepaliveStep, spareHosts } from '#core/liveness/keepalive.ts'
import type { Bounds } from '../bounds.ts'
import type { MeshOptions, RarePings } from '../contract.ts'
import type { LastReceived } from './last-received.ts'
import { isInUse } from './relayed-connections.ts'

/** A time-out that fires this late shows that this host was suspended, not that the peer is dead. */
const SUSPENDED_MS = 1_000
/** A host whose event loop is busy for this share of a time-out may have delayed the ping itself. */
const OVERLOADED = 0.5
/**
 * Consecutive time-outs tolerated while other data arrives. After that, no answer to the ping is expected any more.
 */
const MAX_LATE_TIMEOUTS = 12
/**
 * The same while only the peer's kernel answers. Its daemon is then busy, and would lose its sessions and transfers with
 * the connection. The number is low, because a proxy also answers for a dead host.
 */
const MAX_BUSY_TIMEOUTS = 3

interface PingMonitorOptions {
  readonly membership: {
    members(): readonly HostId[]
    connectionsOf(peer: HostId): readonly Connection[]
  }
  readonly lastReceived: LastReceived
  readonly bounds: Bounds
  /** Returns the factor for the interval and the time-out of pings. */
  readonly slowdown: () => number
  readonly log: MeshOptions['log']
}

/** The multiplexer of a connection, which the exported type lacks. */
interface WithMuxer {
  readonly muxer: { ping(options: { signal: AbortSignal }): Promise<unknown> }
}

export class PingMonitor {
  readonly #options: PingMonitorOptions
  readonly #closing: AbortSignal
  readonly #timer: NodeJS.Timeout
  readonly #pending = new Set<Connection>()
  #frequent: ReadonlySet<HostId> = new Set()
  #rare: RarePings = { isRare: () => false, watchedMs: 0, needed: () => new Set() }
  /** Computed at most once in a round. */
  #spare: ReadonlySet<HostId> | null = null
  /** Connections that this host does not keep open. */
  readonly #abandoned = new WeakSet<Connection>()
  /** When the oldest request was sent that no data has followed. */
  readonly #askedAt = new WeakMap<Connection, number>()
  #round = 0
  /** Intervals since the last round. A slow host leaves some out, but still answers the pings of healthy ones. */
  #skipped = 0
  readonly #rttMs = new Map<HostId, number>()

  constructor(options: PingMonitorOptions, closing: AbortSignal) {
    this.#options = options
    this.#closing = closing
    this.#timer = setInterval(() => {
      const isDue = ++this.#skipped >= Math.floor(options.slowdown())
      if (isDue) this.#skipped = 0
      const all = isDue && this.#round++ % 2 === 0
      this.#spare = null
      for (const peer of options.membership.members()) {
        const connections = options.membership.connectionsOf(peer)
        if (this.#rare.isRare(peer)) this.#pingIfSilent(peer, connections)
        else if (all || (isDue && this.#frequent.has(peer)))
          for (const connection of connections) this.ping(connection)
      }
    }, options.bounds.pingIntervalMs / 2)
  }

  /** Doubles the ping rate of these peers. */
  pingFrequently(peers: readonly HostId[]): void {
    this.#frequent = new Set(peers)
  }

  pingRarely(rare: RarePings): void {
    this.#rare = rare
  }

  /** Returns whether this host has stopped pinging a connection because it has enough others. */
  isAbandoned(connection: Connection): boolean {
    return this.#abandoned.has(connection)
  }

  /** Whether this host is connected, and pings some member rarely. */
  get isQuiet(): boolean {
    return this.#options.membership.members().some(this.#rare.isRare)
  }

  /** Notes that a request is sent. */
  expectAnswer(connection: Connection): void {
    if (this.#unansweredMs(connection) === 0) this.#askedAt.set(connection, performance.now())
  }

  rttMs(peer: HostId): number | null {
    return this.#rttMs.get(peer) ?? null
  }

  forget(peer: HostId): void {
    this.#rttMs.delete(peer)
  }

  /** Pings a connection unless a ping is in progress. */
  ping(connection: Connection): void {
    if (this.#pending.has(connection) || this.#closing.aborted) return
    this.#pending.add(connection)
    this.#abandoned.delete(connection)
    void this.#monitor(connection).finally(() => this.#pending.delete(connection))
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #pingIfSilent(peer: HostId, connections: readonly Connection[]): void {
    const { lastReceived, bounds } = this.#options
    const times = { watchedMs: this.#rare.watchedMs, keptMs: bounds.rarePingIntervalMs }
    const lastAt = Math.max(...connections.map((connection) => lastReceived.at(connection)))
    for (const connection of connections) {
      const silenceMs = lastReceived.silenceMs(connection)
      // One connection is enough to watch a host.
      const isWatched = this.#frequent.has(peer) && lastReceived.at(connection) === lastAt
      const isSpare = (): boolean => !isInUse(connection) && this.#spareHosts().has(peer)
      const isOverdue = this.#unansweredMs(connection) >= bounds.pingIntervalMs / 2
      const step = isOverdue ? 'ping' : keepaliveStep({ silenceMs, isWatched, isSpare }, times)
      if (step === 'ping') this.ping(connection)
      else if (step !== 'wait') this.#abandoned.add(connection)
      if (step === 'close' && connection.status === 'open')
        connection.close().catch((error: unknown) => connection.abort(asError(error)))
    }
  }

  #spareHosts(): ReadonlySet<HostId> {
    const { membership, bounds } = this.#options
    return (this.#spare ??= spareHosts(membership.members(), this.#rare.needed(), bounds.enoughConnections))
  }

  #unansweredMs(connection: Connection): number {
    const askedAt = this.#askedAt.get(connection) ?? -Infinity
    return askedAt > this.#options.lastReceived.at(connection) ? performance.now() - askedAt : 0
  }

  async #monitor(connection: Connection): Promise<void> {
    const peer = hostIdOfPeer(connection.remotePeer)
    const { lastReceived, bounds, log, slowdown } = this.#options
    const ended = new AbortController()
    const signal = AbortSignal.any([this.#closing, ended.signal])
    const reply = roundTrip(connection, signal)
    // Failures are handled below. Without this line, a failure before that would count as an unhandled rejection.
    reply.catch(() => undefined)
    try {
      for (let timeouts = 0; ; timeouts++) {
        const begin = performance.now()
        const usage = performance.eventLoopUtilization()
        const timeoutMs = bounds.pingTimeoutMs * slowdown()
        const rttMs = await withTimeout(reply, timeoutMs)
        if (rttMs !== null) {
          if (connection.status === 'open') this.#rttMs.set(peer, rttMs)
          return
        }
        const waitedMs = performance.now() - begin
        const wasSuspended = waitedMs > timeoutMs + SUSPENDED_MS
        const wasOverloaded = performance.eventLoopUtilization(usage).utilization > OVERLOADED
        const isPeerBusy = timeouts < MAX_BUSY_TIMEOUTS && lastReceived.isAcknowledged(connection)
        if (!wasSuspended && !wasOverloaded && !isPeerBusy && lastReceived.silenceMs(connection) >= waitedMs)
          throw new Error('no data received')
        if (timeouts === MAX_LATE_TIMEOUTS) throw new Error('no reply to a ping')
      }
    } catch (error: unknown) {
      if (this.#closing.aborted || connection.status !== 'open') return
      log('connection silent', { peer, reason: asError(error).message })
      connection.abort(new Error('the peer is silent'))
    } finally {
      ended.abort()
    }
  }
}

/** Sends a ping of yamux, and returns its round trip in ms. A ping of libp2p would need a stream, and twice the bytes. */
async function roundTrip(connection: Connection, signal: AbortSignal): Promise<number> {
  const begin = performance.now()
  await (connection as Connection & WithMuxer).muxer.ping({ signal })
  return performance.now() - begin
}

/** Returns the result of a promise, or null after a time-out. */
async function withTimeout<T>(promise: Promise<T>, timeMs: number): Promise<T | null> {
  const { promise: timedOut, resolve } = Promise.withResolvers<null>()
  const timer = setTimeout(() => resolve(null), timeMs)
  try {
    return await Promise.race([promise, timedOut])
  } finally {
    clearTimeout(timer)
  }
}
