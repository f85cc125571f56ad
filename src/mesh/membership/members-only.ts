/**
 * Restricts libp2p services (gossip, DHT) to members. Such a service gets a wrapped registrar and connection
 * manager: a stream waits for the peer's membership exchange and is aborted if that fails, and the service
 * learns only of verified peers.
 *
 * libp2p's own stream middleware cannot be used: libp2p 3.3 appends each stream's handler to the registered array, so
 * the second stream of a protocol also runs the handler of the first.
 */
import { answerTimeout } from '../limits/answer-timeout.ts'
import { maxConnections, redialTimeoutMs } from '../bounds.ts'
import { hostIdOfPeer } from '../peer.ts'
import type { Connection, NewStreamOptions, PeerId, Stream, StreamHandler, Topology } from '@libp2p/interface'
import type { ConnectionManager, Registrar } from '@libp2p/interface-internal'
import type { HostId } from '#core/base/ids.ts'
import type { Membership } from './membership.ts'

type Connect = (peer: HostId, signal: AbortSignal) => Promise<Connection>

export class MembersOnly {
  readonly #membership: () => Membership
  readonly #connect: Connect
  readonly #topologies: { readonly topology: Topology; readonly connected: Map<string, Connection> }[] = []

  constructor(membership: () => Membership, connect: Connect) {
    this.#membership = membership
    this.#connect = connect
  }

  /** Wraps a registrar for one service; overrides two of its methods. */
  registrar(registrar: Registrar): Registrar {
    return Object.create(registrar, {
      handle: {
        value: (protocol: string, handler: StreamHandler, options?: Parameters<Registrar['handle']>[2]) =>
          registrar.handle(protocol, this.streamHandler(handler), options)
      },
      register: {
        value: (protocol: string, topology: Topology) =>
          registrar.register(protocol, this.#topology(topology))
      }
    }) as Registrar
  }

  /** Wraps a stream handler so that only members reach it. */
  streamHandler(handler: StreamHandler): StreamHandler {
    return (stream, connection) => this.#handle(handler, stream, connection)
  }

  /** Wraps a connection manager for one service. */
  connectionManager(manager: ConnectionManager): ConnectionManager {
    const openStream = async (
      peer: PeerId,
      protocols: string | string[],
      options?: NewStreamOptions
    ): Promise<Stream> => {
      const signal = options?.signal ?? answerTimeout(redialTimeoutMs)
      const connection = await this.#connect(hostIdOfPeer(peer), signal)
      if (!(await this.#membership().waitForMember(connection))) throw new Error('the peer is not a member')
      return connection.newStream(protocols, options)
    }
    return Object.create(manager, { openStream: { value: openStream } }) as ConnectionManager
  }

  /**
   * Notifies the services that a peer is a verified member, if it supports their protocols. May be called
   * repeatedly.
   */
  async announceMember(connection: Connection): Promise<void> {
    const peer = connection.remotePeer
    for (const { topology, connected } of this.#topologies) {
      if (connected.has(peer.toString())) await topology.onConnect?.(peer, connection)
    }
  }

  async #handle(handler: StreamHandler, stream: Stream, connection: Connection): Promise<void> {
    if (stream.status !== 'open') return
    // Paused streams buffer at most one window of a stranger's data.
    stream.pause()
    if (!(await this.#membership().waitForMember(connection))) {
      stream.abort(new Error('the peer is not a member'))
      return
    }
    if (stream.readStatus !== 'paused') return
    // Buffered data waits for the handler's reader, which it attaches before its first `await`.
    stream.resume()
    await handler(stream, connection)
  }

  #topology(topology: Topology): Topology {
    const connected = new Map<string, Connection>()
    this.#topologies.push({ topology, connected })
    return {
      ...(topology.notifyOnLimitedConnection === undefined
        ? {}
        : { notifyOnLimitedConnection: topology.notifyOnLimitedConnection }),
      onConnect: async (peer, connection) => {
        connected.set(peer.toString(), connection)
        if (connected.size > maxConnections) removeClosed(connected)
        if (this.#membership().isStranger(connection)) return
        await topology.onConnect?.(peer, connection)
      },
      onDisconnect: async (peer) => {
        connected.delete(peer.toString())
        await topology.onDisconnect?.(peer)
      }
    }
  }
}

/** libp2p emits no disconnect event for peers that its peer store has dropped. */
function removeClosed(connected: Map<string, Connection>): void {
  for (const [peer, connection] of connected) if (connection.status !== 'open') connected.delete(peer)
}
