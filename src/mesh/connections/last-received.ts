/**
 * Records when the last bytes of each connection arrived. A ping can wait behind bulk data, but a peer that
 * sends bulk data is alive.
 */
import { performance } from 'node:perf_hooks'
import type { Connection, MultiaddrConnection } from '@libp2p/interface'

export class LastReceived {
  /** Keyed by the timeline, the only object that a connection shares with its transport. */
  readonly #receivedAt = new WeakMap<object, number>()

  /** Starts recording for the transport of a connection. */
  track(transport: MultiaddrConnection): void {
    const record = (): void => void this.#receivedAt.set(transport.timeline, performance.now())
    record()
    transport.addEventListener('message', record)
  }

  /** Returns when the last bytes arrived, by the monotonic clock; -Infinity for an untracked connection. */
  at(connection: Connection): number {
    return this.#receivedAt.get(connection.timeline) ?? -Infinity
  }

  /** Returns the time since the last bytes in ms. */
  silenceMs(connection: Connection): number {
    return performance.now() - this.at(connection)
  }
}
