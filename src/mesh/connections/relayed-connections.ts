/**
 * Connects to members that cannot be dialled directly: a third member, which is connected to both, relays the
 * connection. If no member does, a trunk between the two hosts carries it. As on a direct connection, noise and the
 * membership exchange run end to end.
 */
import type { Duplex } from 'node:stream'
import { setTimeout as delay } from 'node:timers/promises'
import { AbstractMultiaddrConnection, lpStream } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { fromString } from 'uint8arrays/from-string'
import { toString } from 'uint8arrays/to-string'
import { asError } from '#core/base/errors.ts'
import { answerTimeout } from '../limits/answer-timeout.ts'
import {
  directHeadStartMs,
  maxRelaysTried,
  relayedCheckMs,
  relayLifetimeMs,
  relaySetupMs
} from '../bounds.ts'
import { hostIdOfPeer } from '../peer.ts'
import { onFlushed, sendOrBuffer } from '../streams/backpressure.ts'
import { shuffled } from './redial.ts'
import { relayResponse, setupLimits } from './relay.ts'
import { TrunkTransport } from './trunk-transport.ts'
import type { AbortOptions, Connection, Logger, Stream, Upgrader } from '@libp2p/interface'
import type { Uint8ArrayList } from 'uint8arraylist'
import type { HostId } from '#core/base/ids.ts'
import type { MeshOptions } from '../contract.ts'
import type { Membership } from '../membership/membership.ts'

/** Separates the relay's address from the peer's id in the multiaddr of a relayed connection. A trunk has no address. */
const marker = '/p2p-circuit'

/** Returns whether a connection has a socket of its own. */
export function isDirect({ remoteAddr }: Pick<Connection, 'remoteAddr'>): boolean {
  return !remoteAddr.toString().includes(marker)
}

/** Returns the member that relays a connection; null: the connection is direct, or inside a trunk. */
export function relayOf({ remoteAddr }: Pick<Connection, 'remoteAddr'>): HostId | null {
  const [before = '', after] = remoteAddr.toString().split(marker)
  return after === undefined || before === '' ? null : (before.slice(before.lastIndexOf('/') + 1) as HostId)
}

/** Returns the newest open direct connection, or the newest relayed one if none is direct. */
export function newestConnection(connections: readonly Connection[]): Connection | undefined {
  const open = connections.filter(({ status }) => status === 'open')
  return open.findLast(isDirect) ?? open.at(-1)
}

export interface RelayedConnectionsOptions {
  readonly self: HostId
  readonly upgrader: Upgrader
  readonly membership: Pick<Membership, 'members' | 'isMember' | 'connectionsOf' | 'verify'>
  /**
   * Protocol names. `relay`: requests a connection from a relay. `relayed`: delivers that connection to the other
   * member.
   */
  readonly protocols: { readonly relay: string; readonly relayed: string }
  readonly log: MeshOptions['log']
  /** The logger of libp2p. */
  readonly logger: Logger
}

export class RelayedConnections {
  /** Opens a byte stream inside a trunk to a member; null: there is no such trunk. */
  openInTrunk: (peer: HostId) => Duplex | null = () => null
  readonly #options: RelayedConnectionsOptions
  readonly #timer: NodeJS.Timeout

  constructor(options: RelayedConnectionsOptions) {
    this.#options = options
    this.#timer = setInterval(() => this.#maintain(), relayedCheckMs)
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  /** Returns an open direct connection to a member. Relayed ones are excluded, so that relays form no chain. */
  directConnection(peer: HostId): Connection | undefined {
    return this.#options.membership
      .connectionsOf(peer)
      .findLast((connection) => connection.status === 'open' && isDirect(connection))
  }

  /**
   * Connects to a member. `direct` is the pending attempt to dial the member. If it is slow or fails, relays are tried
   * too, and then a trunk. Throws the error of `direct` if no attempt succeeds.
   */
  async connect(
    peer: HostId,
    direct: Promise<unknown>,
    signal: AbortSignal,
    slowdown: number
  ): Promise<void> {
    const failed = direct.then(
      () => false,
      () => true
    )
    const needsRelay = await Promise.race([delay(directHeadStartMs * slowdown, true), failed])
    if (!needsRelay || this.#options.membership.isMember(peer)) return
    const indirect = this.dial(peer, signal).catch(() => this.#dialInTrunk(peer, signal))
    // Throw the error of the direct attempt, because it tells the user what to check.
    await Promise.any([direct, indirect]).catch(() => direct)
  }

  /** Accepts a connection that a member has opened inside a trunk. */
  async acceptInTrunk(stream: Duplex, from: HostId): Promise<void> {
    await this.#upgradeInTrunk(stream, from, 'inbound', answerTimeout(relaySetupMs))
  }

  async #dialInTrunk(peer: HostId, signal: AbortSignal): Promise<void> {
    const { membership } = this.#options
    if (membership.isMember(peer)) return
    const stream = signal.aborted ? null : this.openInTrunk(peer)
    if (stream === null) throw new Error('no trunk leads to the peer')
    await membership.verify((await this.#upgradeInTrunk(stream, peer, 'outbound', signal)) as Connection)
  }

  async #upgradeInTrunk(
    stream: Duplex,
    peer: HostId,
    direction: 'inbound' | 'outbound',
    signal: AbortSignal
  ): Promise<Connection | void> {
    const { upgrader, logger } = this.#options
    const remoteAddr = multiaddr(`${marker}/p2p/${peer}`)
    const transport = new TrunkTransport(stream, { remoteAddr, direction, log: logger })
    // Only holders of the network key can have agreed on the keys of a trunk.
    const options = { signal, skipProtection: true }
    try {
      return await (direction === 'inbound'
        ? upgrader.upgradeInbound(transport, options)
        : upgrader.upgradeOutbound(transport, options))
    } catch (error: unknown) {
      transport.abort(asError(error))
      throw error
    }
  }

  /** Connects to a member through a relay. Tries several relays until one reaches the member; throws if none does. */
  async dial(peer: HostId, signal: AbortSignal): Promise<void> {
    const { membership, log } = this.#options
    const relays = membership.members().filter((relay) => relay !== peer)
    const direct = relays.flatMap((relay) => this.directConnection(relay) ?? [])
    for (const relay of shuffled(direct).slice(0, maxRelaysTried)) {
      signal.throwIfAborted()
      const both = AbortSignal.any([signal, answerTimeout(relaySetupMs)])
      try {
        return await membership.verify(await this.#dialThrough(relay, peer, both))
      } catch (error: unknown) {
        log('not relayed', { peer, relay: hostIdOfPeer(relay.remotePeer), reason: asError(error).message })
      }
    }
    throw new Error('no connected member relays to the peer')
  }

  /** Accepts a connection from another member that `relay` forwards. */
  async accept(stream: Stream, relay: Connection): Promise<void> {
    const signal = answerTimeout(relaySetupMs)
    const wire = lpStream(stream, setupLimits)
    const from = toString((await wire.read({ signal })).subarray()) as HostId
    const transport = new RelayedTransport(wire.unwrap(), from, relay)
    await this.#options.upgrader.upgradeInbound(transport, { signal, skipProtection: true })
  }

  async #dialThrough(relay: Connection, peer: HostId, signal: AbortSignal): Promise<Connection> {
    const { protocols, upgrader } = this.#options
    const stream = await relay.newStream(protocols.relay, { signal })
    try {
      const wire = lpStream(stream, setupLimits)
      await wire.write(fromString(peer), { signal })
      const [answer] = (await wire.read({ signal })).subarray()
      if (answer !== relayResponse.connected)
        throw new Error('the relay refuses, or does not reach the member')
      const transport = new RelayedTransport(wire.unwrap(), peer, relay)
      // The network key protects the connection to the relay already.
      return await upgrader.upgradeOutbound(transport, { signal, skipProtection: true })
    } catch (error: unknown) {
      stream.abort(asError(error))
      throw error
    }
  }

  /**
   * Closes relayed connections that a better connection replaces. Renews old relayed connections before the relay ends
   * them.
   */
  #maintain(): void {
    const { self, membership, log } = this.#options
    for (const peer of membership.members()) {
      const open = membership.connectionsOf(peer).filter(({ status }) => status === 'open')
      if (open.every(isDirect)) continue
      const best = preferred(self < peer ? 'outbound' : 'inbound', open)
      const ageMs = Date.now() - best.timeline.open
      const isOld = !isDirect(best) && ageMs > relayLifetimeMs / 2
      if (isOld && best.direction === 'outbound')
        this.dial(peer, answerTimeout(relayedCheckMs)).catch((error: unknown) =>
          log('relayed connection not replaced', { peer, reason: asError(error).message })
        )
      // The peer may not have verified a new connection yet.
      if (ageMs < relayedCheckMs) continue
      for (const connection of open) {
        if (connection === best || isDirect(connection) || isInUse(connection)) continue
        log('relayed connection replaced', { peer })
        connection.close().catch((error: unknown) => connection.abort(asError(error)))
      }
    }
  }
}

/**
 * Returns the connection that both ends keep: a direct one if there is any. Otherwise it is the newest connection that
 * the peer with the lower id dialled, because both peers may have dialled at the same time.
 */
function preferred(lowerDialled: 'inbound' | 'outbound', open: readonly Connection[]): Connection {
  const newest = newestConnection(open) as Connection
  if (isDirect(newest)) return newest
  return open.findLast(({ direction }) => direction === lowerDialled) ?? newest
}

/**
 * Returns whether requests or sessions use a connection. Pings, gossip and the DHT do not count, because they can move
 * to another connection.
 */
export function isInUse({ streams }: Connection): boolean {
  return streams.some(({ protocol }) => protocol.startsWith('/violin/') && !protocol.endsWith('/kad/1'))
}

/** Adapts a stream to a relay so that libp2p can use it as the transport of a connection. */
class RelayedTransport extends AbstractMultiaddrConnection {
  readonly #stream: Stream

  constructor(stream: Stream, peer: HostId, relay: Connection) {
    const { direction, log } = stream
    const remoteAddr = multiaddr(`${relay.remoteAddr.toString()}${marker}/p2p/${peer}`)
    super({ remoteAddr, direction, log: log.newScope('relayed') })
    this.#stream = stream
    stream.addEventListener('close', ({ error }) => this.onTransportClosed(error))
    // A connection has no half-close.
    stream.addEventListener('remoteCloseWrite', () => {
      this.onRemoteCloseWrite()
      this.close().catch((error: unknown) => this.abort(asError(error)))
    })
    onFlushed(stream, () => {
      if (this.writableNeedsDrain) this.safeDispatchEvent('drain')
    })
    stream.addEventListener('message', ({ data }) => this.onData(data))
  }

  sendData(data: Uint8ArrayList): { sentBytes: number; canSendMore: boolean } {
    return { sentBytes: data.byteLength, canSendMore: sendOrBuffer(this.#stream, data) }
  }

  async sendClose(options?: AbortOptions): Promise<void> {
    await this.#stream.close(options)
  }

  sendReset(error: Error): void {
    this.#stream.abort(error)
  }

  sendPause(): void {
    this.#stream.pause()
  }

  sendResume(): void {
    this.#stream.resume()
  }
}
