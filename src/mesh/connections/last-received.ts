/**
 * Records when the last bytes of each connection arrived. A ping can wait behind bulk data, but a peer that
 * sends bulk data is alive.
 */
import type { Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import type { Connection, MultiaddrConnection } from '@libp2p/interface'

export class LastReceived {
  /** Keyed by the timeline, the only object that a connection shares with its transport. */
  readonly #receivedAt = new WeakMap<object, number>()
  readonly #sockets = new WeakMap<object, Socket | undefined>()
  readonly #isAcknowledged: (socket: Socket) => boolean

  constructor(isAcknowledged: (socket: Socket) => boolean = () => false) {
    this.#isAcknowledged = isAcknowledged
  }

  /** Starts recording for the transport of a connection. */
  track(transport: MultiaddrConnection): void {
    const record = (): void => void this.#receivedAt.set(transport.timeline, performance.now())
    record()
    this.#sockets.set(transport.timeline, (transport as { readonly socket?: Socket }).socket)
    transport.addEventListener('message', record)
  }

  /** Returns when the last bytes arrived, by the monotonic clock; -Infinity for an untracked connection. */
  at(connection: Connection): number {
    return this.#receivedAt.get(connection.timeline) ?? -Infinity
  }

  /** Returns whether the peer's kernel still answers. That is unknown for a relayed connection, which has no socket. */
  isAcknowledged(connection: Connection): boolean {
    const socket = this.#sockets.get(connection.timeline)
    return socket !== undefined && this.#isAcknowledged(socket)
  }

  /** Returns the time since the last bytes in ms. */
  silenceMs(connection: Connection): number {
    return performance.now() - this.at(connection)
  }
}
